"""Runs in the guest: runs the teacher's test command in the submission's folder, and collects its results."""

from __future__ import annotations

import asyncio
import json
import math
import os
import shlex
import shutil
import signal
from contextlib import suppress
from dataclasses import replace
from pathlib import Path, PurePosixPath

import msgspec

from shoal.course.checks.dead_containers import Death, describe_deaths, find_deaths
from shoal.course.guest.inside import LabGuest, give_to_student
from shoal.course.guest.messages import LAB_FOLDER, TESTS_PYTHON
from shoal.course.image.folder_files import files_that_take_over
from shoal.course.image.messages import RunTests, TestsEnded
from shoal.course.image.reporters.reporter import PIPE_VARIABLE, SUBMITTED_VARIABLE
from shoal.course.image.results import CASES_MAX, TestCase, TestRecord
from shoal.course.image.student_commands import CommandEnded, environment_for, run_as_student
from shoal.course.lab import WHOLE_COMMAND
from shoal.course.shell import describe_missing_tools
from shoal.decoding import prepared
from shoal.report.junit_cases import parse_junit
from shoal.scenario.results.gaps import doubts_from

PIPE, SUBMITTED = Path("/run/test-reports"), Path("/run/submitted-files.json")
PYTEST_SETTINGS = ("pytest.toml", "pytest.ini", ".pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg")
"""The files in which pytest looks for its settings, in its order."""
MISSING_TOOLS, SHELL_START = Path("/run/missing-tools"), Path("/run/shell-start.sh")
SHELL_START_TEXT = f"""command_not_found_handle() {{
    echo "$1" >>{MISSING_TOOLS}
    echo "$1: command not found" >&2
    return 127
}}
"""
JUNIT_BYTES_MAX = 16 << 20
"""The files are parsed in the guest's memory. Larger ones leave their tests undecided."""
OUTPUT_LINES = 12
EXIT_LAG_S = 0.5
"""A dying server's connections break, and so fail a test, some time before its host records the exit."""


class _Report(msgspec.Struct):
    event: str
    test: str
    message: str


class TestCommand:
    """One run of the teacher's command."""

    def __init__(self, guest: LabGuest, request: RunTests) -> None:
        self._guest, self._request, self._tests = guest, request, request.tests
        self._record = TestRecord()
        self._files_run: dict[str, None] = {}
        self._unread, self._has_lost_report = b"", False
        self._has_progressed = asyncio.Event()
        self._running_pids: dict[str, int] = {}
        """The process of each running test that can be interrupted."""

    async def run(self) -> TestsEnded:
        """Run the command, and return how each test has ended."""
        guest, loop = self._guest, asyncio.get_running_loop()
        self._add_lab_files()
        os.mkfifo(PIPE)
        pipe = os.open(PIPE, os.O_RDWR | os.O_NONBLOCK)  # as a writer too, it never sees an end
        os.fchmod(pipe, 0o622)  # the tests run as the student's user
        loop.add_reader(pipe, self._read_reports, pipe)
        command = "/bin/bash", "-c", self._tests.command
        ended = await run_as_student(command, guest.folder, self._environment(), self._end_slow_tests())
        loop.remove_reader(pipe)
        self._read_reports(pipe)
        problem = self._read_junit_files() if self._tests.junit else ""
        if ended.code != 0:
            await asyncio.sleep(EXIT_LAG_S)
        deaths = find_deaths(await guest.testbed.read_container_output(others=True))
        errors = [death for death in deaths if death.exit.is_error]
        if errors:
            self._record.fail_all_if_none_has_begun("the tests could not begin")
        cases = [*self._record.cases.values(), self._case_of_command(ended)]
        for case in cases:
            if case.outcome == "failed":
                case.message = "\n".join([case.message, *describe_deaths(_deaths_around(case, deaths))])
        crashes = guest.testbed.collect_new_node_crashes() + doubts_from(guest.testbed.gaps())
        gaps = await guest.met_gaps(with_kernel=bool(errors))
        lost = ["a report about a test is damaged"] if self._has_lost_report else []
        return TestsEnded(
            ended.output,
            tuple(cases),
            "\n".join([problem or self._describe_end(ended), *describe_deaths(errors)]),
            tuple(self._files_run),
            replace(gaps, sentences=(*_missing_tools(), *gaps.sentences)),
            (*(finding.sentence for finding in crashes.findings), *crashes.undecided, *lost),
        )

    def _add_lab_files(self) -> None:
        """Copy the lab's files over the submission, and remove what could pass for them or their results."""
        folder, submitted = self._guest.folder, dict(self._guest.setup.files)
        for name in files_that_take_over(submitted, self._request.files):
            (folder / name).unlink()
        for name in self._request.files:
            for path in (folder / name, *(folder / above for above in PurePosixPath(name).parents)):
                if path.is_file():  # a folder of the lab may have the name of a submitted file
                    path.unlink()
            shutil.rmtree(folder / name, ignore_errors=True)
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(LAB_FOLDER / name, folder / name)
            submitted.pop(name, None)
        for path in self._junit_files():
            path.unlink()
        give_to_student(folder)
        SHELL_START.write_text(SHELL_START_TEXT)
        MISSING_TOOLS.touch()
        MISSING_TOOLS.chmod(0o622)
        SUBMITTED.write_text(json.dumps([str(folder / name) for name in submitted]))

    def _pytest_settings(self) -> Path:
        """Return the teacher's settings of pytest, or an empty file. The student's could deselect tests."""
        own = [path for path in map(PurePosixPath, self._request.files) if path.name in PYTEST_SETTINGS]
        if own:
            return self._guest.folder / min(
                own, key=lambda path: (len(path.parts), PYTEST_SETTINGS.index(path.name))
            )
        (empty := self._guest.folder / ".shoal-pytest.ini").write_text("")
        return empty

    def _environment(self) -> dict[str, str]:
        environment = environment_for(self._guest.testbed.node_names()[0])
        return environment | {
            "PATH": f"{TESTS_PYTHON}/bin:{environment['PATH']}",
            "LD_LIBRARY_PATH": os.environ["LD_LIBRARY_PATH"],
            "PYTHONUNBUFFERED": "1",
            "PYTEST_PLUGINS": "shoal_reporters.for_pytest",
            "PYTEST_ADDOPTS": f"-c {shlex.quote(str(self._pytest_settings()))}",
            "BASH_ENV": str(SHELL_START),
            PIPE_VARIABLE: str(PIPE),
            SUBMITTED_VARIABLE: str(SUBMITTED),
        }

    def _read_reports(self, pipe: int) -> None:
        with suppress(BlockingIOError):
            self._unread += os.read(pipe, 1 << 20)
        *lines, self._unread = self._unread.split(b"\n")
        for line in lines:
            try:
                report = msgspec.json.decode(line, type=prepared(_Report))
            except msgspec.DecodeError:
                self._has_lost_report = True
                continue
            if report.event == "ran":
                self._files_run[os.path.relpath(report.message, self._guest.folder)] = None
                continue
            if report.event == "start" and report.message:
                self._running_pids[report.test] = int(report.message)
            elif report.event == "end":
                self._running_pids.pop(report.test, None)
            self._record.record(report.event, report.test, report.message, self._guest.testbed.now())
            self._has_progressed.set()

    async def _end_slow_tests(self) -> None:
        """Interrupt each test that reaches the timeout, and return when the command makes no progress."""
        limit_s = float(self._tests.timeout)
        while True:
            # A command that reports nothing on its way gets the time of all its tests.
            wait_s = limit_s if self._record.cases else limit_s * self._request.count
            try:
                await asyncio.wait_for(self._has_progressed.wait(), wait_s)
            except TimeoutError:
                self._record.fail_current_tests(f"it has not ended within {limit_s:g} s")
                if not self._running_pids:
                    return
                while self._running_pids:
                    with suppress(ProcessLookupError):
                        os.kill(self._running_pids.popitem()[1], signal.SIGUSR1)
            self._has_progressed.clear()

    def _junit_files(self) -> list[Path]:
        paths = self._guest.folder.glob(self._tests.junit) if self._tests.junit else ()
        return sorted(path for path in paths if path.is_file())

    def _read_junit_files(self) -> str:
        """Replace the reported tests by those of the JUnit files. Return why they cannot be read, or ""."""
        files, self._record = self._junit_files(), TestRecord()
        if sum(file.stat().st_size for file in files) > JUNIT_BYTES_MAX:
            return f"Its JUnit files have more than {JUNIT_BYTES_MAX >> 20} MiB."
        for file in files:
            try:
                if (cases := parse_junit(file.read_bytes())) is None:
                    raise ValueError("it is not JUnit XML")
            except ValueError as error:
                self._record = TestRecord()
                return f"{file.name} cannot be read, because {error}."
            for case in cases[:CASES_MAX]:
                events = {"passed": (), "failed": ("fail",), "skipped": ("skip",)}[case.outcome]
                for event in ("start", *events, "end"):
                    self._record.record(event, ".".join(case.path), case.message[:1000], 0.0)
        for recorded in self._record.cases.values():
            recorded.ended = None  # JUnit has no times
        return ""

    def _case_of_command(self, ended: CommandEnded) -> TestCase:
        return TestCase(WHOLE_COMMAND, "passed" if ended.code == 0 else "failed", self._describe_end(ended))

    def _describe_end(self, ended: CommandEnded) -> str:
        how = "was stopped at its timeout" if ended.code is None else f"has exited with code {ended.code}"
        lines = ended.last_lines(OUTPUT_LINES)
        return (
            f"The command {how}.\nIts last lines:\n{lines}"
            if lines
            else f"The command {how}, without output."
        )


def _missing_tools() -> list[str]:
    return describe_missing_tools(MISSING_TOOLS.read_text(errors="replace").splitlines(), "the test command")


def _deaths_around(case: TestCase, deaths: list[Death]) -> list[Death]:
    """Return the deaths during a test, or else the errors before it. Errors hide ordinary exits."""
    ended = math.inf if case.ended is None else case.ended
    during = [death for death in deaths if case.began <= death.exit.at <= ended]
    errors = [death for death in deaths if death.exit.is_error and death.exit.at <= ended + EXIT_LAG_S]
    return [death for death in errors if death.exit.at >= case.began] or during or errors
