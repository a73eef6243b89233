"""Gives `shoal sim` one way to use its two engines: the simulator, and the guest kernel."""

from __future__ import annotations

import shlex
import sys
from abc import ABC, abstractmethod
from collections.abc import Generator, Mapping, Sequence
from concurrent.futures import Executor
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from msgspec.structs import replace

from shoal.cli import debug
from shoal.cli.terminal import live_line
from shoal.guest.choice import Choice, load_for_virtual_time
from shoal.judge.verdict import Verdict
from shoal.scenario.faults.chaos import drawn
from shoal.scenario.faults.fork import forked
from shoal.scenario.play.log import Emit, ignore
from shoal.scenario.results import guest_run
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.programs import all_programs
from shoal.scenario.worlds.testbed import Unsupported
from shoal.simulator import play as simulator
from shoal.simulator.explore import explore
from shoal.simulator.shrink import Shrinker
from shoal.simulator.versions import versions
from shoal.suggestions import suggested

if TYPE_CHECKING:
    from shoal.web.runs import Recording


def engine_for(file: Path, seed: int, options: Mapping[str, Any]) -> tuple[Scenario, Engine]:
    """Read a scenario, and prepare the engine that plays it. Raises ScenarioError, Unsupported, NodeError."""
    scenario, choice = load_for_virtual_time(
        file, guest=options["guest"], traces=bool(options["trace"]), has_cluster=bool(options["name"])
    )
    scenario = replace(scenario, settings={**scenario.settings, **options["python"]})
    if options["without"]:
        forked(drawn(scenario, seed), options["without"])  # to refuse a wrong one at once
    if choice.is_guest and options["trace"]:
        raise click.UsageError(f"--trace shows the simulator's events: use --keep. This plays {choice}")
    for name in ("replay", "name"):
        if options[name] and not choice.is_guest:
            raise click.UsageError(f"--{name} is for the guest kernel: add --guest")
    if options["replay"] and not guest_run.ID.fullmatch(options["replay"]):
        raise click.BadParameter("copy it from the command that the run has printed", param_hint="--replay")
    if not choice.is_guest:
        return scenario, Simulator(file, options, choice)
    if not options["json"]:  # before the images and the kernel, which can take minutes
        _log(f"{scenario.title}: {choice}")
    return scenario, GuestKernel(file, options, choice, scenario)


class Engine(ABC):
    """Plays the scenario of ``file``, with the ``options`` of `shoal sim`."""

    def __init__(self, file: Path, options: Mapping[str, Any], choice: Choice) -> None:
        self.file, self.options, self.choice = file, options, choice
        self._without: Sequence[str] = options["without"]

    def as_played(self, scenario: Scenario, seed: int) -> Scenario:
        """Return the scenario with the faults that a seed draws, and as --without forks it."""
        return forked(drawn(scenario, seed), self._without) if self._without else drawn(scenario, seed)

    def command(self, file: Path) -> str:
        """Return the command that plays a file in the same way."""
        return command_for(file, self.options["python"])

    def again(self, file: Path, result: Result) -> str:
        """Return the command that repeats a run."""
        return " --without ".join([f"{self.command(file)} --seed {result.seed}", *self._without])

    def recording(self, scenario: Scenario, result: Result) -> Recording | None:
        """Return the recording of a run; None if the reports make it themselves."""
        return None

    def close(self) -> None:  # noqa: B027 - the simulator holds nothing
        """Free what was prepared."""

    @abstractmethod
    def play(self, scenario: Scenario, seed: int, emit: Emit | None) -> Result:
        """Play one seed."""

    @abstractmethod
    def explore(
        self, scenario: Scenario, seeds: Sequence[int], machines: Executor | None
    ) -> Generator[Result, None, None]:
        """Play the seeds on all processors or on other machines, and yield the results in their order."""

    @abstractmethod
    def checked(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        """Return the result with whether it repeats, and with all that explains it."""

    @abstractmethod
    def shrink(self, scenario: Scenario, result: Result) -> tuple[Scenario, Result] | None:
        """Return the smallest scenario that fails like a played one, and its result; None if none does."""

    @abstractmethod
    def debug(self, scenario: Scenario, seed: int) -> Verdict:
        """Open the prompt at --stop-at, or at the first failure."""


def command_for(file: Path, python: Mapping[str, str]) -> str:
    """Return the command that plays this file with this Python."""
    words = ["sim", str(file)]
    if python:
        path = Path(python["python"])
        if path.parent.parent.is_relative_to(Path.cwd()):  # so the command also works in another clone
            path = path.relative_to(Path.cwd())
        words += ["--python", str(path)]
    return suggested(shlex.join(words))


class Simulator(Engine):
    """Plays stub programs and Python programs, in this process."""

    def play(self, scenario: Scenario, seed: int, emit: Emit | None) -> Result:
        trace: Path | None = self.options["trace"]
        played = simulator.play(self.as_played(scenario, seed), seed, emit=emit or ignore, trace=bool(trace))
        if trace is not None:
            trace.write_text(played.trace)
        return played.result

    def explore(
        self, scenario: Scenario, seeds: Sequence[int], machines: Executor | None
    ) -> Generator[Result, None, None]:
        return explore(scenario, seeds, machines=machines)

    def checked(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        scenario = self.as_played(scenario, result.seed)
        result = simulator.replayed(scenario, result)
        folders = sorted({program.files for _, program in all_programs(scenario) if program.files})
        if folders and (has_pages or not result.passed):
            result = replace(
                result, versions=versions(scenario.settings.get("python", sys.executable), folders)
            )
        if result.verdict.findings and result.versions and not result.replay_differs:
            result = simulator.with_messages(scenario, result)
        return result

    def shrink(self, scenario: Scenario, result: Result) -> tuple[Scenario, Result]:
        self._without = ()
        shrunk = Shrinker(result.seed, result.failures[0], live_line).shrink(scenario)
        smaller = simulator.play(shrunk, result.seed).result
        return shrunk, simulator.with_messages(shrunk, smaller) if result.messages else smaller

    def debug(self, scenario: Scenario, seed: int) -> Verdict:
        return debug.in_simulator(self.as_played(scenario, seed), seed, self.options["stop_at"])


class GuestKernel(Engine):
    """Plays any program, in user-mode Linux."""

    def __init__(self, file: Path, options: Mapping[str, Any], choice: Choice, scenario: Scenario) -> None:
        from shoal.cluster.testbed.compose import variables_of  # these are slow to import
        from shoal.guest.experiment import Experiment
        from shoal.guest.progress import Progress

        super().__init__(file, options, choice)
        progress = Progress(_log, live_line)
        self._experiment = Experiment(scenario, progress, options["name"] or "", kept=options["keep"])
        if options["replay"]:
            self._experiment.follow(guest_run.ReplayId.parse(options["replay"]), scenario, self._without)
        self._variables = variables_of(scenario.compose_files) if scenario.compose else []

    def command(self, file: Path) -> str:
        cluster = ["--name", shlex.quote(self.options["name"])] if self.options["name"] else []
        return " ".join(
            [*self._variables, super().command(file), *["--guest"] * self.options["guest"], *cluster]
        )

    def again(self, file: Path, result: Result) -> str:
        return super().again(file, result) + (f" --replay {result.guest.id}" if result.guest else "")

    def recording(self, scenario: Scenario, result: Result) -> Recording:
        return self._experiment.recording(scenario, result, self._without)

    def close(self) -> None:
        self._experiment.close()

    def play(self, scenario: Scenario, seed: int, emit: Emit | None) -> Result:
        return self._experiment.play(scenario, seed, emit or ignore, self._without)

    def explore(
        self, scenario: Scenario, seeds: Sequence[int], machines: Executor | None
    ) -> Generator[Result, None, None]:
        return self._experiment.explore(scenario, seeds, machines)

    def checked(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        if not (wanted := self.options["replay"]) or result.guest is None:
            return self._experiment.replayed(scenario, result, self._without)
        if not (difference := self._experiment.difference(wanted, scenario, result.guest, self._without)):
            return replace(result, guest=replace(result.guest, has_repeated=True), run_log=())
        result = replace(result, verdict=result.verdict + Verdict(undecided=(difference,)))
        return self._experiment.replayed(scenario, result, self._without)

    def shrink(self, scenario: Scenario, result: Result) -> tuple[Scenario, Result] | None:
        from shoal.guest.shrink import GuestShrinker

        shrinker = GuestShrinker(self._experiment, result, live_line)
        if (shrunk := shrinker.shrink(scenario)) == scenario:
            return None
        if not (smaller := self._experiment.play(shrunk, shrinker.seed)).verdict.findings:
            return None
        self._without = ()
        self._experiment.keep_date_for(shrunk)
        return shrunk, smaller

    def debug(self, scenario: Scenario, seed: int) -> Verdict:
        stop_s, verdict = self.options["stop_at"], Verdict(undecided=("the run was left before its end",))
        events: list[tuple[float, str]] = []
        if stop_s is None or self.options["replay"]:
            _log(f"Playing seed {seed} to its end first")
            result = self._experiment.play(scenario, seed, lambda *event: events.append(event), self._without)
            if result.guest is None:
                return result.verdict
            wanted = self.options["replay"] or result.guest.id
            if difference := self._experiment.difference(wanted, scenario, result.guest, self._without):
                raise Unsupported(f"{difference}. Leave out --replay to look into this run")
            verdict = result.verdict
        if stop_s is None and verdict.findings:
            stop_s = verdict.findings[0].at
            _log(f"seed {seed} fails at {stop_s:.3f} s: {verdict.findings[0].text}")
        with self._experiment.started(scenario, seed, self._without, stop_s) as machine:
            return debug.in_guest(machine, events, verdict)


def _log(text: str) -> None:
    live_line("")
    click.echo(text, err=True)
