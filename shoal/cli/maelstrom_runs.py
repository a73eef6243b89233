"""Implements `shoal maelstrom test`: runs the test, minimizes a failing run, and builds the report."""

from collections import Counter
from collections.abc import Generator, Mapping, Sequence
from concurrent.futures import Executor
from contextlib import closing
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any

import click
import msgspec

from shoal.cli.results import Report, ResultWriter
from shoal.cli.search_options import create_driver
from shoal.cli.terminal import StatusLine
from shoal.course.maelstrom.diagram import RunSequenceDiagram
from shoal.course.maelstrom.junit import results_as_junit
from shoal.course.maelstrom.messages import Message, encode_message
from shoal.course.maelstrom.play import check_failure_reproduces, play
from shoal.course.maelstrom.programs.choose import ProgramInvocation
from shoal.course.maelstrom.result import Result, report_lines
from shoal.course.maelstrom.run import QUIET, MaelstromRunCallbacks
from shoal.course.maelstrom.seed_player import MaelstromPlayedRun, MaelstromPlayer
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.shrink import ShrinkResult
from shoal.engines.search.driver import PlayedRun, SearchRequest
from shoal.engines.search.pools.process_pool import play_seeds, play_seeds_on_dask
from shoal.system.advice.suggestions import shoal_executable
from shoal.system.masking.known import known_secrets
lazy from shoal.course.maelstrom.dask_job import DaskJob
lazy from shoal.course.maelstrom.folder import write_run_folder
lazy from shoal.course.maelstrom.page import maelstrom_report_html

OMITTED_FROM_REPLAY = (
    "--seed",
    "--seeds",
    "--test-count",
    "--report",
    "--keep",
    "--junit",
    "--budget",
    "--on",
)
"""Options that are removed, with their values, from the printed command for reproducing one run."""
FLAGS_OMITTED_FROM_REPLAY = ("--shrink", "--keep-going", "--insecure")
LOG_OPTIONS = ("logs", "log_stderr", "log_net_send", "log_net_recv")
LOG_BYTES_MAX = 64 << 20
"""The size limit of each node's log file. Later output is discarded."""


class MaelstromTest(MaelstromPlayer):
    """Carries out one `shoal maelstrom test` command (a ReportingCommand).

    ``words`` are its arguments. ``unused`` has a note for each given option that has no effect.
    """

    shrinking_seeds = 3

    def __init__(  # noqa: PLR0913 - the parts of one command line
        self,
        settings: Settings,
        program: ProgramInvocation,
        options: Mapping[str, Any],
        words: Sequence[str],
        request: SearchRequest,
        writer: ResultWriter,
        unused: Sequence[str],
    ) -> None:
        super().__init__(settings, program, self._run_with_seed, self._command_line, StatusLine())
        self.options, self.words, self.writer, self.unused = options, words, writer, unused
        if len(request.seeds) == 1 and not request.scheduler:
            request = replace(request, limits=None)
        self._driver = create_driver(self, request, err=True)
        self._logged_seed = 0

    def run(self) -> None:
        """Play the seeds, and confirm and shrink a failure. Raises StartError, NodeError, ClusterError."""
        self._driver.run()
        if shrunk := self._driver.smaller:
            if shrunk.changed and self.options["logs"] is not None:
                logging = self._logging_callbacks(prints=False)
                self._run_with_seed(shrunk.settings, shrunk.played.result.seed, logging)
            whole = self._driver.run_to_report(is_interrupted=False).result
            click.echo("\n".join([*self._shrinking_notes(whole, shrunk), ""]), err=self.writer.as_json)

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of the worst run so far. All formats but JUnit show its shrunk form."""
        worst, search = self._driver.run_to_report(is_interrupted=is_interrupted), self._driver.search
        whole, shown = worst.result, self.as_shown(worst, self._driver.smaller)
        result, notes = shown.played.result, self._shrinking_notes(whole, shown)
        again = self.replay_command(result, shown.changed)
        fields, failures = {**whole.as_json(), "again": self.replay_command(whole)}, [whole]
        if search is not None:
            fields["search"] = search.as_json(self.replay_command)
            failures += search.other_failures
        if shown.changed:
            fields["shrunk"] = {**result.as_json(), "again": again}
        diagram = cache(partial(RunSequenceDiagram, shown.settings, shown.played))
        drawn = list(diagram().terminal_lines()) if whole.mistakes else []
        summary = list(report_lines(result, again, drawn))
        return Report(
            verdict=whole.verdict,
            summary=summary,
            json=lambda: fields,
            junit=lambda: results_as_junit(failures, self.replay_command),
            html=lambda: maelstrom_report_html(result, diagram(), again, notes[:1]),
            keep=lambda to, _: write_run_folder(to, shown.settings, shown.played, [*notes, *summary], again),
        )

    def _shrinking_notes(self, whole: Result, shrunk: ShrinkResult) -> list[str]:
        if shrunk.changed:
            return [shrunk.sentence, f"The whole run: {self.replay_command(whole)}"]
        return [shrunk.sentence] if shrunk.sentence else []

    def play(self, seed: int, watch: MaelstromRunCallbacks | None = None) -> MaelstromPlayedRun:
        """Play one seed. Without ``watch``, log what options such as --log-stderr ask for."""
        self._logged_seed = seed
        return super().play(seed, watch or self._logging_callbacks())

    def play_seeds(self, seeds: Sequence[int], machines: Executor | None) -> Generator[MaelstromPlayedRun]:
        """Play the seeds in real time one after the other, so that they do not slow each other down.

        On virtual time, only the first seed is played here and recorded, since most buggy programs already
        fail with it. The others run in parallel.
        """
        if self.is_real_time:
            yield from super().play_seeds(seeds, None)
            return
        yield self.play(seeds[0], QUIET)
        if machines:
            words = (self.options["program"], *self.options["arguments"])
            job = DaskJob.create(self.settings, words, self.program)
            results = play_seeds_on_dask(machines, job.play_seed, seeds[1:])
        else:
            results = play_seeds(partial(play, self.settings, self.program), seeds[1:])
        with closing(results):
            for result in results:
                yield PlayedRun(result)

    def with_details(self, worst: MaelstromPlayedRun) -> MaelstromPlayedRun:
        """On virtual time, play the worst run again if a diagram, a report or a log needs its messages."""
        click.echo(err=True)
        logs, is_logged = self.options["logs"], any(self.options[name] for name in LOG_OPTIONS)
        if self.is_real_time and logs is not None and worst.result.seed != self._logged_seed:
            click.echo(f"The logs in {logs} are those of seed {self._logged_seed}.", err=True)
        if self.is_real_time or (worst.record is not None and not is_logged):
            return worst
        if worst.result.mistakes or is_logged or self.writer.needs_recording:
            if (played := self.play(worst.result.seed)).verdict == worst.verdict:
                return played
            click.echo(
                "The seed has ended differently when it was recorded, so there is no diagram.", err=True
            )
        return PlayedRun(worst.result)

    def confirm(self, result: Result) -> Result:
        return self._with_ignored_options(check_failure_reproduces(self.settings, self.program, result))

    def _run_with_seed(self, settings: Settings, seed: int, watch: MaelstromRunCallbacks) -> Result:
        return self._with_ignored_options(play(settings, self.program, seed, watch))

    def _with_ignored_options(self, result: Result) -> Result:
        if not self.unused:
            return result
        return msgspec.structs.replace(result, figures={**result.figures, "ignored": "; ".join(self.unused)})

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

    def _command_line(self, seed: int, changed: Mapping[str, str]) -> str:
        """Return the `shoal maelstrom test` command line that replays one seed.

        It is based on the command line that the user typed. ``changed`` maps option names to new values for
        them.
        """
        kept: list[str] = []
        rest, omitted = iter(self.words), (*OMITTED_FROM_REPLAY, *changed)
        for word in rest:
            if word == "--":
                break
            if word in omitted:
                next(rest)
            elif word not in FLAGS_OMITTED_FROM_REPLAY and word.partition("=")[0] not in omitted:
                kept.append(word)
        kept += [word for pair in changed.items() for word in pair]
        kept += ["--", *rest] if "--" in self.words else []
        # Not suggested(): the kept arguments already have --name, if the user gave it.
        return f"{shoal_executable()} maelstrom test --seed {seed} {known_secrets.shell_command(kept)}"
