"""Implements `shoal maelstrom test`: runs the test, minimizes a failing run, and writes the reports."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import click
import msgspec

from shoal.advice.suggestions import shoal_executable
from shoal.cli.output import print_error, print_json
from shoal.cli.seeds import SeedSearchRequest
from shoal.cli.terminal import StatusLine
from shoal.maelstrom.diagram import RunSequenceDiagram
from shoal.maelstrom.junit import results_as_junit
from shoal.maelstrom.messages import Message, encode_message
from shoal.maelstrom.play import check_failure_reproduces, must_run_in_real_time, play
from shoal.maelstrom.programs.choose import ProgramInvocation
from shoal.maelstrom.result import Result, report_lines
from shoal.maelstrom.run import MaelstromRunCallbacks
from shoal.maelstrom.settings import Settings
from shoal.maelstrom.shrink import shrink
from shoal.maelstrom.transcript import RecordedRun
from shoal.pools.process_pool import play_seeds
from shoal.report.seeds import VerdictTally
from shoal.search.seeds import SeedSearch

OMITTED_FROM_REPLAY = ("--seed", "--seeds", "--test-count", "--report", "--keep", "--junit", "--budget")
"""Options that are removed, with their values, from the printed command for reproducing one run."""
LOG_OPTIONS = ("logs", "log_stderr", "log_net_send", "log_net_recv")
LOG_BYTES_MAX = 64 << 20
"""The size limit of each node's log file. Later output is discarded."""
SHRINKING_SEEDS = 3
"""How many seeds to try for each shrunk run, because changing the faults changes what a seed produces."""


@dataclass(frozen=True, slots=True)
class MaelstromTestRunner:
    """Carries out one `shoal maelstrom test` command. ``words`` are its raw command-line arguments."""

    settings: Settings
    choice: ProgramInvocation
    options: Mapping[str, Any]
    words: Sequence[str]
    as_json: bool
    unused: Sequence[str] = ()
    """A note for each given option that has no effect."""

    def run(self, request: SeedSearchRequest | None) -> int:
        """Run the test with one seed, or with the seeds of ``request``, and return the exit code.

        Also print the result and write the reports. Raises StartError, Failed, ClusterError.
        """
        seeds, search = request.seeds if request else [self.options["seed"]], None
        if request is None or len(seeds) == 1:
            played = self._play_and_log(seeds[0])
        else:
            played, search = self._search_seeds(request)
        result = self._add_ignored_options_to_result(
            check_failure_reproduces(self.settings, self.choice, played.result)
        )
        settings, played = self.settings, replace(played, result=result)
        again, notes = self._replay_command(result.seed, {}), []
        fields = {**result.as_json(), "again": again}
        if search is not None:
            fields["search"] = search.as_json(self._replay_command_for_result)
        if self.options["shrink"] and result.mistakes:
            other_seeds = range(result.seed, result.seed + SHRINKING_SEEDS)
            shrunk = shrink(settings, played, self._run_with_seed, other_seeds, StatusLine())
            settings, played, notes = shrunk.settings, shrunk.played, [shrunk.sentence]
            if shrunk.changed:
                notes.append(f"The whole run: {again}")
                again = self._replay_command(played.result.seed, shrunk.changed)
                fields["shrunk"] = {**played.result.as_json(), "again": again}
                if self.options["logs"] is not None:
                    self._run_with_seed(settings, played.result.seed, self._logging_callbacks(prints=False))
            click.echo("\n".join([*notes, ""]), err=self.as_json)
        is_written = self.options["report"] or self.options["keep"]
        diagram = RunSequenceDiagram(settings, played) if is_written or result.mistakes else None
        text = [
            *report_lines(
                played.result, again, [*diagram.terminal_lines()] if diagram and result.mistakes else ()
            )
        ]
        if self.as_json:
            print_json(fields)
        else:
            click.echo("\n".join(text))
        try:
            if diagram is not None and is_written:
                self._write_reports(settings, played, diagram, text, again, notes)
            if (file := self.options["junit"]) is not None:
                others = search.other_failures if search else []
                file.write_text(results_as_junit([result, *others], self._replay_command_for_result), "utf-8")
                click.echo(f"The report is in {file}.", err=True)
        except OSError as error:
            print_error(f"{error.filename or 'the report'} cannot be written: {error.strerror}")
            return 2
        return result.verdict.exit_code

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

    def _search_seeds(self, request: SeedSearchRequest) -> tuple[RecordedRun, SeedSearch[Result]]:
        """Run the test with many seeds, and return (run with the worst verdict, statistics of all runs).

        On virtual time, messages are recorded only for the first seed. The worst run is therefore played
        again if its messages are needed for a diagram, a report or a log.
        """
        recorded: list[RecordedRun] = []
        is_real = must_run_in_real_time(self.settings, self.choice)
        runs = (self._play_in_real_time if is_real else self._play_on_virtual_time)(request.seeds, recorded)
        search = request.search_for_failures(runs, self._replay_command_for_result, err=True)
        click.echo(err=True)
        worst, is_logged = search.runs.worst_run, any(self.options[name] for name in LOG_OPTIONS)
        last_seed = request.seeds[search.run_count - 1]
        if is_real and self.options["logs"] is not None and worst.seed != last_seed:
            click.echo(f"The logs in {self.options['logs']} are those of seed {last_seed}.", err=True)
        if is_real or (worst is recorded[0].result and not is_logged):
            return recorded[0], search
        if worst.mistakes or is_logged or self.options["report"] or self.options["keep"]:
            if (played := self._play_and_log(worst.seed)).result.verdict == worst.verdict:
                return played, search
            click.echo("The seed has ended differently when it was recorded, so nothing is drawn.", err=True)
        return RecordedRun(worst), search

    def _play_on_virtual_time(
        self, seeds: Sequence[int], recorded: list[RecordedRun]
    ) -> Generator[Result, None, None]:
        """Run the test with each seed on virtual time, and yield the results.

        Most buggy programs already fail with the first seed, so only that run's messages are recorded; the
        recording is appended to the list ``recorded``. The remaining seeds run in parallel on all CPUs.
        """
        recorded.append(RecordedRun.play_and_record(partial(self._run_with_seed, self.settings, seeds[0])))
        yield recorded[0].result
        yield from play_seeds(partial(play, self.settings, self.choice), seeds[1:])

    def _play_in_real_time(
        self, seeds: Sequence[int], recorded: list[RecordedRun]
    ) -> Generator[Result, None, None]:
        """Run the test with each seed in real time, and yield the results.

        The list ``recorded`` is updated to hold the run with the worst verdict so far, including its
        messages, because a real-time run cannot be replayed to get them later. Seeds run one at a time, so
        that the runs do not slow each other down.
        """
        runs = VerdictTally[Result]()
        for seed in seeds:
            played = self._play_and_log(seed)
            runs.count_run(played.result)
            if runs.worst_run is played.result:
                recorded[:] = [played]
            yield played.result

    def _write_reports(
        self,
        settings: Settings,
        played: RecordedRun,
        diagram: RunSequenceDiagram,
        text: list[str],
        again: str,
        notes: list[str],
    ) -> None:
        from shoal.maelstrom.folder import write_run_folder
        from shoal.report.folder import PAGE
        from shoal.web.maelstrom_page import maelstrom_report_html

        page = maelstrom_report_html(played.result, diagram, again, notes[:1])
        if (folder := self.options["keep"]) is not None:
            write_run_folder(folder, settings, played, [*notes, *text], again)
            (folder / PAGE).write_text(page, "utf-8")
            click.echo(f"The logs, the history, the verdict and the report are in {folder}.", err=True)
        if (file := self.options["report"]) is not None:
            file.write_text(page, "utf-8")
            click.echo(f"The report is in {file}.", err=True)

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
                    file.write(text)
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
        return f"{shoal_executable()} maelstrom test --seed {seed} {shlex.join(kept)}"
