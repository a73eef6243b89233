"""What fails is made smaller, and fails as before."""

import pytest

from shoal.engines.simulator.explore import explore
from shoal.engines.simulator.play import play
from shoal.engines.simulator.shrink import SimulatorShrinker
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml
from tests.support import repairs

pytestmark = pytest.mark.slow

FAILS = """\
title: far too long
nodes: 4
networks: {app: {driver: overlay}, other: {driver: overlay}}
containers:
  web: {on: node-1, network: app}
  probe: {on: node-2, network: app}
  idle: {on: node-3, network: other}
traffic:
  - {from: probe, to: web}
timeline:
  - {at: 1s, do: delay, delay: 10ms, for: 5s}
  - {at: 1700ms, do: run, name: extra, container: {on: node-4, network: other}}
  - {at: 3300ms, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 40s}
  - {at: 4s, do: expect, from: probe, resolves: web}
  - {at: 5s, do: expect, from: probe, to: web, reachable: true}
  - {at: 9s, do: remove, container: extra}
"""


@pytest.mark.long
def test_only_the_fault_that_is_needed_to_fail_is_left() -> None:
    scenario = parse(FAILS)
    failure = play(scenario, 2).result.failures[0]
    shrunk = SimulatorShrinker(2, failure, lambda _: None).shrink(scenario)
    kinds = [type(step).__name__ for step in shrunk.timeline]
    assert kinds == ["RunStep", "PartitionStep", "ExpectStep", "ExpectStep"]
    assert set(shrunk.containers) == {"web", "probe"}
    cut = shrunk.timeline[1]
    assert cut.lasts < 10
    assert cut.at == 3.0
    again = play(shrunk, 2).result.failures[0]
    assert (again.kind, again.name) == (failure.kind, failure.name)


@pytest.mark.long
def test_many_seeds_are_played_in_processes_of_their_own() -> None:
    text = FAILS.replace("reachable: true", "reachable: false")
    passed = list(explore(parse(text), range(2), processes=2))
    assert [result.seed for result in passed] == [0, 1]
    assert all(result.passed for result in passed)
    failed = next(explore(parse(FAILS), range(4), processes=1))
    assert not failed.passed
    assert failed.story, "what failed comes with its story"


@pytest.mark.parametrize(
    ("name", "steps"),
    [
        ("FORGETS", 4),
        ("EXPECTS_THE_FAULT", 2),
        ("NEEDS_THE_RETURN", 3),
        pytest.param("EXPECTS_ANOTHER_ANSWER", 3, marks=pytest.mark.long),
    ],
)
def test_the_repaired_program_passes_the_shrunk_scenario(name: str, steps: int) -> None:
    scenario = parse(getattr(repairs, name))
    shrunk = SimulatorShrinker(0, play(scenario).result.verdict.findings[0], lambda _: None).shrink(scenario)
    assert len(shrunk.timeline) == steps
    assert play(parse(scenario_to_yaml(shrunk))).result.verdict.word == "failed"
    play(parse(scenario_to_yaml(shrunk).replace(repairs.BUG, ""))).result.verdict.require()
