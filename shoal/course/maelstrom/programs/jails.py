"""Gives each node its own jail, so that nodes share no processes, network or writable files.

Each row below shows a path inside the jail and what the node finds there:

/        the node's folder; it survives a crash
/app     the program's folder, read-only
/usr     the machine's /usr, read-only
"""

import math
import os
import shutil
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from shoal.course.maelstrom.programs import node_js
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.launcher import ProgramStartSpec, StartError
from shoal.course.maelstrom.settings import Limits
from shoal.engines.simulator.kernel.folders import prepare_jail_root, remove
from shoal.engines.simulator.kernel.fork_server import CompileRequest, ExecRequest, get_or_start_fork_server
from shoal.engines.simulator.kernel.processes import ChildProcess, JailedProcess
from shoal.system.machine import timeouts

APP = "/app"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": "/", "LANG": "C.UTF-8"}
COPY_BYTES_MAX = 128 << 20
"""The largest program folder that is copied for a jail."""

_last_compiled: dict[object, Mapping[str, str]] = {}
"""The bytecode of the last Python program, by the interpreter and the state of its files."""


class NodeJailManager:
    """The jails of one run. The nodes' folders are created under ``root``."""

    def __init__(self, choice: ProgramInvocation, limits: Limits | None) -> None:
        """Prepare the jails for a program. Raises StartError, or Failed if Python does not work.

        If ``limits`` is None, the program is trusted: it inherits the user's environment, and runs even on a
        machine that cannot create jails.
        """
        self.server = get_or_start_fork_server(
            choice.interpreter if choice.language == "python" else sys.executable
        )
        self.are_real = "files" not in self.server.missing
        if limits is not None and not self.are_real:
            raise StartError(
                f"this machine does not allow jails ({self.server.missing['files']}): "
                "leave out --jail if you trust the program"
            )
        self.limits = limits or Limits()
        self.environment: Mapping[str, str] = os.environ if limits is None else ENVIRONMENT
        self._choice = choice
        self._trusts = limits is None
        self._program = Path(choice.command[0])
        self.root = self.server.new_folder()
        self._folder = program_folder_for_jail(self._program, self.root / ".program", trusts=self._trusts)

    def command_in_jail(self, command: Sequence[str]) -> list[str]:
        """Return the command with the program's path replaced by its path inside the jail."""
        there = f"{APP}/{self._program.name}" if self.are_real else str(self._program)
        return [there if word == str(self._program) else word for word in command]

    def prepare_jail(self, start: ProgramStartSpec, shown: Sequence[Path] | None = None) -> dict[str, object]:
        """Create a node's root directory, and return the configuration of its jail (system/linux/jail.py).

        ``shown`` lists extra paths to mount read-only in the jail. Leave it as None for a Python program that
        is started by forking an already running interpreter.
        """
        prepare_jail_root(start.directory)
        readable = {
            APP: self.server.path_seen_by_server(self._folder),
            **{str(path): str(path) for path in shown or ()},
        }
        memory_bytes = self.limits.memory_bytes
        if self._choice.is_node_js:
            memory_bytes += node_js.reserved_bytes(self._choice.interpreter)
        return {
            "root": self.server.path_seen_by_server(start.directory),
            "hostname": start.name,
            "has_locks": self._trusts,
            "mounts": [
                {"source": source, "target": target, "is_read_only": True}
                for target, source in readable.items()
            ],
            "limits": {
                "memory_bytes": memory_bytes,
                "processes": self.limits.processes,
                "cpu_s": math.ceil(self.limits.cpu_s * timeouts.timeout_scale_factor()),
                "counts_addresses": shown is None,
            },
        }

    def compiled_bytecode(self) -> Mapping[str, str]:
        """Return the bytecode of the Python program under test, cached until its source files change."""
        files = {self._program, *filter(os.path.isfile, self._program.parent.glob("*.py"))}
        key = (
            self._choice.interpreter,
            self._program,
            frozenset((file, file.stat().st_ctime_ns) for file in files),
        )
        if key not in _last_compiled:
            start = ProgramStartSpec((str(self._program),), "compiler", self.root / ".compiler", "")
            start.directory.mkdir()
            request = CompileRequest(
                program=self.command_in_jail(start.command)[0], jail=self.prepare_jail(start)
            )
            _last_compiled.clear()
            _last_compiled[key] = self.server.compile_to_bytecode(request, self.limits.timeout_s)
        return _last_compiled[key]

    def start_jailed_process(
        self,
        start: ProgramStartSpec,
        environment: Mapping[str, str],
        files: Sequence[int],
        needed: Sequence[Path],
    ) -> ChildProcess:
        """Start a process in its node's jail, with the file descriptors ``files``.

        ``needed`` lists extra paths to mount read-only.
        """
        shown = [*needed, *self._choice.needed, *sorted(Path("/etc").glob("java*"))]
        if self._choice.is_node_js:
            shown += node_js.paths_to_mount(self._choice.interpreter)
        execution = ExecRequest(
            command=self.command_in_jail(start.command),
            environment={**self.environment, **environment},
            directory="/",
            numbers=(0, 1, 2, *files[3:]),
            jail=self.prepare_jail(start, shown),
        )
        return JailedProcess(self.server, execution, files)

    def close(self) -> None:
        """Remove the files of all nodes."""
        remove(self.root)


def program_folder_for_jail(program: Path, copy: Path, *, trusts: bool = True) -> Path:
    """Return the folder to mount into a jail so that ``program`` can run there. Raises StartError.

    Normally this is the program's own folder. If the program is untrusted or readable only by root, the
    folder's regular, non-hidden files are copied to ``copy``, and that path is returned. Copying keeps
    secrets in .git and server sockets away from an untrusted program. It also makes the files readable for
    the jail's user, who is never root.
    """
    folder = program.parent
    if trusts and (os.geteuid() or (folder.stat().st_mode & 5 == 5 and program.stat().st_mode & 4)):
        return folder
    advice = f"a jail would show all of {folder}: move {program.name} into a folder of its own"
    if not trusts and Path.home().resolve().is_relative_to(folder.resolve()):
        raise StartError(advice)
    size = 0
    for above, folders, names in os.walk(folder):
        folders[:] = [name for name in folders if not name.startswith(".")]
        target = copy / Path(above).relative_to(folder)
        target.mkdir()
        target.chmod(0o755)
        for file in [Path(above, name) for name in names if not name.startswith(".")]:
            if file.is_file() and file.resolve().is_relative_to(folder.resolve()):  # symlinks may escape
                if (size := size + file.stat().st_size) > COPY_BYTES_MAX:
                    raise StartError(f"with more than {COPY_BYTES_MAX >> 20} MiB, {advice}")
                shutil.copyfile(file, target / file.name)
                (target / file.name).chmod(0o755)
    return copy
