"""A user's own test as a step: its place in time, its limit, and its output."""

import json
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

import shoal
from shoal.docker.deployment.commands import ContainerCommandRunner
from shoal.engines.simulator import loop
from shoal.engines.simulator.play import play
from shoal.engines.simulator.testbed import open_simulation
from shoal.report.junit import junit
from shoal.report.run_page import run_page_data
from shoal.report.summary import summary
from shoal.runs.sequence import execute_steps_and_judge, set_up_and_execute_steps
from shoal.scenario.files.load import ScenarioError, parse
from shoal.testbed.interface import Outcome, StepFailed
from tests.verdicts.as_script import perform

HEAD = """\
title: It
nodes: 1
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx}
  tests: {on: node-1, network: app}
"""
NEEDS_WEB = "for n in 1 2 3 4 5 6; do timeout 1 wget -qO- http://web || exit 1; sleep 1; done"
LONG = f"for n in {' '.join(map(str, range(400)))}; do echo test_$n PASSED; done"
FAILS_LAST = f"{LONG}; n=refund; echo FAILED test_$n; echo 1 failed; exit 1"
KILL = "{at: 3s, do: kill, container: web, for: 3s}"
CHAOS = (
    "chaos: [{containers: [web], do: [pause], every: [1s, 1s], for: [900ms, 900ms], from: 1s, until: 8s}]\n"
)


def command(text, **keys):
    return json.dumps({"at": "1s", "do": "exec", "container": "tests", "command": ["sh", "-c", text], **keys})


def timeline(*steps):
    return f"{HEAD}timeline: [{', '.join(steps)}]\n"


def as_file(text):
    return play(parse(text)).result.verdict.word


def as_script(text):
    try:
        with shoal.simulated(nodes=1) as swarm:
            perform(swarm, text)
    except shoal.Undecided:
        return "undecided"
    except AssertionError, shoal.Refused:
        return "failed"
    return "passed"


def as_lab(text):
    async def check():
        world, testbed = await open_simulation(0, 1)
        try:
            await set_up_and_execute_steps(parse(HEAD), testbed)
            return (await execute_steps_and_judge(parse(text), testbed)).word
        finally:
            await world.end()

    return loop.run(check())


CASES = {
    "before the fault": ("passed", command(NEEDS_WEB), KILL),
    "during the fault": ("failed", command(NEEDS_WEB, background=True), KILL),
    "it is awaited": ("failed", command("sleep 20; exit 1", background=True)),
    "enough time": ("passed", command("sleep 70", background=True, timeout="2m")),
    "too slow": ("failed", command("sleep 3", timeout="2s")),
    "a hang is retried": (
        "passed",
        command("rm /x || touch /x; ! cat /x || sleep 99", timeout="1s", within="9s"),
    ),
    "it is killed": ("undecided", command("sleep 9", background=True), KILL.replace("web", "tests")),
    "it is stopped": (
        "undecided",
        command("sleep 19", background=True),
        "{at: 3s, do: stop, container: tests}",
    ),
    "its host dies": ("undecided", command("sleep 9", background=True), "{at: 3s, do: kill, node: node-1}"),
}


@pytest.mark.parametrize("front_end", [as_file, as_script, as_lab])
@pytest.mark.parametrize("name", CASES)
def test_every_front_end_has_the_verdict(name, front_end):
    word, *steps = CASES[name]
    assert front_end(timeline(*steps)) == word


@pytest.mark.parametrize(
    ("text", "key"),
    [
        (timeline(command("sleep 70")), "timeout"),
        (timeline(command("sleep 70", do="command")), "timeout"),
        (HEAD + "setup: [{containers: [tests], command: [sleep, '70']}]", "within"),
    ],
)
def test_the_default_limit_fails_nobody_and_names_its_key(text, key):
    result = play(parse(text)).result
    assert result.verdict.word == "undecided"
    assert f"`{key}: 10m`" in result.undecided[0]
    assert as_file(text.replace("]}]", f"], {key}: 10m}}]")) == "passed"


def test_only_a_lab_fails_a_hang_by_default():
    text = timeline(command("sleep 70"))
    assert (as_script(text), as_lab(text)) == ("undecided", "failed")


@pytest.mark.parametrize(
    ("output", "wanted", "word"),
    [
        *((output, "0", "passed") for output in ("0", "lost: 0.", "0ms", "node-0")),
        *((output, "0", "failed") for output in ("10", "0.5", "1.0", "01")),
        ("x -1", "1", "failed"),
        ("unhealthy", "healthy", "failed"),
        ("Python 3.15.0", "3.15", "passed"),
    ],
)
def test_prints_matches_whole_words_and_numbers(output, wanted, word):
    assert play(parse(timeline(command(f"echo {output}", prints=wanted)))).result.verdict.word == word


def test_a_timeout_is_not_zero():
    with pytest.raises(ScenarioError, match="more than 0s"):
        parse(timeline(command("true", timeout="0s")))


def test_a_failure_in_the_background_stays_in_the_verdict_of_a_script():
    with pytest.raises(AssertionError, match="exit code 1"), shoal.simulated(nodes=1) as swarm:
        perform(swarm, timeline(command("sleep 1; exit 1", background=True), KILL))


def test_a_script_does_not_pass_while_its_command_runs():
    with shoal.simulated(nodes=1) as swarm:
        perform(swarm, timeline(command("sleep 50", background=True)))
        assert "has not ended" in swarm.verdict().undecided[0]


@pytest.mark.parametrize(
    "text",
    [
        timeline(command(FAILS_LAST)),
        timeline(command(FAILS_LAST.replace("exit 1", "sleep 9"), timeout="2s")),
        HEAD + f"setup: [{{containers: [tests], command: [sh, -c, '{FAILS_LAST}'], within: 0s}}]",
    ],
    ids=["exec", "timeout", "setup"],
)
def test_the_end_of_the_output_is_kept(text):
    result = play(scenario := parse(text)).result
    for shown in ("\n".join(summary(scenario, result)), junit([result]), str(result.as_json())):
        assert "test_refund" in shown
        assert "test_0 " not in shown


def test_a_script_sees_the_end_of_the_output():
    with shoal.simulated(nodes=1) as swarm, pytest.raises(shoal.Refused, match="test_refund"):
        perform(swarm, timeline(command(FAILS_LAST)))


@pytest.mark.parametrize("between", [[], [command("true", at="2s")], ["{at: 2s, do: wait, until: up=yes}"]])
def test_a_late_fault_names_the_step_that_held_it(between):
    watch = "watch: {up: {containers: [tests], command: [echo, 'yes']}}"
    result = play(scenario := parse(timeline(command("sleep 8"), *between, KILL) + watch)).result
    (note,) = result.notes
    assert note.startswith('"docker kill web for 3s" came late')
    assert "sleep 8'\" (add `background: true`" in note
    assert result.as_json()["steps"][-1]["late_s"] >= 6
    assert note in summary(scenario, result)
    assert note in run_page_data(scenario, result, "")["run"]["system"]["run_notes"]


@pytest.mark.parametrize("seed", range(4))
def test_a_fault_on_time_gets_no_note(seed):
    text = timeline(command("sleep 1.5"), command("true"), KILL)
    assert play(parse(text), seed).result.notes == ()


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("seconds", [4.5, 9])
def test_chaos_is_over_at_its_until(seed, seconds):
    result = play(parse(timeline(command(f"sleep {seconds}", at="3s")) + CHAOS), seed).result
    assert result.passed
    assert max(fault.at for fault in result.faults) < 8
    assert max(fault.ended for fault in result.faults) < 8.2


def test_chaos_that_never_had_its_turn_is_no_pass():
    result = play(parse(timeline(command("sleep 9")) + CHAOS)).result
    assert result.faults == ()
    assert "chaos left out 7 faults" in result.undecided[0]


@pytest.mark.slow
def test_a_call_that_the_simulator_lacks_fails_nobody():
    text = timeline(command("python -c 'import os; os.fork()'")).replace("app}", "app, image: python}")
    verdict = play(parse(text)).result.verdict
    assert (verdict.word, "--guest" in str(verdict)) == ("undecided", True)


async def test_a_set_up_command_without_an_exit_code_or_output_has_not_succeeded():
    runner = SimpleNamespace(execute=AsyncMock(return_value=Outcome(-1, "")))
    with pytest.raises(StepFailed, match="without an exit code"):
        await ContainerCommandRunner.run_until_success(runner, "db", ("true",))
