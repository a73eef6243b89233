"""Runs a compiler on a program's folder. In a jail it has no network, and sees none of the user's files."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.jails import APP, NodeJailManager
from shoal.course.maelstrom.programs.launcher import (
    ProgramStartSpec,
    StartError,
    StartTimedOut,
    describe_exit,
)
from shoal.course.maelstrom.settings import Limits
from shoal.engines.simulator.kernel.folders import chown_to_program_user, remove
from shoal.engines.simulator.kernel.processes import ChildProcess, UnjailedProcess, has_ended
from shoal.system.machine import timeouts

BUILD_S_MAX = 600
LIMITS = Limits(memory_bytes=2 << 30, processes=512, cpu_s=BUILD_S_MAX)
IN_SOURCE = ("/bin/sh", "-c", f'cd {APP} && exec "$@"', "sh")
ERROR_LINES = 20
ERROR_BYTES = 4000
NOT_THE_SOURCE = re.compile(
    r"(?im)^(?![\s\d]*\|)(?!\S+:\d+:)\S.*"
    r"(no space left on device|resource temporarily unavailable|out of memory|signal: killed"
    r"|insufficient memory|java\.lang\.outofmemoryerror|linker `\S+` not found)"
    r"|^error occurred during initialization of vm|^the system is out of resources"
    r"|^error: linking with `\S+` failed(?![\s\S]*undefined (reference|symbol))"
)
"""Finds a compiler's error about the machine, outside the lines that quote the source."""


class BuildError(StartError):
    """Raised when a program's source code has compile errors. ``lines`` holds the compiler's output."""

    def __init__(self, lines: str) -> None:
        super().__init__("the program cannot be built:\n  " + lines.replace("\n", "\n  "))
        self.lines = lines


class CompilerRunner:
    """Runs the compiler commands for one program, with a temporary work folder and optionally in a jail."""

    def __init__(self, program: Path, *, in_jail: bool) -> None:
        """Create the folders for building ``program``, in a jail if ``in_jail``. Raises StartError."""
        self.program = program.resolve() if in_jail else program.absolute()
        self.in_jail = in_jail
        self._jails = (
            NodeJailManager(ProgramInvocation("", "", (str(self.program),)), LIMITS) if in_jail else None
        )
        self._root = self._jails.root if self._jails else Path(tempfile.mkdtemp(prefix="shoal-build-"))
        self.work = self._root / "build" / "work"
        """A folder that the compiler can write."""
        self.work.mkdir(parents=True)
        if in_jail:
            chown_to_program_user(self.work)
        self.seen_work = "/work" if in_jail else str(self.work)
        """The same folder, as the compiler sees it."""
        self.seen_source = APP if in_jail else str(self.program.parent)
        """The program's folder, as the compiler sees it. Commands start there."""

    def add_file(self, name: str, text: str) -> str:
        """Write a file into the build's work folder, and return the path at which the compiler sees it."""
        (self.work / name).write_text(text, "utf-8")
        (self.work / name).chmod(0o644)
        return f"{self.seen_work}/{name}"

    def run(
        self,
        command: Sequence[str],
        needed: Sequence[Path],
        environment: Mapping[str, str] | None = None,
        *,
        is_own: bool = False,
    ) -> None:
        """Run a compiler command. If it runs in a jail, the paths in ``needed`` are mounted there.

        Raises BuildError for a compile error in the user's code, and StartError for any other failure. Set
        ``is_own`` when compiling Shoal's own code, so that compile errors are not blamed on the user.
        """
        environment = environment or {}
        process: ChildProcess
        with tempfile.TemporaryFile("a+b") as output, open(os.devnull, "rb") as nothing:
            files = (nothing.fileno(), output.fileno(), output.fileno())
            if self._jails is None:
                try:
                    process = UnjailedProcess(
                        command, self.program.parent, {**os.environ, **environment}, files
                    )
                except OSError as error:
                    raise StartError(f"{command[0]} does not start: {error.strerror}") from None
            else:
                start = ProgramStartSpec((*IN_SOURCE, *command), "build", self.work.parent, "")
                process = self._jails.start_jailed_process(start, environment, files, needed)
            try:
                is_done = has_ended(process, BUILD_S_MAX)
            finally:
                code = process.kill_and_reap()
            text = os.pread(output.fileno(), ERROR_BYTES, 0).decode(errors="replace")
        name = Path(command[0]).name
        if not is_done:
            raise StartTimedOut(f"{name} has not finished in time: {timeouts.REMEDY}")
        lines = "\n".join(text.replace(self.seen_work, "").strip().splitlines()[:ERROR_LINES])
        if code == 1 and not is_own and not NOT_THE_SOURCE.search(lines):
            raise BuildError(lines)
        if code:
            raise StartError(f"{name} does not work on this machine. It {describe_exit(code)}:\n{lines}")

    def copy_binary(self, name: str, target: Path) -> str:
        """Copy the binary ``name`` from the build's work folder to ``target``, and return that path."""
        shutil.copyfile(self.work / name, target)
        target.chmod(0o755)
        return str(target)

    def close(self) -> None:
        """Remove the build's temporary folders."""
        remove(self._root)


def find_command(command: str) -> str | None:
    """Return the path of a command that is on the PATH, or that pip has installed beside this Python."""
    return shutil.which(command) or shutil.which(command, path=Path(sys.executable).parent)


def command_output(
    *command: str, folder: Path = Path("/"), environment: Mapping[str, str] | None = None
) -> str:
    """Run a toolchain command, such as `go env`, and return its stdout. Raises StartError.

    The command runs outside any jail, so it must not read untrusted source code.
    """
    try:
        done = subprocess.run(  # noqa: S603 - the user's own compiler
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=BUILD_S_MAX * timeouts.timeout_scale_factor(),
            umask=0o022,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise StartTimedOut(f"{command[0]} has not finished in time: {timeouts.REMEDY}") from None
    except OSError as error:
        raise StartError(f"{command[0]} does not work: {error}") from None
    if done.returncode:
        lines = done.stderr.strip().splitlines()[:ERROR_LINES]
        raise StartError("\n  ".join((f"{command[0]} {command[1]} has failed:", *lines)))
    return done.stdout


def parse_first_version(text: str) -> tuple[int, ...]:
    """Return the first version number of a text.

    >>> parse_first_version("go1.25.5"), parse_first_version("javac 21"), parse_first_version("none")
    ((1, 25, 5), (21,), ())
    """
    found = re.search(r"\d+(\.\d+)*", text)
    return tuple(map(int, found[0].split("."))) if found else ()
