"""Implements `shoal maelstrom test`: runs the test, minimizes a failing run, and builds the report."""

from collections import Counter
from collections.abc import Generator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from typing import Any

import click
import msgspec

from shoal.cli.results import Report, ResultWriter
from shoal.cli.search_options import SeedSearchRequest, search_for_failures
from shoal.cli.terminal import StatusLine
from shoal.course.maelstrom.diagram import RunSequenceDiagram
from shoal.course.maelstrom.junit import results_as_junit
from shoal.course.maelstrom.messages import Message, encode_message
from shoal.course.maelstrom.play import check_failure_reproduces, must_run_in_real_time, play
from shoal.course.maelstrom.programs.choose import ProgramInvocation
from shoal.course.maelstrom.result import REAL, VIRTUAL, Result, report_lines
from shoal.course.maelstrom.run import MaelstromRunCallbacks
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.shrink import ShrinkResult, shrink
from shoal.course.maelstrom.transcript import RecordedRun
from shoal.engines.search.pools.process_pool import play_seeds
from shoal.engines.search.seeds import SeedSearch
from shoal.report.seeds import VerdictTally
from shoal.scenario.results.result import INTERRUPTED
from shoal.system.advice.suggestions import shoal_executable
from shoal.system.masking.known import known_secrets
lazy from shoal.course.maelstrom.folder import write_run_folder
lazy from shoal.course.maelstrom.page import maelstrom_report_html

OMITTED_FROM_REPLAY = ("--seed", "--seeds", "--test-count", "--report", "--keep", "--junit", "--budget")
"""Options that are removed, with their values, from the printed command for reproducing one run."""
LOG_OPTIONS = ("logs", "log_stderr", "log_net_send", "log_net_recv")
LOG_BYTES_MAX = 64 << 20
"""The size limit of each node's log file. Later output is discarded."""
SHRINKING_SEEDS = 3
"""How many seeds to try for each shrunk run, because changing the faults changes what a seed produces."""


@dataclass(slots=True)
class MaelstromTestRunner:
    """Carries out one `shoal maelstrom test` command (a ReportingCommand). ``words`` are its arguments."""

    settings: Settings
    choice: ProgramInvocation
    options: Mapping[str, Any]
    words: Sequence[str]
    request: SeedSearchRequest | None
    writer: ResultWriter
    unused: Sequence[str] = ()
    """A note for each given option that has no effect."""
    _search: SeedSearch[Result] | None = None
    _played: RecordedRun | None = None
    """The run with the worst verdict so far."""
    _shrunk: ShrinkResult | None = None

    @property
    def _seeds(self) -> Sequence[int]:
        return self.request.seeds if self.request else [self.options["seed"]]

    def run(self) -> None:
        """Play the seeds, and confirm and shrink a failure. Raises StartError, Failed, ClusterError."""
        if self.request is None or len(self._seeds) == 1:
            self._played = self._play_and_log(self._seeds[0])
        else:
            self._played = self._search_seeds(self.request)
        result = check_failure_reproduces(self.settings, self.choice, self._played.result)
        self._played = replace(self._played, result=self._add_ignored_options_to_result(result))
        if self.options["shrink"] and result.mistakes:
            other_seeds = range(result.seed, result.seed + SHRINKING_SEEDS)
            shrunk = shrink(self.settings, self._played, self._run_with_seed, other_seeds, StatusLine())
            self._shrunk = shrunk
            if shrunk.changed and self.options["logs"] is not None:
                logging = self._logging_callbacks(prints=False)
                self._run_with_seed(shrunk.settings, shrunk.played.result.seed, logging)
            click.echo("\n".join([*self._shrinking_notes(result), ""]), err=self.writer.as_json)

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of the worst run so far. All formats but JUnit show its shrunk form."""
        settings, played = self.settings, self._played or self._unfinished_run()
        whole = played.result
        if is_interrupted:
            whole = msgspec.structs.replace(whole, verdict=whole.verdict + INTERRUPTED)
            played = replace(played, result=whole)
        again, notes = self._replay_command_for_result(whole), self._shrinking_notes(whole)
        fields, failures = {**whole.as_json(), "again": again}, [whole]
        if self._search is not None:
            fields["search"] = self._search.as_json(self._replay_command_for_result)
            failures += self._search.other_failures
        if self._shrunk is not None and self._shrunk.changed:
            settings, played = self._shrunk.settings, self._shrunk.played
            again = self._replay_command(played.result.seed, self._shrunk.changed)
            fields["shrunk"] = {**played.result.as_json(), "again": again}
        diagram = cache(partial(RunSequenceDiagram, settings, played))
        drawn = list(diagram().terminal_lines()) if whole.mistakes else []
        summary = list(report_lines(played.result, again, drawn))

        def as_html() -> str:
            return maelstrom_report_html(played.result, diagram(), again, notes[:1])

        def keep(folder: Path) -> None:
            write_run_folder(folder, settings, played, [*notes, *summary], again)

        return Report(
            verdict=whole.verdict,
            summary=summary,
            json=lambda: fields,
            junit=lambda: results_as_junit(failures, self._replay_command_for_result),
            html=as_html,
            keep=keep,
        )

    def _unfinished_run(self) -> RecordedRun:
        clock = REAL if must_run_in_real_time(self.settings, self.choice) else VIRTUAL
        title, seed = self.settings.workload, self._seeds[0]
        return RecordedRun(
            Result(title=title, seed=seed, clock=clock, verdict=INTERRUPTED, figures={}, faults=())
        )

    def _shrinking_notes(self, whole: Result) -> list[str]:
        if self._shrunk is None:
            return []
        if not self._shrunk.changed:
            return [self._shrunk.sentence]
        return [self._shrunk.sentence, f"The whole run: {self._replay_command_for_result(whole)}"]

    def _run_with_seed(self, settings: Settings, seed: int, watch: MaelstromRunCallbacks) -> Result:
        return self._add_ignored_options_to_result(play(settings, self.choice, seed, watch))

    def _add_ignored_options_to_result(self, result: Result) -> Result:
        if not self.unused:
            return result
        return msgspec.structs.replace(result, figures={**result.figures, "ignored": "; ".join(self.unused)})

    def _play_and_log(self, seed: int) -> RecordedRun:
        """Run the test with one seed, and return its result and recorded messages.

        Output and messages are also logged, if options such as --log-stderr ask for that.
        """
        return RecordedRun.play_and_record(
            partial(self._run_with_seed, self.settings, seed), self._logging_callbacks()
        )

    def _search_seeds(self, request: SeedSearchRequest) -> RecordedRun:
        """Run the test with many seeds, and return the run with the worst verdict.

        On virtual time, messages are recorded only for the first seed. The worst run is therefore played
        again if its messages are needed for a diagram, a report or a log.
        """
        self._search = search = request.new_search()
        is_real = must_run_in_real_time(self.settings, self.choice)
        if is_real:  # one at a time, so that the runs do not slow each other down
            runs = (self._play_and_log(seed) for seed in request.seeds)
        else:
            runs = self._play_on_virtual_time(request.seeds)
        search_for_failures(search, self._keep_worst_run(runs), self._replay_command_for_result, err=True)
        click.echo(err=True)
        assert self._played is not None, "a search has at least one seed"
        worst, is_logged = self._played.result, any(self.options[name] for name in LOG_OPTIONS)
        last_seed = request.seeds[search.run_count - 1]
        if is_real and self.options["logs"] is not None and worst.seed != last_seed:
            click.echo(f"The logs in {self.options['logs']} are those of seed {last_seed}.", err=True)
        if is_real or (worst.seed == request.seeds[0] and not is_logged):
            return self._played
        if worst.mistakes or is_logged or self.writer.needs_recording:
            if (played := self._play_and_log(worst.seed)).result.verdict == worst.verdict:
                return played
            click.echo(
                "The seed has ended differently when it was recorded, so there is no diagram.", err=True
            )
        return RecordedRun(worst)

    def _play_on_virtual_time(self, seeds: Sequence[int]) -> Generator[RecordedRun]:
        """Run the test with each seed on virtual time, and yield the runs.

        Most buggy programs already fail with the first seed, so only that run's messages are recorded. The
        remaining seeds run in parallel on all CPUs.
        """
        yield RecordedRun.play_and_record(partial(self._run_with_seed, self.settings, seeds[0]))
        with closing(play_seeds(partial(play, self.settings, self.choice), seeds[1:])) as results:
            yield from map(RecordedRun, results)

    def _keep_worst_run(self, runs: Generator[RecordedRun]) -> Generator[Result]:
        """Yield the result of each run, and remember the worst run with its messages."""
        tally = VerdictTally[Result]()
        with closing(runs):
            for played in runs:
                tally.count_run(played.result)
                if tally.worst_run is played.result:
                    self._played = played
                yield played.result

    def _logging_callbacks(self, *, prints: bool = True) -> MaelstromRunCallbacks:
        """Return the callbacks that log stderr and network messages, as the --log options request."""
        options = self.options
        shown = {kind for kind in ("send", "recv") if prints and options[f"log_net_{kind}"]}
        sizes: Counter[str] = Counter()
        if options["logs"] is not None:
            self._truncate_logs(options["logs"])

        def log_stderr(name: str, text: bytes) -> None:
            if prints and options["log_stderr"]:
                for line in text.decode(errors="backslashreplace").splitlines():
                    click.echo(f"{name}: {line}", err=True)
            if options["logs"] is not None and sizes[name] < LOG_BYTES_MAX:
                with (options["logs"] / f"{name}.log").open("ab") as file:
                    file.write(known_secrets.mask_bytes(text))
                sizes[name] += len(text)

        def log_message(event: str, message: Message) -> None:
            if event in shown:
                click.echo(f"{event} {encode_message(message).decode().rstrip()}", err=True)

        return MaelstromRunCallbacks(log_stderr, log_message if shown else None)

    def _truncate_logs(self, folder: Path) -> None:
        """Create an empty log file for each node, replacing any log of an earlier run."""
        try:
            folder.mkdir(parents=True, exist_ok=True)
            for name in self.settings.options.nodes:
                (folder / f"{name}.log").write_bytes(b"")
        except OSError as error:
            raise click.UsageError(f"--logs: {error.filename} cannot be written: {error.strerror}") from None

    def _replay_command_for_result(self, result: Result) -> str:
        return self._replay_command(result.seed, {})

    def _replay_command(self, seed: int, changed: Mapping[str, str]) -> str:
        """Return the `shoal maelstrom test` command line that replays one seed.

        It is based on the command line that the user typed. ``changed`` maps option names to new values for
        them.
        """
        kept: list[str] = []
        rest = iter(self.words)
        for word in rest:
            if word == "--":
                break
            if word in (*OMITTED_FROM_REPLAY, *changed):
                next(rest)
            elif word not in ("--shrink", "--keep-going") and word.partition("=")[0] not in (
                *OMITTED_FROM_REPLAY,
                *changed,
            ):
                kept.append(word)
        kept += [word for pair in changed.items() for word in pair]
        kept += ["--", *rest] if "--" in self.words else []
        # Not suggested(): the kept arguments already have --name, if the user gave it.
        return f"{shoal_executable()} maelstrom test --seed {seed} {known_secrets.shell_command(kept)}"
