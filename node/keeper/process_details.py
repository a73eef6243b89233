"""Reads from /proc what the processes of a container have open (proc(5)).

No file of the container is touched, because a fault may be holding up its data folders.
"""

import contextlib
import os
import re
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .programs import container_pids
from .socket_table import read_sockets

PROCESSES_MAX = 64
"""A server can have a process for each client. The processes beyond this number are not described."""
FILES_MAX = 256
"""How many written files of one process are listed."""
TEXT_BYTES_MAX = 1 << 16
"""How much of a command line, or of an environment, is read."""
_NO_FILES = ("/dev/pts/", "/dev/null", "/dev/tty", "/proc/", "/sys/")


def read_container_processes(main_pid: int) -> dict[str, Any]:
    """Return the fields of ContainerProcesses (node/model/processes.py) for a container's main PID."""
    try:
        root = os.readlink(f"/proc/{main_pid}/root").rstrip("/")
        mounts = Path(f"/proc/{main_pid}/mountinfo").read_text(errors="replace").splitlines()
    except OSError:  # the container has just exited
        return {}
    ports = {row.inode: row.port for row in read_sockets("tcp", str(main_pid)) if row.is_serving}
    processes = []
    for pid in container_pids(main_pid)[:PROCESSES_MAX]:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):  # it has exited
            processes.append(_read_process(Path(f"/proc/{pid}"), root, ports))
    return {"processes": processes, "mount_points": [_unescape(line.split()[4]) for line in mounts]}


def _read_process(process: Path, root: str, ports_by_inode: Mapping[int, int]) -> dict[str, Any]:
    ports, files = set(), set()
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # it has just been closed
            target = _read_link(descriptor, root)
            if target.startswith("socket:["):
                ports.add(ports_by_inode.get(int(target.removeprefix("socket:[").removesuffix("]")), 0))
            elif _is_file(target) and descriptor.lstat().st_mode & stat.S_IWUSR:
                files.add(target)
    executable = os.path.basename(_read_link(process / "exe", root))
    return {
        "names": [executable, (process / "comm").read_text(errors="replace").strip()],
        "command": _read_words(process / "cmdline"),
        "environment": [entry for entry in _read_words(process / "environ") if "=" in entry],
        "folder": _read_link(process / "cwd", root) or "/",
        "ports": sorted(ports - {0}),
        "written_files": sorted(files)[:FILES_MAX],
    }


def _is_file(target: str) -> bool:
    return target.startswith("/") and not target.startswith(_NO_FILES) and not target.endswith(" (deleted)")


def _read_link(link: Path, root: str) -> str:
    return os.readlink(bytes(link)).decode(errors="replace").removeprefix(root)


def _read_words(file: Path) -> list[str]:
    with file.open("rb") as opened:
        return [word.decode(errors="replace") for word in opened.read(TEXT_BYTES_MAX).split(b"\0") if word]


def _unescape(path: str) -> str:
    r"""Undo the escapes of mountinfo, such as \040 for a space."""
    return re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), path)
