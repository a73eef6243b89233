"""A search goes on from the fault after which a run has printed a new kind of line."""

from __future__ import annotations

import pytest

from shoal.guest.novelty import Novelty, turn_of
from shoal.guest.snapshots import root_of
from shoal.scenario.faults.chaos import drawn
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import Line, Result, StepResult
from shoal.scenario.schema.offspring import Offspring

HEAD = "{title: t, containers: {a: {on: node-1}, b: {on: node-2}}, lasts: 60s, chaos: [{containers: [a, b]"
BY_CLOCK = parse(HEAD + ", do: [loss, kill], every: [1s, 2s], for: [1s, 2s], until: 60s}]}")
RECIPE = parse(HEAD + "}]}")


def learn(novelty, seed, *texts):
    """Play a run that prints the texts just after its third fault. Return the time of that fault."""
    timeline = drawn(BY_CLOCK, seed).timeline
    steps = [
        StepResult(number=number, kind="", what="", began=step.at, ended=step.at)
        for number, step in enumerate(timeline)
    ]
    lines = [Line(at=timeline[2].at + 0.1, who="a", what=text) for text in texts]
    novelty.learn(Result(title="t", world="", seed=seed, steps=tuple(steps)), lines)
    return timeline[2].at


def test_the_run_with_a_rare_line_gets_the_offspring():
    novelty, times = Novelty(BY_CLOCK), {}
    for seed in range(16, 23):
        rare = ["installing a snapshot"] if seed == 20 else []
        times[seed] = learn(novelty, seed, f"elected in term {seed}", "peer lost", *rare)
    assert Offspring.of(novelty.choose(23)) == Offspring(20, int(times[20] * 10), 23)
    assert root_of(novelty.choose(27)) == root_of(27)
    assert [novelty.choose(seed) for seed in (28, 29, 30, 39)] == [28, 29, 30, 39]


def test_silent_runs_have_no_offspring():
    learn(novelty := Novelty(BY_CLOCK), 16)
    assert novelty.choose(19) == 19


@pytest.mark.parametrize("scenario", [BY_CLOCK, RECIPE], ids=["by-clock", "recipe"])
def test_an_offspring_keeps_the_faults_up_to_its_time_and_draws_others(scenario):
    for parent in range(20):
        steps = drawn(scenario, parent).timeline
        first, second = (Offspring(parent, int(steps[2].at * 10), number).seed for number in (1, 2))
        own = drawn(scenario, first).timeline
        turn = turn_of(scenario, first)
        assert own[:turn] == steps[:turn]
        assert own[turn - 1].at >= steps[2].at - 0.1
        assert steps != own != drawn(scenario, second).timeline
        assert turn_of(scenario, parent) is None
