"""A partition that an earlier release has saved takes etcd from nobody, and one of this release does."""

import pytest

from shoal.scenario.files.load import load, parse
from shoal.scenario.files.write import scenario_to_yaml

CUT = "title: t\ntimeline:\n- {{at: 1s, do: partition, 'on': [node-3], for: 9s{more}}}\n"


@pytest.mark.parametrize(
    ("name", "more", "follows_majority"),
    [
        ("own.yaml", "", True),
        ("own.smaller.yaml", "", False),
        ("renamed.yaml", ", id: chaos-4", False),
        ("new.smaller.yaml", ", id: chaos-4, majority: true", True),
    ],
)
def test_a_file_keeps_its_meaning_when_it_is_saved_again(tmp_path, name, more, follows_majority):
    (tmp_path / name).write_text(CUT.format(more=more))
    scenario = load(tmp_path / name)
    assert scenario.timeline[0].follows_majority == follows_majority
    (again := tmp_path / "again.smaller.yaml").write_text(scenario_to_yaml(scenario))
    assert load(again).timeline == scenario.timeline


def test_the_set_up_of_an_old_recording_keeps_its_meaning():
    assert not parse(CUT.format(more=""), is_saved=True).timeline[0].follows_majority
