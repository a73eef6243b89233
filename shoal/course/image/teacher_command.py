"""Runs in the guest: runs the teacher's test command in the submission's folder, and collects its results."""

import asyncio
import json
import math
import os
import shlex
import signal
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path, PurePosixPath

import msgspec

from shoal.course.checks.dead_containers import Death, describe_deaths, find_deaths
from shoal.course.guest.channel import as_lacking
from shoal.course.guest.inside import HOSTS, LabGuest
from shoal.course.guest.messages import TESTS_PYTHON
from shoal.course.guest.old_python import gaps_of_old_python
from shoal.course.image.engine_proxy import EngineProxy
from shoal.course.image.folder_files import PYTEST_SETTINGS, gaps_of_withheld_context, is_run_by
from shoal.course.image.messages import RunTests, TestsEnded
from shoal.course.image.reporters.reporter import PIPE_VARIABLE, SUBMITTED_VARIABLE
from shoal.course.image.slow_starts import ContainerStarts
from shoal.course.image.student_commands import CommandEnded, environment_for, run_as_student
from shoal.course.image.verdicts_of_tests import CASES_MAX, TestCase, TestRecord
from shoal.course.image.work_folder import NO_SETTINGS, WorkFolder
from shoal.course.lab import WHOLE_COMMAND
from shoal.course.shell import describe_missing_tools
from shoal.node.model.gaps import Gap
from shoal.report.junit_cases import parse_junit
from shoal.system.decoding import prepared

PIPE, SUBMITTED = Path("/run/test-reports"), Path("/run/submitted-files.json")
ENGINE = Path("/run/engine.sock")
MISSING_TOOLS, SHELL_START = Path("/run/missing-tools"), Path("/run/shell-start.sh")
SHELL_START_TEXT = f"""command_not_found_handle() {{
    echo "$1" >>{MISSING_TOOLS}
    echo "$1: command not found" >&2
    return 127
}}
"""
NO_ROUTE = Gap(
    "lacking",
    "the tests have tried an address that they cannot reach here, such as a container's own",
    "the teacher can publish the port, and use localhost",
)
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
        self._folder = WorkFolder(guest, request)
        self._unread, self._has_lost_report = b"", False
        self._has_progressed = asyncio.Event()
        self._running_pids: dict[str, int] = {}
        """The process of each running test that can be interrupted."""

    async def run(self) -> TestsEnded:
        """Run the command, and return how each test has ended."""
        guest, loop = self._guest, asyncio.get_running_loop()
        self._prepare_files()
        node = guest.testbed.node_names()[0]
        starts = ContainerStarts(guest.testbed, node, self._request.start_delays_s)
        proxy = EngineProxy(HOSTS / f"{node}.sock", self._folder, starts)
        unroutable = _unroutable_packets()
        server = await proxy.listen(ENGINE)
        os.mkfifo(PIPE)
        pipe = os.open(PIPE, os.O_RDWR | os.O_NONBLOCK)  # as a writer too, it never sees an end
        os.fchmod(pipe, 0o622)  # the tests run as the student's user
        loop.add_reader(pipe, self._read_reports, pipe)
        command = "/bin/bash", "-c", self._tests.command
        ended = await run_as_student(command, guest.folder, self._environment(), self._end_slow_tests())
        server.close()
        opened = self._folder.opened_programs()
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
        crashes = guest.testbed.collect_new_node_crashes()
        gaps = await guest.met_gaps(with_kernel=bool(errors))
        own_gaps = *as_lacking(_missing_tools()), *self._gaps_of_files(proxy, opened)
        if _unroutable_packets() > unroutable:
            own_gaps = *own_gaps, NO_ROUTE
        lost = ["a report about a test is damaged"] if self._has_lost_report else []
        return TestsEnded(
            ended.output,
            tuple(cases),
            "\n".join([problem or self._describe_end(ended), *describe_deaths(errors)]),
            opened,
            tuple(name for name in self._folder.read_tests() if not is_run_by(proxy.commands, name)),
            starts.most_at_once,
            replace(gaps, certain=(*own_gaps, *gaps.certain, *guest.testbed.gaps())),
            (*(finding.sentence for finding in crashes.findings), *crashes.undecided, *lost),
        )

    def _prepare_files(self) -> None:
        for path in self._junit_files():
            path.unlink()
        SHELL_START.write_text(SHELL_START_TEXT)
        MISSING_TOOLS.touch()
        MISSING_TOOLS.chmod(0o622)
        SUBMITTED.write_text(json.dumps([str(self._folder.path / name) for name in self._folder.submitted]))

    def _gaps_of_files(self, proxy: EngineProxy, opened: Collection[str]) -> Iterator[Gap]:
        files = self._guest.setup.files
        yield from gaps_of_withheld_context(self._folder.contexts.withheld, files, proxy.commands)
        yield from self._folder.gaps_of_changed_tests(proxy.mounts)
        if opened:
            yield from gaps_of_old_python(sys.executable, {name: files[name] for name in opened})

    def _pytest_settings(self) -> Path:
        """Return the teacher's settings of pytest, or an empty file. The student's could deselect tests."""
        own = [path for path in map(PurePosixPath, self._request.files) if path.name in PYTEST_SETTINGS]
        if own:
            return self._guest.folder / min(
                own, key=lambda path: (len(path.parts), PYTEST_SETTINGS.index(path.name))
            )
        return self._guest.folder / NO_SETTINGS

    def _environment(self) -> dict[str, str]:
        environment = environment_for(self._guest.testbed.node_names()[0])
        return environment | {
            "PATH": f"{TESTS_PYTHON}/bin:{environment['PATH']}",
            "LD_LIBRARY_PATH": os.environ["LD_LIBRARY_PATH"],
            "DOCKER_HOST": f"unix://{ENGINE}",
            "PYTHONUNBUFFERED": "1",
            "PYTHONDONTWRITEBYTECODE": "1",  # a build could copy the compiled tests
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
            if report.event == "start" and report.message.isdecimal():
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


def _unroutable_packets() -> int:
    """Return how often a program outside the containers has found no route (RFC 1213, ipOutNoRoutes)."""
    names, counts = Path("/proc/net/snmp").read_text().splitlines()[:2]
    return int(counts.split()[names.split().index("OutNoRoutes")])


def _deaths_around(case: TestCase, deaths: list[Death]) -> list[Death]:
    """Return the deaths during a test, or else the errors before it. Errors hide ordinary exits."""
    ended = math.inf if case.ended is None else case.ended
    during = [death for death in deaths if case.began <= death.exit.at <= ended]
    errors = [death for death in deaths if death.exit.is_error and death.exit.at <= ended + EXIT_LAG_S]
    return [death for death in errors if death.exit.at >= case.began] or during or errors
