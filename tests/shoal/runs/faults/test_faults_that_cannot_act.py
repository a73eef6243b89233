"""A fault that can act in no world is refused when the file is loaded."""

import pytest

from shoal.engines.live.play import play as play_live
from shoal.engines.live.refusals import check_scenario_is_playable
from shoal.scenario.files.load import ScenarioError, parse
from shoal.testbed.interface import Unsupported

PROJECT = "compose: compose.yaml\n"
PYTHON = "containers: {db: {on: node-2, image: python}}\n"
REDIS = "containers: {db: {on: node-2, image: redis}}\n"
ALPINE = "containers: {db: {on: node-2}}\n"


def step(fields: str) -> str:
    return f"timeline: [{{at: 1s, for: 1s, {fields}}}]\n"


def chaos(kinds: str) -> str:
    return f"chaos: [{{containers: [db], do: [{kinds}], every: [1s, 2s], for: [1s, 2s], until: 9s}}]\n"


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (PROJECT + step("do: disk, container: db, full: true"), "only in `data` folders, and db has none"),
        (PROJECT + chaos("kill, slow-disk"), "only in `data` folders, and db has none"),
        (REDIS + step("do: disk, node: node-2, delay: 1s"), "and node-2 has none"),
        (ALPINE + step("do: disk, container: db, full: true"), "and db has none"),
        (PYTHON + step("do: disk, node: node-1, full: true"), "and node-1 has none"),
        (PYTHON + step("do: clock-skew"), "it does nothing: add rate or offset"),
        (step("do: partition, groups: [[node-1], [node-2]], planes: [names]"), "goes to no other host"),
        (step("do: name-server-silent, on: [node-1], peers: [node-2]"), "goes to no other host"),
        (step("do: port-dead, direction: outgoing"), "the ports plane has no outgoing traffic"),
        (step("do: store-unavailable, networks: [app]"), "the store plane is in no network"),
        (step("do: partition, on: [node-1], planes: [control], flows: new"), "leave out the flows"),
        (PYTHON + chaos("kill, partition"), "a cut needs two sides"),
        ("timeline: [{at: 1s, do: heal, ids: [cat]}]", 'no fault before this step has the id "cat"'),
    ],
)
def test_it_is_refused(text: str, reason: str) -> None:
    with pytest.raises(ScenarioError, match=r"line \d+, column \d+") as refusal:
        parse(f"title: t\n{text}")
    assert reason in str(refusal.value)
    assert "shoal sim" not in str(refusal.value), "no world can play it"


@pytest.mark.parametrize(
    "text",
    [
        PROJECT + step("do: clock-skew, containers: [db], offset: 1h"),
        PROJECT + step("do: clock-skew, containers: [db], planes: [clock], rate: 2"),
        PROJECT + step("do: clock-skew, on: [node-2], rate: 2"),
        PROJECT + chaos("kill, clock-skew"),
        REDIS + step("do: clock-skew, offset: 1h"),
    ],
)
def test_only_the_guest_kernel_gives_real_programs_a_wrong_clock(text: str) -> None:
    scenario = parse(f"title: t\n{text}")
    with pytest.raises(Unsupported, match="real programs keep the clock"):
        play_live(scenario)
    check_scenario_is_playable(scenario, is_guest=True)


@pytest.mark.parametrize(
    "text",
    [
        PROJECT + step("do: clock-skew, on: [node-2], planes: [clock], rate: 2"),
        REDIS + step("do: clock-skew, on: [node-1], rate: 2"),
        PYTHON + chaos("clock-skew, full-disk"),
    ],
)
def test_it_is_accepted(text: str) -> None:
    assert parse(f"title: t\n{text}").title == "t"
