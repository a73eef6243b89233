"""Faults that hit several targets at one instant, rings and bridges, and the user's own faults."""

import itertools

import pytest

import shoal
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import ScenarioError, parse

NUMBERS = range(1, 6)
FIVE = "title: t\nnodes: 5\nnetworks: {app: {}}\ncontainers:\n" + "".join(
    f"  c{n}: {{on: node-{n}, network: app, restart: always, command: [sleep, '999']}}\n" for n in NUMBERS
)


def played(rest, seed=0):
    return play(parse(FIVE + rest), seed).result


@pytest.mark.parametrize(
    ("targets", "count"),
    [
        ("nodes: all", 5),
        ("nodes: majority", 3),
        ("nodes: minority", 2),
        ("nodes: [node-2, node-4]", 2),
        ("containers: [c1, c2, c3], pick: majority", 2),
    ],
)
def test_a_step_hits_its_targets_at_one_instant(targets, count):
    result = played(f"timeline: [{{at: 1s, do: kill, {targets}, for: 1s}}]")
    assert result.verdict
    assert (len({fault.what for fault in result.faults}), {fault.at for fault in result.faults}) == (
        count,
        {1},
    )


@pytest.mark.long
def test_chaos_picks_several_and_the_seed_decides_which():
    chaos = """chaos: [{containers: [c1, c2, c3], do: [pause], pick: [majority],
                        every: [2s, 2s], for: [1s, 1s], until: 5s}]"""
    runs = [played(chaos, seed).faults for seed in (0, 1, 2)]
    assert {len([*some]) for run in runs for _, some in itertools.groupby(run, lambda fault: fault.at)} == {2}
    assert len({tuple(fault.what for fault in run) for run in runs}) > 1


def test_a_script_kills_a_majority():
    with shoal.simulated(nodes=3) as swarm:
        swarm.do("kill", nodes="majority", seconds=1)
        assert [fault.at for fault in swarm.faults] == [swarm.faults[0].at] * 2


@pytest.mark.parametrize(
    ("members", "cut"),
    [
        ("shape: ring", {(1, 3), (1, 4), (2, 4), (2, 5), (3, 5)}),
        ("shape: bridge", {(1, 4), (1, 5), (2, 4), (2, 5)}),
        ("shape: bridge, containers: [c2, c1, c3]", {(2, 3)}),
    ],
)
def test_a_shape_cuts_only_its_pairs(members, cut):
    expected = ", ".join(
        f"{{at: 2s, do: expect, from: c{first}, to: c{second}, reachable: {(first, second) not in cut}}}"
        for first, second in itertools.combinations(NUMBERS, 2)
    )
    assert played(f"timeline: [{{at: 1s, do: partition, {members}, for: 9s}}, {expected}]").verdict


def test_a_command_is_a_fault_of_chaos_and_is_undone():
    result = played("""
chaos:
  - {containers: [c2, c3], do: [command], every: [2s, 2s], for: [1s, 1s], until: 4s, runs_in: c1,
     command: [sh, -c, "echo out {target} >>/tmp/log"], undo: [sh, -c, "echo in {target} >>/tmp/log"]}
timeline: [{at: 5s, do: exec, container: c1, command: [cat, /tmp/log]}]
""")
    words = result.steps[-1].said.split()
    assert (result.verdict.word, words[::2], words[1]) == ("passed", ["out", "in"] * 2, words[3])
    assert [fault.ended_by for fault in result.faults] == ["time"] * 2


def test_commands_of_chaos_that_all_fail_are_no_pass():
    chaos = "{containers: [c1], do: [command], command: ['false'], every: [1s, 1s], for: [1s, 1s], until: 3s}"
    assert played(f"chaos: [{chaos}]").verdict.word == "undecided"


@pytest.mark.parametrize(
    ("step", "said"),
    [
        ("do: kill, nodes: [node-1, node-9]", 'there is no host "node-9"'),
        ("do: kill, nodes: all, container: c1", "either a node or a container"),
        ("do: start, nodes: majority", "would pick others"),
        ("do: kill, node: node-1, pick: all", "pick chooses from a list"),
        ("do: partition, for: 1s, shape: ring, on: [node-1, node-2, node-3]", "at least 4 members"),
        ("do: command, container: c1, command: [x], undo: [y]", "write both, or neither"),
        ("do: damage, container: c1, file: /data/log", "write either flip"),
    ],
)
def test_a_wrong_step_is_refused(step, said):
    with pytest.raises(ScenarioError, match=said):
        parse(f"{FIVE}timeline: [{{at: 1s, {step}}}]")
