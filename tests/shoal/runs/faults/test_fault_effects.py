"""A run says what each fault has touched, and does not pass on a fault that touched nothing."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

import shoal
from shoal.cli.commands.sim import command as sim
from shoal.engines.simulator.play import play
from shoal.judge.verdict import Undecided
from shoal.report.summary import summary
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.runs.faults.fork import remove_faults_after_times
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.result import Result
from tests.support.idle_faults import allowing_idle_faults

SWARM = """
title: t
networks: {app: {}}
containers:
  web: {on: node-1, network: app, restart: always}
  probe: {on: node-2, network: app}
  quiet: {on: node-2, network: app}
"""
PINGS = SWARM + "traffic: [{from: probe, to: web, every: 200ms}]\n"
CUT = "{at: 1s, do: partition, groups: [[node-1], [node-2]], for: 2s}"
EMPTY_CUT = "{at: 1s, do: partition, groups: [[node-1, node-2], [node-3]], for: 3s}"


def played(*steps: str, base: str = PINGS, seed: int = 0) -> Result:
    return play(parse(f"{base}timeline: [{', '.join(steps)}]"), seed).result


def chaos(containers: str, more: str = "every: [500ms, 1s], until: 4s") -> str:
    return f"{PINGS}chaos: [{{containers: [{containers}], do: [delay], for: [500ms, 500ms], {more}}}]\n"


@pytest.mark.long
def test_the_summary_and_the_json_have_the_count(tmp_path: Path) -> None:
    (file := tmp_path / "s.yaml").write_text(f"{PINGS}lasts: 5s\ntimeline: [{CUT}]")
    shown = json.loads(CliRunner().invoke(sim, [str(file), "--json"]).stdout)
    lost = sum(not sample["ok"] for sample in shown["samples"])
    assert shown["verdict"] == "passed"
    assert [(fault["unit"], fault["hits"]) for fault in shown["faults"]] == [("packet", lost)]
    assert (
        f"cut node-1 | node-2 for 2s: touched {lost} packets" in CliRunner().invoke(sim, [str(file)]).stdout
    )


@pytest.mark.parametrize(
    ("step", "advice"),
    [
        (EMPTY_CUT, "no container is on node-3"),
        ("{at: 1s, do: slow-node, on: [node-3], delay: 10ms, for: 2s}", "no container is on node-3"),
        ("{at: 1s, do: clock-skew, on: [node-3], offset: 1h, for: 2s}", "no container is on node-3"),
        ("{at: 1s, do: kill, node: node-3, for: 1s}", "no container is on node-3"),
        ("{at: 1s, do: pause, node: node-3, for: 1s}", "no container is on node-3"),
        ("{at: 1s, do: loss, rate: 1, containers: [quiet], to: [web], for: 1s}", "add traffic"),
        ("{at: 1s, do: loss, rate: 1, networks: [pap], for: 1s}", "check its hosts and names"),
        ("{at: 1s, do: name-server-silent, on: [node-1], for: 1s}", "no container asked for a name"),
        ("{at: 1s, do: port-dead, for: 1s}", "nobody asked for a published port"),
        ("{at: 1s, do: watch-stalled, for: 1s}", "change something during the fault"),
    ],
)
def test_a_written_fault_that_touches_nothing_is_no_pass(step: str, advice: str) -> None:
    result = played(step)
    assert result.verdict.word == "undecided"
    (reason,) = result.undecided
    assert "touched nothing" in reason
    assert advice in reason


def test_heartbeats_count_only_where_the_swarm_is_tested() -> None:
    (fault,) = played(EMPTY_CUT).faults
    assert f"touched nothing of yours, only {fault.swarm_hits} calls of Shoal's own hosts" in str(fault)
    assert played(EMPTY_CUT, "{at: 5s, do: expect, converged: true}", base=SWARM).passed
    assert played(EMPTY_CUT.replace("for:", "planes: [control], for:")).passed


def test_a_low_probability_does_not_make_a_fault_idle() -> None:
    result = played("{at: 1s, do: loss, rate: 0.000001, planes: [data], for: 2s}")
    assert result.passed
    assert "touched 0 of 20 packets" in str(result.faults[0])


@pytest.mark.parametrize("step", ["do: kill, node: node-1, for: 1s", "do: restart, node: node-1"])
def test_a_fault_outlasts_the_restart_of_its_host(step: str) -> None:
    result = played(
        "{at: 1s, do: loss, rate: 1, on: [node-1], planes: [data], for: 30s}",
        f"{{at: 2s, {step}}}",
        "{at: 20s, do: expect, from: probe, to: web, reachable: false}",
        "{at: 32s, do: expect, from: probe, to: web, reachable: true, within: 10s}",
        base=SWARM,
    )
    assert result.passed, result.verdict
    assert (result.faults[0].ended, result.faults[0].ended_by) == (31, "time")


def test_a_count_outlives_its_node() -> None:
    delay = "{at: 1s, do: delay, delay: 1ms, on: [node-1], planes: [data], for: 2s}"
    killed = played(delay, "{at: 2100ms, do: kill, node: node-1, for: 1s}")
    assert "touched 12 packets; node-1 went down during it, at 2.1 s" in str(killed.faults[0])
    restarted = played(delay, "{at: 2100ms, do: restart, node: node-1}")
    assert "touched at least 18 packets" in str(restarted.faults[0])


def test_a_fault_for_a_dead_node_is_idle() -> None:
    result = played(
        "{at: 0s, do: kill, node: node-1, for: 3s}", "{at: 1s, do: loss, rate: 1, on: [node-1], for: 1s}"
    )
    assert "its hosts were down" in result.undecided[0]


def test_two_faults_with_one_id_have_counts_of_their_own() -> None:
    loss = "{{at: {}s, do: loss, rate: 1, containers: [{}], to: [web], id: x, for: 1s}}"
    result = played(loss.format(1, "probe"), loss.format(3, "quiet"))
    assert [fault.hits > 0 for fault in result.faults] == [True, False]


def test_a_slow_disk_touches_only_programs_that_sync() -> None:
    base = "title: t\nnodes: 1\ncontainers: {db: {on: node-1, image: python, command: [sleep, '99']}}\n"
    slow = "{{at: {}s, do: disk, container: db, delay: 10ms, for: 1s}}"
    write = (
        "{{at: {}s, do: exec, container: db, command: [python, -c, 'import os; {}(os.open(\"/a\", 65))']}}"
    )
    result = played(
        slow.format(1), write.format(1, "os.fsync"), slow.format(3), write.format(3, "os.close"), base=base
    )
    assert "touched 1 disk call" in str(result.faults[0])
    (reason,) = result.undecided
    assert "at 3.0 s touched nothing: no program met it" in reason


@pytest.mark.long
def test_one_drawn_fault_must_touch_something() -> None:
    mixed = play(parse(chaos("web, quiet")), 1).result
    assert {bool(fault.matched) for fault in mixed.faults} == {True, False}
    assert mixed.passed
    lonely = chaos("lonely").replace("containers:\n", "containers:\n  lonely: {on: node-3}\n")
    assert "no fault of chaos touched anything" in play(parse(lonely)).result.undecided[0]
    none = chaos("web", "every: [1h, 1h], until: 1ms")
    assert "chaos generated no fault" in play(parse(none)).result.undecided[0]


def test_a_drawn_scenario_is_written_as_an_ordinary_one() -> None:
    scenario = generate_scenario_for_seed(parse(chaos("web")), 1)
    assert parse(scenario_to_yaml(scenario)).timeline == scenario.timeline


def test_a_fault_that_is_cut_short_is_only_reported() -> None:
    ping = "{at: 2s, do: exec, container: probe, command: [ping, -c1, -W5, web], within: 9s}"
    scenario = parse(f"{SWARM}timeline: [{CUT}, {ping}]")
    for result in (
        play(scenario, until=1.5).result,
        play(remove_faults_after_times(scenario, ["1@1.5"])).result,
    ):
        assert result.faults[0].matched == 0
        assert result.passed


def test_a_long_list_of_faults_is_cut_with_a_word() -> None:
    scenario = parse(chaos("web", "every: [50ms, 50ms], until: 2500ms"))
    assert "and 10 more faults" in "\n".join(summary(scenario, play(scenario).result))


def test_a_script_can_ask_what_its_faults_have_touched() -> None:
    with allowing_idle_faults(), shoal.simulated() as swarm:
        swarm.create_network("app")
        swarm.run("web", on="node-1", network="app")
        probe = swarm.run("probe", on="node-2", network="app")
        assert probe.ping("web")
        swarm.partition(["node-3"], seconds=5)
        swarm.partition(["node-2"], seconds=5, planes=["data"])
        assert not probe.ping("web")
        assert [fault.hits for fault in swarm.faults] == [0, 1]


def test_a_script_is_undecided_if_a_fault_touched_nothing() -> None:
    with (
        pytest.raises(shoal.Undecided, match="no container asked for a name"),
        shoal.simulated(nodes=1) as swarm,
    ):
        swarm.do("name-server-silent", seconds=1)


@pytest.mark.parametrize(
    "steps",
    [
        (CUT, "{at: 2s, do: delay, delay: 1ms, for: 3s}"),
        (CUT, "{at: 3s, do: delay, delay: 1ms, for: 1s}"),
        (CUT, "{at: 3002ms, do: loss, rate: 1, containers: [web], for: 1s}"),
        (CUT, "{at: 2s, do: heal}"),
    ],
)
@pytest.mark.parametrize("seed", [0, 1, 2])
def test_recovery_pings_do_not_count(steps: tuple[str, ...], seed: int) -> None:
    result = played(*steps, "{at: 6s, do: exec, container: probe, command: ['true']}", base=SWARM, seed=seed)
    assert [fault.matched for fault in result.faults] == [0] * len(result.faults)
    assert result.verdict.word == "undecided"


def test_a_recovery_without_pings_says_so() -> None:
    first, last = played(CUT, "{at: 2s, do: delay, delay: 1ms, for: 3s}").recoveries
    assert first.after_s is not None
    assert "containers were not pinged" in first.reason
    assert last.reason == ""


def test_faults_beyond_the_limit_leave_a_script_undecided(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("shoal.runs.faults.record.FAULTS_MAX", 2)

    def script(faults: int) -> None:
        with shoal.simulated(nodes=1) as swarm:
            for _ in range(faults):
                swarm.do("store-slow", delay="1ms", seconds=1)

    with allowing_idle_faults():
        script(2)
    with pytest.raises(Undecided, match="the counts of the first 3 faults were dropped"):
        script(5)


def test_a_fault_says_when_it_was_healed_before_its_time() -> None:
    result = played(
        "{at: 1s, do: delay, delay: 1ms, planes: [data], for: 1s}",
        "{at: 1s, do: delay, delay: 2ms, planes: [data], for: 90s, id: first}",
        "{at: 1s, do: delay, delay: 3ms, planes: [data], for: 90s}",
        "{at: 3s, do: heal, ids: [first]}",
        "{at: 4s, do: heal}",
    )
    assert [fault.notes for fault in result.faults] == [
        (),
        ("healed early, at 3.0 s",),
        ("healed early, at 4.0 s",),
    ]
