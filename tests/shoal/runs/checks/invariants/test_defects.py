"""Every planted defect is found within a few seeds, and without one nothing is."""

import pytest

from shoal.engines.simulator.play import play
from shoal.runs.checks.invariants.catalogue import KINDS
from tests.support.choice import for_releases, one_in
from tests.tools.defects.defects import DEFECTS, Defect
from tests.tools.defects.explore import NAMES, alone, explore, once, ordinary, scenario, showing

pytestmark = pytest.mark.slow

PROOFS = {
    "given-once": "gateway-not-set-aside",
    "linear": "address-without-compare",
    "held": "held-endpoint-swept",
    "members": "lapsed-for-good",
    "views": "events-out-of-order",
    "tables": "peer-row-stays",
    "names": "shared-alias-forgotten",
    "replicas": "ended-tasks-stay",
    "led": "leader-without-compare",
    "balanced": "dead-back-ends-stay",
    "secrets": "secrets-for-everybody",
    "apart": "frames-leak",
    "cuts": "one-way-partition",
    "frames": "reply-lost",
    "leaks": "watcher-stays",
}


@pytest.mark.parametrize("invariant", one_in(3, [kind.name for kind in KINDS]))
def test_every_invariant_finds_a_defect_without_the_others(invariant: str) -> None:
    assert alone(DEFECTS[PROOFS[invariant]], 1, invariant)


@pytest.mark.parametrize("name", [name for name in DEFECTS if name not in PROOFS.values()])
@pytest.mark.long
def test_every_other_planted_defect_is_found(name: str) -> None:
    defect = DEFECTS[name]
    found = explore(defect, range(1, defect.seeds + 1))
    assert found.by, f"{name} was not found in {defect.seeds} seeds of {defect.scenario}"


@pytest.mark.release
def test_in_ordinary_use_a_race_shows_only_in_some_seeds() -> None:
    assert 0 < len(showing(ordinary(DEFECTS["network-without-compare"]), range(1, 13))) < 12


@pytest.mark.parametrize("seed", [0, *for_releases([1])])
@pytest.mark.parametrize("name", NAMES)
@pytest.mark.long
def test_without_a_defect_nothing_is_found(name: str, seed: int) -> None:
    result = play(scenario(name), seed).result
    assert [failure.text for failure in result.failures] == []
    assert result.moments > 50


def test_a_defect_that_cannot_be_planted_does_not_count_as_found() -> None:
    def plant():
        raise KeyError("_renamed_method")

    with pytest.raises(KeyError):
        once(Defect("stale", "It patches a method that is gone.", "outages", plant), 1)


def test_every_defect_says_in_a_sentence_what_it_is() -> None:
    assert len(DEFECTS) >= 12
    for defect in DEFECTS.values():
        assert defect.sentence.endswith("."), defect
        assert defect.scenario in NAMES, defect


def test_a_bug_that_a_request_meets_is_told_as_a_crash() -> None:
    found = once(DEFECTS["vni-without-a-look"], 1)
    assert found.by == "crash"
    assert "4097 is in use on this node" in found.what
