"""The guest's init process, which mounts file systems and then plays scenarios or unpacks images."""

import gc
import importlib
import os
import resource
import signal
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

from shoal.engines.guest.inside.device import GuestToHostConnection
from shoal.engines.guest.messages import HOME, Deploy, Serve, Unpack
from shoal.system.linux import syscalls

MS_RDONLY, MS_REMOUNT, MS_MOVE = 1, 0x20, 0x2000
OPEN_FILES, OPEN_FILES_MAX = 65_536, 1 << 20
GARBAGE_THRESHOLDS = (50_000, 20, 20)
"""Makes garbage collection rare: imports and recordings create many objects, but few cycles."""
UNLIMITED = (
    resource.RLIMIT_MEMLOCK,
    resource.RLIMIT_NPROC,
    resource.RLIMIT_SIGPENDING,
    resource.RLIMIT_MSGQUEUE,
)
"""The resources whose hard limit is lifted, so that the guest accepts the `ulimits` of a real machine."""
MOUNTS = (
    ("proc", "/proc"),
    ("sysfs", "/sys"),
    ("cgroup2", "/sys/fs/cgroup"),
    ("devtmpfs", "/dev"),
    ("devpts", "/dev/pts"),
    ("tmpfs", "/dev/shm"),  # noqa: S108
)


def main() -> None:
    """Set up the guest as its PID 1, and serve requests from the Shoal process outside the guest.

    The guest kernel stops when PID 1 exits.
    """
    gc.set_threshold(*GARBAGE_THRESHOLDS)
    _mount_file_systems()
    os.environ.clear()
    os.environ.update(
        PATH="/shoal/bin",
        HOME=HOME,
        SHOAL_HOME="/shoal/run",
        SHOAL_NODE_INTERNET="false",
        PYTHONPATH=sys.path[-1],
        LD_LIBRARY_PATH=f"{sys.base_prefix}/lib",  # a shared /usr may have the libraries of another Python
        PYTHONDONTWRITEBYTECODE="1",
    )
    if work := os.fork():
        while (ended := os.wait())[0] != work:  # process 1 inherits all orphans
            pass
        sys.exit(f"Shoal's process in the guest has ended with code {os.waitstatus_to_exitcode(ended[1])}")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, OPEN_FILES_MAX))
    for kind in UNLIMITED:
        resource.setrlimit(kind, (resource.getrlimit(kind)[0], resource.RLIM_INFINITY))
    syscalls.sethostname("guest")
    subprocess.run(["/shoal/bin/ip", "link", "set", "lo", "up"], check=True)
    device = GuestToHostConnection()
    request = device.receive()
    if isinstance(request, Deploy):
        from shoal.engines.guest.inside.play import play  # not lazy: the mounts may hide Shoal's files

        _mount_host_folders(request.shared)
        play(device, request)
    elif isinstance(request, Serve):
        _mount_host_folders(request.shared)
        importlib.import_module(request.module).serve(device)
    else:
        from shoal.engines.guest.inside.layers import send_image_layers_to_host

        assert isinstance(request, Unpack), "the other requests follow Deploy"
        send_image_layers_to_host(device, request)


def _mount_file_systems() -> None:
    # pivot_root, which containers need, refuses the kernel's first mount. So put a copy on top of it.
    syscalls.mount("/", "/dev", flags=syscalls.MS_BIND)
    os.chdir("/dev")
    syscalls.mount(".", "/", flags=MS_MOVE)
    os.chroot(".")
    os.chdir("/")
    for kind, folder in MOUNTS:
        os.makedirs(folder, exist_ok=True)
        syscalls.mount(kind, folder, kind)
    for folder in ("/tmp", "/run", "/var/tmp", HOME):  # noqa: S108
        os.makedirs(folder, exist_ok=True)
    os.symlink("/proc/self/fd", "/dev/fd")
    for device in ("/dev/fuse", "/dev/net/tun"):
        os.chmod(device, 0o666)  # noqa: S103 - as on other machines
    Path("/proc/sys/vm/max_map_count").write_text("1048576")  # as systemd sets it; Elasticsearch checks
    # A process that the kernel kills for lack of memory would look like a failure of the user's system.
    Path("/proc/sys/vm/panic_on_oom").write_text("1")
    syscalls.mount("", "/", flags=MS_REMOUNT, options="size=400%,nr_inodes=1g")  # nor may a full disk


def _mount_host_folders(folders: Iterable[str]) -> None:
    """Mount folders of the real machine read-only, at the same paths in the guest.

    If the guest already has files in such a folder, overlayfs merges them with the real machine's files.
    """
    for number, folder in enumerate(folders):
        for path in (folder, host := f"/shoal/shared/{number}"):
            os.makedirs(path, exist_ok=True)
        syscalls.mount("none", host, "hostfs", MS_RDONLY, folder)
        if os.listdir(folder):
            syscalls.mount("overlay", folder, "overlay", MS_RDONLY, f"lowerdir={host}:{folder}")
        else:
            syscalls.mount(host, folder, flags=syscalls.MS_BIND)
