"""Runs a submitted program where it cannot reach the tests: their processes, files, reports and docker.

It keeps the tests' user and network, and shares /tmp with them. What it writes in their folder stays private.
"""

import ctypes
import json
import os
import signal
import sys
from pathlib import Path

from .reporter import PIPE_VARIABLE

MS_BIND = 0x1000
FORWARDED = (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGUSR1, signal.SIGUSR2)
_libc = ctypes.CDLL(None, use_errno=True)


def python_command(module: str, *arguments: str) -> list[str]:
    """Return the command that calls `main` in a module of this package, and imports no submitted file."""
    site = str(Path(__file__).parents[1])
    code = f"import sys; sys.path.append({site!r}); from shoal_reporters.{module} import main; main()"
    return [sys.executable, "-I", "-B", "-c", code, *arguments]


def main() -> None:
    """Run a command in confinement. The arguments are the path of the plan, and the command."""
    plan, *command = sys.argv[1:]
    os.closerange(3, 1024)
    confine(plan)
    os.execv(command[0], command)  # noqa: S606 - no shell


def confine(plan: str) -> None:
    """Go on in a confined child, with which this process ends. Raises OSError.

    ``plan`` is a JSON file. It names the folder that becomes "private", those that are "hidden", and the
    files that are "covered" by others.
    """
    folders, place = json.loads(Path(plan).read_text()), os.getcwd()
    _unshare(os.CLONE_NEWPID)
    for folder in folders["hidden"]:
        _mount("tmpfs", folder, "")
    changes = folders["hidden"][0]
    for name in ("upper", "work"):
        os.mkdir(f"{changes}/{name}")
    layers = f"lowerdir={folders['private']},upperdir={changes}/upper,workdir={changes}/work"
    _mount("overlay", folders["private"], f"{layers},userxattr")
    for target, source in folders["covered"].items():
        if os.path.exists(target):
            _mount(source, target, "", MS_BIND)
    os.chdir(place)
    os.environ.pop(PIPE_VARIABLE, None)
    alive, keeps_alive = os.pipe()
    if os.fork() == 0:  # process 1 of the namespace, with which all others in it end
        os.close(keeps_alive)
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        os.read(alive, 1)
        os._exit(0)
    if child := os.fork():
        for number in FORWARDED:
            signal.signal(number, lambda number, _: os.kill(child, number))
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        os._exit(code if code >= 0 else 128 - code)
    os.close(alive)
    os.close(keeps_alive)
    os.setsid()  # a signal to the process group would reach the tests
    _unshare(0)  # in a further user namespace, the mounts are locked (mount_namespaces(7))


def _unshare(kinds: int) -> None:
    """Enter a new user and mount namespace, and those of ``kinds``, with the same ids."""
    user, group = os.geteuid(), os.getegid()
    os.unshare(os.CLONE_NEWUSER | os.CLONE_NEWNS | kinds)
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
    Path("/proc/self/gid_map").write_text(f"{group} {group} 1")


def _mount(source: str, target: str, options: str, flags: int = 0) -> None:
    """Mount a new file system of the kind ``source``, or with MS_BIND the file of that path."""
    texts = map(os.fsencode, (source, target, source))
    _check(_libc.mount(*texts, ctypes.c_ulong(flags), os.fsencode(options)), target)


def _check(result: int, name: str) -> None:
    if result < 0:
        raise OSError(number := ctypes.get_errno(), os.strerror(number), name)
