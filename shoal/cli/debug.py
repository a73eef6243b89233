"""The interactive prompt of `shoal sim --debug`, at which a user inspects a paused run.

Virtual time advances only while a command at the prompt needs it.
"""

import math
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

import click

from shoal.cli.parameter_types import TIME
from shoal.engines.engine import Engine
from shoal.engines.search.detours import with_detour
from shoal.engines.simulator.kernel.fork_server import enable_debugger
from shoal.engines.simulator.play import play
from shoal.engines.simulator.testbed import SimulatedTestbed
from shoal.judge.verdict import Verdict
from shoal.report.summary import format_timed_event
from shoal.runs.prompt import HELP, DebugPrompt
from shoal.scenario.schema.model import Scenario
from shoal.testbed.interface import Unsupported
lazy from shoal.engines.guest.engine import GuestKernelEngine
lazy from shoal.engines.guest.machine import GuestExitedEarly, GuestMachine
lazy from shoal.engines.guest.messages import Command, Data, Played, Said, Stopped
lazy from shoal.engines.guest.missing import result_allowing_for_missing_features

CAPTURE = "capture FILE TIME [FILTER]  capture the packets of the next 2s or so, as pcapng\n"
ANOTHER_RUN = "This may be another run than before: a thread was preempted by force, or the events differ."


def run_to_debug_prompt(engine: Engine, scenario: Scenario, seed: int, stop_s: float | None) -> Verdict:
    """Run a scenario for `shoal sim --debug`, pause it, and open the debug prompt.

    The run pauses after ``stop_s`` virtual seconds. If ``stop_s`` is None, it pauses at the first failure.
    """
    if scenario.accept:
        scenario = with_detour(scenario, engine.play_scenario(scenario, seed, None).detour)
    if not engine.choice.is_guest:
        return debug_in_simulator(engine.scenario_for_seed(scenario, seed), seed, stop_s)
    assert isinstance(engine, GuestKernelEngine)
    experiment = engine.prepare_experiment(scenario, seed)
    verdict = Verdict(undecided=("the run was left before its end",))
    events: list[tuple[float, str]] = []
    if stop_s is None or engine.options.replay:
        engine.options.progress.log(f"Playing seed {seed} to its end first")
        result = experiment.play(scenario, seed, lambda *event: events.append(event), engine.without)
        if result.guest is None:
            return result.verdict
        wanted = engine.options.replay or result.guest.id
        if difference := experiment.describe_replay_difference(
            wanted, scenario, result.guest, engine.without
        ):
            raise Unsupported(f"{difference}. Leave out --replay to look into this run")
        verdict = result.verdict
    if stop_s is None and verdict.findings:
        stop_s = verdict.findings[0].at
        engine.options.progress.log(f"seed {seed} fails at {stop_s:.3f} s: {verdict.findings[0].text}")
    with experiment.boot_guest(scenario, seed, engine.without, stop_s) as machine:
        return debug_in_guest_kernel(machine, events, verdict)


def debug_in_simulator(scenario: Scenario, seed: int, stop_s: float | None) -> Verdict:
    """Play a scenario until ``stop_s`` or its first failure, and open the prompt. Return the verdict.

    The scenario is played twice: once to find the failure, and again to stop there. During the second run,
    `breakpoint()` in a program opens a debugger.
    """
    verdict = play(scenario, seed).result.verdict
    failures = verdict.findings if stop_s is None else ()
    enable_debugger(scenario.settings.get("python", sys.executable))

    async def at_end(testbed: SimulatedTestbed) -> None:
        if failures:
            click.echo(f"\nseed {seed} fails here: {failures[0].text}")
        click.echo(f"\nThe simulation is paused at {testbed.now():.3f} s. Commands:\n{HELP}quit")
        prompt = DebugPrompt(testbed, {name: container.on for name, container in scenario.containers.items()})
        while words := _read_command(testbed.now(), f"{HELP}quit"):  # it blocks the event loop on purpose
            click.echo(await prompt.answer(words))

    if failures:
        until = failures[0].at
    elif stop_s is None:
        until = math.inf
    else:
        until = stop_s
    play(
        scenario,
        seed,
        emit=lambda at, what: click.echo(format_timed_event(at, what)),
        until=until,
        at_end=at_end,
    )
    return verdict


def debug_in_guest_kernel(
    machine: GuestMachine, events: Sequence[tuple[float, str]], verdict: Verdict
) -> Verdict:
    """Debug a run in the guest kernel: print its events, and prompt for commands once it pauses or ends.

    If the same seed was played before, pass the earlier run's ``events`` and ``verdict`` for comparison. The
    returned verdict is undecided if the debug run differs from the earlier run, or exceeds a resource limit.
    Raises Unsupported.
    """
    file, seen, doubt, has_stopped = None, [], "", False
    try:
        while True:
            match machine.receive_message():
                case Said(at, what):
                    click.echo(what if at is None else format_timed_event(at, what))
                    if at is not None:
                        seen.append((at, what))
                case Played() as played:
                    result = result_allowing_for_missing_features(played)
                    if machine.computing is not None:
                        result = machine.computing.with_doubts(result, played.time_limits)
                    verdict = result.verdict
                    click.echo(f"The run is over: {verdict.word.upper()}")
                case Data(packets) if file is not None and packets:
                    _write_capture(file, packets)
                case Stopped(at, answer, status):
                    if not has_stopped:
                        if status.forced or (events and seen != events[: len(seen)]):
                            doubt = ANOTHER_RUN
                        answer = f"{doubt}\nThe run is paused at {at:.3f} s. Commands:\n{HELP}{CAPTURE}quit"
                    click.echo(answer)
                    has_stopped, (words, file) = True, _read_guest_command(at)
                    if not words:
                        return verdict + Verdict(undecided=(doubt,) if doubt else ())
                    machine.queue_message(Command(tuple(words)))
    except GuestExitedEarly as error:
        return Verdict(verdict.findings, (str(error),))


def _read_guest_command(now: float) -> tuple[list[str], Path | None]:
    """Prompt the user for a debug command to send to the guest kernel, and return (words, output file).

    The output file is None except for the `capture` command. Its name is not sent to the guest, so code in
    the guest cannot influence which file is written on the real machine.
    """
    while (words := _read_command(now, f"{HELP}{CAPTURE}quit"))[:1] == ["capture"]:
        try:
            lasts, file = TIME.convert(words[2], None, None), Path(words[1])
            file.touch()  # a capture costs virtual time
            return ["capture", "--for", f"{lasts}s", *words[3:]], file
        except OSError as error:
            click.echo(f"cannot write {words[1]}: {error.strerror}")
        except IndexError, click.BadParameter:
            click.echo("name a file and a time: capture lost.pcapng 2s port 5432")
    return words, None


def _write_capture(file: Path, packets: bytes) -> None:
    try:
        file.write_bytes(packets)
    except OSError as error:
        click.echo(f"cannot write {file}: {error.strerror}")


def _read_command(now: float, commands: str) -> list[str]:
    """Prompt for a command and return its words. Return an empty list for "quit" and at EOF."""
    while True:
        try:
            words = shlex.split(input(f"{now:.3f} s> "))
        except EOFError:
            return []
        except ValueError as error:  # an unclosed quote
            click.echo(str(error))
            continue
        if words == ["help"]:
            click.echo(commands)
            continue
        if words[:1] == ["docker"]:
            words = words[1:]
        if words:
            return [] if words[0] in ("quit", "exit") else words
