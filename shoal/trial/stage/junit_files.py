"""Finds the JUnit files that a run of the user's tests has written, on this machine or in a container."""

import asyncio
import glob
import itertools
import os
import re
import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePath

from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.tracker import DockerClient
from shoal.report.junit_cases import ReportedCase, parse_junit
from shoal.scenario.schema.exec_step import ExecStep
from shoal.trial.stage.runner_report import RunnerReport, summarize_cases

BYTES_MAX = 16 << 20
"""The limit for all files of one run."""
FILES_MAX = 2000
NAMES_MAX = 100_000
_OPTION = re.compile(r"--(junit-?(xml|file)|log-junit|test-reporter-destination|outputFile(\.junit)?)")
_LIST = """IFS=; command -v stat >/dev/null || { echo it has no stat; exit 1; }
for pattern; do for file in $pattern $pattern/*.xml $pattern/*/*.xml; do
[ ! -f "$file" ] || stat -L -c '%i %s %z|%n' -- "$file" || exit; done; done"""


class JUnitFiles:
    """Reads the report of each test run. It never changes a file.

    ``path`` is a file, a folder or a glob. If it is "", the arguments of the step's command name the files.
    """

    def __init__(self, docker: DockerClient, step: ExecStep, path: str) -> None:
        self._path = path
        self._patterns = report_patterns(step.command, path)
        self._files = _LocalFiles(step.folder) if step.local else _ContainerFiles(docker, step.container)
        self._versions: dict[str, str] | None = None
        self._names: dict[tuple[str, ...], str] = {}
        self.problem = ""
        """Why the latest report could not be used, if that has not raised an error."""

    async def start(self, root: str = "/") -> None:
        """Remember the files that exist before the next run. Raises ValueError for an explicit path.

        Tests on this machine see the folder ``root`` as their `/`.
        """
        if isinstance(self._files, _LocalFiles):
            self._files.root = root
        try:
            await self._changed_files()
        except (OSError, ValueError) as error:
            self._give_up(error)

    async def read_new(self) -> RunnerReport | None:
        """Return the tests in the files that were written since the last call; None if there are none.

        Raises ValueError if an explicit path is unreadable and has never had a report. Later, a fault may
        be the cause: a runner that is killed leaves half a file, or none.
        """
        self.problem = ""
        try:
            cases = await self._read_cases()
        except (OSError, ValueError) as error:
            self._give_up(error)
            return None
        if len(self._names) > NAMES_MAX:
            self._names.clear()
        return summarize_cases(cases, self._names) if cases else None

    async def _read_cases(self) -> list[ReportedCase]:
        changed, left, reports = await self._changed_files(), BYTES_MAX, []
        if self._path and not self._versions:
            raise ValueError("there is no such file")
        for file in changed:
            content = await self._files.read(file, left + 1)
            if (left := left - len(content)) < 0:
                raise ValueError(f"it has more than {BYTES_MAX >> 20} MiB")
            if content.lstrip().startswith(b"<") or file.endswith(".xml"):  # others may be TAP or JSON
                reports.append(parse_junit(content))
        if self._path and changed and all(report is None for report in reports):
            raise ValueError("it is not JUnit XML")
        return [case for report in reports for case in report or ()]

    async def _changed_files(self) -> list[str]:
        before, self._versions = self._versions, None  # after an error, the age of each file is unknown
        now = await self._files.versions(self._patterns) if self._patterns else {}
        if len(now) > FILES_MAX:
            raise ValueError(f"it has more than {FILES_MAX} files")
        self._versions = now
        return [] if before is None else sorted(file for file in now if now[file] != before.get(file))

    def _give_up(self, error: Exception) -> None:
        self.problem = (
            f"the test report {', '.join(self._patterns)} cannot be read {self._files.place}: {error}"
        )
        if self._path and not self._names:
            raise ValueError(
                f"{self.problem}. Give --test-report the JUnit file that your tests write, "
                "as with pytest --junitxml=FILE"
            ) from None


def report_patterns(command: Sequence[str], path: str) -> list[str]:
    """Return where a test command writes its JUnit files: at ``path``, or else where its arguments say."""
    return [path] if path else list(dict.fromkeys(_declared_paths(command)))


def _declared_paths(command: Sequence[str]) -> Iterator[str]:
    """Yield the arguments that may name a report, also from a line of shell."""
    has_shell = any(PurePath(word).name in ("sh", "bash", "ash", "dash", "zsh") for word in command)
    for before, word in itertools.pairwise(["", *command]):
        option, _, value = word.rpartition("=")
        if has_shell and re.fullmatch(r"-[a-z]*c", before):
            lexer = shlex.shlex(word, posix=True, punctuation_chars=True)
            lexer.whitespace_split = True
            try:
                words = list(lexer)
            except ValueError:  # a shell accepts more, such as a lone quote in a here-document
                words = word.split()
            yield from _declared_paths(words)
        elif value and (value.endswith(".xml") or _OPTION.fullmatch(option or before)):
            yield value


class _LocalFiles:
    place = "on this machine"

    def __init__(self, folder: str) -> None:
        self._folder, self.root = os.path.abspath(folder), "/"

    async def versions(self, patterns: Sequence[str]) -> dict[str, str]:
        return await asyncio.to_thread(dict, itertools.islice(self._find(patterns), FILES_MAX + 1))

    def _find(self, patterns: Sequence[str]) -> Iterator[tuple[str, str]]:
        for written, below in itertools.product(patterns, ("", "/*.xml", "/*/*.xml")):
            folder = Path(self.root, "" if os.path.isabs(written) else self._folder.lstrip("/"))
            relative = written.lstrip("/")
            pattern = glob.escape(relative) if os.path.exists(folder / relative) else relative
            for name in glob.iglob(pattern + below, root_dir=folder, recursive=True):
                if (file := folder / name).is_file():
                    status = file.stat()
                    yield str(file), f"{status.st_ino} {status.st_size} {status.st_ctime_ns}"

    async def read(self, file: str, size: int) -> bytes:
        def read_start() -> bytes:
            with open(file, "rb") as opened:
                return opened.read(size)

        return await asyncio.to_thread(read_start)


class _ContainerFiles:
    def __init__(self, docker: DockerClient, container: str) -> None:
        self._docker, self._container, self.place = docker, container, f"in {container}"

    async def versions(self, patterns: Sequence[str]) -> dict[str, str]:
        lines = (await self._output_of("sh", "-c", _LIST, "sh", *patterns)).splitlines()
        return {file: version for version, _, file in (line.partition("|") for line in lines)}

    async def read(self, file: str, size: int) -> bytes:
        return (await self._output_of("head", "-c", str(size), "--", file)).encode(errors="replace")

    async def _output_of(self, *command: str) -> str:
        outcome = await self._docker.execute(self._container, command, is_own=True)
        if outcome.code:
            raise ValueError(last_line(outcome.text))
        return outcome.streams[0]
