"""A replay names what has changed, and the calendar fits a project's certificates. No kernel is needed."""

import random

import pytest

from shoal.engines.guest import dates, inputs
from shoal.engines.guest.inputs import RunInputHash
from shoal.scenario.results.guest_run import GuestRun, ReplayId
from tests.shoal.engines.guest.certificates import certificate
from tests.support.choice import one_in


@pytest.fixture(autouse=True)
def empty_cache(tmp_path, monkeypatch):
    for module in (dates, inputs):
        monkeypatch.setattr(module, "CACHE", tmp_path)


def listed(files):
    return [RunInputHash("project", name, content) for name, content in files.items()]


def id_of(files):
    whole = ReplayId(
        "0" * 64, inputs.hashes_by_input_group(listed(files)), 1, True, inputs.input_checksums(listed(files))
    )
    return ReplayId.parse(str(whole))


@pytest.mark.parametrize("seed", one_in(4, range(20)))
def test_the_id_alone_names_one_changed_file_and_never_a_wrong_one(seed):
    rng = random.Random(seed)
    files = {f"file-{number}": str(rng.randrange(3)) for number in range(rng.randrange(2, 500))}
    first, second = rng.sample(sorted(files), 2)
    wanted = id_of(files)
    assert inputs.inputs_changed_since_run(listed(files), wanted) == []
    assert inputs.inputs_changed_since_run(listed(files | {first: "other"}), wanted) == [first]
    assert inputs.inputs_changed_since_run(listed(files | {"added": "0"}), wanted) == ["added"]
    assert inputs.inputs_changed_since_run(listed(files | {first: "other", second: "other"}), wanted) == []


def test_all_changes_since_a_run_of_this_user_are_named():
    files = {"kept": "1", "edited": "1", "removed": "1"}
    inputs.save_run_input_hashes(listed(files))
    now = listed({"kept": "1", "edited": "2", "added": "1"})
    assert inputs.inputs_changed_since_run(now, id_of(files)) == ["edited", "added (new)", "removed (gone)"]


def test_an_id_names_the_group_of_a_change_that_it_cannot_locate():
    hashes = inputs.hashes_by_input_group([])
    run = GuestRun(id=str(id_of({})), fingerprint="", output="", inputs=hashes, calls=0, date=1)
    earlier = run.id[:13] + "ffff" + run.id[17:]
    assert run.describe_replay_mismatch(earlier).endswith("What has changed: the guest kernel")


@pytest.mark.parametrize("seed", range(10))
def test_a_certificate_is_valid_in_the_guest_exactly_if_it_is_valid_now(seed):
    rng, now = random.Random(seed), 2_000_000_000
    begins = now + rng.randrange(-5, 5) * 1000
    ends = begins + rng.randrange(1, 5) * 1000
    broken = b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"
    deadlines = dates.certificate_validity_dates(broken + certificate(begins, ends))
    chosen = {
        moment: dates.guest_clock_start_date("project", deadlines, moment)
        for moment in range(now, now + 12_000, 500)
    }
    for moment, date in chosen.items():
        assert (begins <= date <= ends) == (begins <= moment <= ends)
    assert len({*chosen.values()}) <= 3, "a seed keeps its run for as long as it can"


def test_other_files_and_a_corrected_clock_give_another_date():
    asked = [("old", 5000), ("old", 9000), ("new", 9000), ("old", 1000), ("old", 2000)]
    assert [dates.guest_clock_start_date(content, (), now) for content, now in asked] == [
        5000,
        5000,
        9000,
        1000,
        1000,
    ]
