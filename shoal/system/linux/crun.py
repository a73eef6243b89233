"""Creates namespaces through crun, on machines where this process may not create them itself.

AppArmor on Ubuntu 24.04 gives a program no capabilities in a new user namespace, unless its profile grants
them. The profile of /usr/bin/crun does, and crun's children inherit that profile.

So crun starts a container with this machine's files mounted at /machine. A small script in the container
makes /machine the root directory, and executes the wanted command.
"""

import errno
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from . import namespaces, syscalls
from .namespaces import IdMaps

PERMITTED = "/usr/bin/crun"
"""The path in the AppArmor profile. Another crun may come first on PATH."""
_MACHINE = "/machine"
_INSIDE = """\
import sys
sys.path.append(sys.argv[1])
from shoal.system.linux.crun import _pivot_root_and_exec
_pivot_root_and_exec(*sys.argv[2:])
"""
_SEND_NAMESPACE = (
    "import os, socket; socket.send_fds(socket.socket(fileno=0), [b'.'], [os.open('/proc/self/ns/user', 0)])"
)
_CAPABILITIES = (
    "AUDIT_CONTROL", "AUDIT_READ", "AUDIT_WRITE", "BLOCK_SUSPEND", "BPF", "CHECKPOINT_RESTORE", "CHOWN",
    "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "IPC_LOCK", "IPC_OWNER", "KILL", "LEASE",
    "LINUX_IMMUTABLE", "MAC_ADMIN", "MAC_OVERRIDE", "MKNOD", "NET_ADMIN", "NET_BIND_SERVICE",
    "NET_BROADCAST", "NET_RAW", "PERFMON", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYSLOG",
    "SYS_ADMIN", "SYS_BOOT", "SYS_CHROOT", "SYS_MODULE", "SYS_NICE", "SYS_PACCT", "SYS_PTRACE",
    "SYS_RAWIO", "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "WAKE_ALARM",
)  # fmt: skip
"""All capabilities. They apply only to resources that the new namespaces own."""


def command_as_root(
    bundle: Path,
    command: Sequence[str],
    maps: IdMaps,
    environment: Mapping[str, str],
    *,
    detach: bool = False,
) -> list[str]:
    """Return a crun command line that runs ``command`` as root and PID 1 of new namespaces.

    The command sees this machine's file system. This function writes an OCI bundle to the directory
    ``bundle``, which the caller must remove. With ``detach``, crun exits once the command has started. Raises
    OSError if crun is missing.
    """
    _write_bundle(bundle, _wrap_command_to_use_real_rootfs(command, user=0, group=0), maps, environment)
    return _crun_command(bundle, ["--detach"] if detach else [])


def command_as_user(
    bundle: Path, command: Sequence[str], environment: Mapping[str, str], last_fd: int
) -> list[str]:
    """Return a crun command line that runs ``command`` as the current user, allowed to create namespaces.

    The command inherits the file descriptors up to ``last_fd``. This function writes an OCI bundle to the
    directory ``bundle``, which the caller must remove. Raises OSError if crun is missing.
    """
    user, group = os.geteuid(), os.getegid()
    maps = namespaces.own_id_maps((0, 0)) if user else namespaces.identity_id_maps()
    _write_bundle(
        bundle, _wrap_command_to_use_real_rootfs(command, user=user, group=group), maps, environment
    )
    return _crun_command(bundle, [f"--preserve-fds={max(0, last_fd - 2)}"])


def open_user_namespace(maps: IdMaps, timeout_s: float) -> int:
    """Create a user namespace through crun, and return a file descriptor for setns(2). Raises OSError."""
    sender = [sys.executable, "-SI", "-c", _SEND_NAMESPACE]
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with ours, theirs, tempfile.TemporaryDirectory(prefix="shoal-crun-") as folder:
        command = command_as_root(Path(folder, "bundle"), sender, maps, {})
        try:
            done = subprocess.run(  # noqa: S603 - a fixed command
                command, stdin=theirs.fileno(), capture_output=True, timeout=timeout_s, check=False
            )
        except subprocess.TimeoutExpired:
            raise OSError(errno.ETIMEDOUT, f"crun did not end within {timeout_s:g} s") from None
        if done.returncode:
            raise OSError(errno.EPERM, error_message(done.stderr))
        ours.setblocking(False)  # the child has exited, so the descriptor is already queued
        return socket.recv_fds(ours, 1, 1)[1][0]


def enter_user_and_network_namespaces(maps: IdMaps, timeout_s: float) -> None:
    """Become root of new user and network namespaces, through crun if needed. Raises OSError with advice."""

    def unshare_directly() -> None:
        namespaces.enter_new_user_namespace(maps)
        namespaces.unshare(syscalls.CLONE_NEWNET)

    if refusal := namespaces.try_in_forked_child(unshare_directly):
        try:
            made = open_user_namespace(maps, timeout_s)
        except OSError as error:
            raise OSError(
                namespaces.why_user_namespaces_are_forbidden(os.strerror(refusal), str(error.strerror))
            ) from None
        namespaces.join_user_namespace(made)
        os.close(made)
        namespaces.unshare(syscalls.CLONE_NEWNET)
    else:
        unshare_directly()
    namespaces.become_root()


def error_message(printed: bytes) -> str:
    """Return the last line of the output of a failed crun command, for use as an error message."""
    return printed.decode(errors="replace").strip().rpartition("\n")[2] or "it ended without a message"


def _crun_command(bundle: Path, options: Sequence[str]) -> list[str]:
    crun = shutil.which(PERMITTED) or shutil.which("crun")
    if crun is None:
        raise OSError(errno.ENOENT, "the command crun is missing")
    flags = ["--cgroup-manager=disabled", "--root", str(bundle / "state")]
    return [
        crun,
        *flags,
        "run",
        *options,
        "--no-new-keyring",
        "--bundle",
        str(bundle),
        f"shoal-{os.getpid()}",
    ]


def _wrap_command_to_use_real_rootfs(command: Sequence[str], *, user: int, group: int) -> list[str]:
    """Return a command line that leaves crun's root directory for the machine's, then runs ``command``."""
    root = str(Path(__file__).parents[3])  # the folder that holds the package shoal
    return [sys.executable, "-S", "-E", "-P", "-c", _INSIDE, root, str(user), str(group), *command]


def _pivot_root_and_exec(user: str, group: str, *command: str) -> None:
    """Inside crun's container, pivot back to the machine's root directory and exec the command."""
    given = Path("/proc/self/environ").read_bytes()  # Python has added to os.environ
    environment = dict(entry.split(b"=", 1) for entry in given.split(b"\0") if b"=" in entry)
    os.chdir(_MACHINE)
    syscalls.pivot_root_here()
    syscalls.unmount(".")
    os.chdir("/")
    if int(user):
        namespaces.enter_new_user_namespace(namespaces.own_id_maps((int(user), int(group))))
    os.execvpe(command[0], command, environment)  # noqa: S606 - the caller's own command


def _write_bundle(bundle: Path, command: Sequence[str], maps: IdMaps, environment: Mapping[str, str]) -> None:
    """Write the OCI bundle (opencontainers/runtime-spec) with which crun runs ``command``.

    The container mounts this machine's root at /machine. Its /usr, /etc and so on are symlinks into there.
    """
    shutil.rmtree(bundle, ignore_errors=True)
    root = bundle / "root"
    own = ("proc", "dev", _MACHINE.removeprefix("/"))
    for name in own:
        (root / name).mkdir(parents=True)
    bundle.chmod(0o700)  # it holds the environment
    for path in Path("/").iterdir():
        if path.name not in own:
            (root / path.name).symlink_to(f"{_MACHINE}/{path.name}".removeprefix("/"))
    capabilities = [f"CAP_{name}" for name in _CAPABILITIES]
    mappings = {
        f"{kind}Mappings": [
            {"containerID": inside, "hostID": outside, "size": count} for inside, outside, count in lines
        ]
        for kind, lines in maps.items()
    }
    config = {
        "ociVersion": "1.0.2",
        "root": {"path": str(root)},
        "process": {
            "user": {"uid": 0, "gid": 0},
            "args": list(command),
            "env": [f"{name}={value}" for name, value in environment.items()],
            "cwd": "/",
            "capabilities": dict.fromkeys(("bounding", "effective", "permitted"), capabilities),
        },
        "mounts": [
            {"destination": "/proc", "type": "proc", "source": "proc"},
            {"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
            {"destination": _MACHINE, "type": "bind", "source": "/", "options": ["rbind"]},
        ],
        "linux": {
            "namespaces": [{"type": kind} for kind in ("user", "pid", "mount", "network", "ipc", "uts")],
            **mappings,
        },
    }
    (bundle / "config.json").write_text(json.dumps(config))
