"""A stock Debian in QEMU, without KVM and without a network card, and a root shell on it."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import shlex
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from tests.support import debian
from tests.support.debian import Say

BUILD = Path(__file__).with_name("build.sh")
CHECKOUT = Path(__file__).resolve().parents[3]
COMMANDS = {
    "debootstrap": "debootstrap",
    "git": "git",
    "mkfs.ext4": "e2fsprogs",
    "qemu-system-x86_64": "qemu-system-x86",
}
EXIT_MARK = "stock-exit "
HANG_S = 3600.0
"""The timeout of one command, in real seconds."""
SETTINGS = "SHOAL_NODE_INTERNET=false SHOAL_NO_SKIPS=1"


class NoMachine(Exception):
    """The machine cannot be built or does not answer; the message says why."""


@contextlib.contextmanager
def built(say: Say) -> Iterator[Path]:
    """The folder with the kernels and a disk that has this checkout. The packages come from the cache."""
    if os.geteuid() != 0 or os.uname().machine != "x86_64":
        raise NoMachine("building it needs root on x86-64: sudo make stock")
    if missing := [package for command, package in COMMANDS.items() if not shutil.which(command)]:
        raise NoMachine(f"packages are missing: apt install {' '.join(missing)}")
    folder = debian.cache() / "stock"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise NoMachine(f"another `make stock` uses {folder}: wait until it ends") from None
        ready = folder / f"ready-{hashlib.sha256(BUILD.read_bytes()).hexdigest()[:12]}"
        if not ready.exists():
            say(f"installing Debian into {folder}, this once")
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(mode=0o700)  # it has setuid programs that get no updates
            _build(folder, "system", debian.mirror()[0])
            ready.touch()
        say("putting the checkout on the disk")
        _build(folder, "disk", str(CHECKOUT))
        yield folder


def _build(folder: Path, step: str, argument: str) -> None:
    log = folder / f"{step}.log"
    command = ["unshare", "--mount", "--pid", "--kill-child", "sh", str(BUILD), str(folder), step, argument]
    with log.open("w") as output:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, umask=0o022)
    if done.returncode != 0:
        raise NoMachine(f"building it has failed: see {log}")


class Machine:
    """A booted machine."""

    def __init__(self, port: socket.socket, console: Path, say: Say) -> None:
        self._port, self._console, self._say = port, console, say
        self._unread = b""

    def run(self, command: str, user: str = "root") -> int:
        """Run a command in the checkout, show its output, and return its exit code. Raises NoMachine.

        Each user but root gets a login session of logind.
        """
        line = f"cd /opt/shoal && export {SETTINGS} && {command}"
        shell = "bash" if user == "root" else f"runuser --login {user}"
        self._port.sendall(f'{shell} -c {shlex.quote(line)} </dev/null; echo "{EXIT_MARK}$?"\n'.encode())
        return self.wait()

    def wait(self) -> int:
        """Show the shell's output up to its next exit code, and return that. Raises NoMachine."""
        deadline = time.monotonic() + HANG_S
        while True:
            while b"\n" not in self._unread:
                self._unread += self._receive(deadline)
            line, _, self._unread = self._unread.partition(b"\n")
            text, mark, code = line.decode(errors="replace").partition(EXIT_MARK)
            if text:
                self._say(text)
            if mark:
                return int(code)

    def _receive(self, deadline: float) -> bytes:
        self._port.settimeout(max(deadline - time.monotonic(), 0.001))
        try:
            if data := self._port.recv(65_536):
                return data
        except TimeoutError:
            raise NoMachine(f"a command has not ended in {HANG_S:.0f} s: see {self._console}") from None
        except ConnectionResetError:
            pass
        raise NoMachine(f"it has stopped: see {self._console}")


@contextlib.contextmanager
def booted(folder: Path, suite: str, say: Say) -> Iterator[Machine]:
    """The machine on the kernel of a Debian release. It writes to a temporary copy of the disk.

    While it computes, its clock counts instructions, one for each nanosecond. So it sees the same speed
    on every host and under every load, and the tests keep their timeouts.
    """
    console = folder / f"{suite}.log"
    ours, theirs = socket.socketpair()
    options = f"""
        -accel tcg -icount shift=0 -rtc clock=vm -cpu Nehalem -m 2G -nodefaults -nic none -display none
        -no-reboot -kernel {suite}.linux -initrd {suite}.initrd -serial stdio
        -drive file=disk,format=raw,if=virtio,snapshot=on -device virtio-serial -device virtio-rng
        -chardev socket,id=shell,fd={theirs.fileno()} -device virtserialport,chardev=shell,name=shell
    """
    kernel = "console=ttyS0 quiet panic=-1 mitigations=off init_on_alloc=0 cryptomgr.notests"
    command = ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", *options.split(), "-append", kernel]
    with theirs, console.open("w") as log:
        emulator = subprocess.Popen(
            command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[theirs.fileno()]
        )
    with ours, emulator:
        try:
            machine = Machine(ours, console, say)
            machine.wait()
            yield machine
        finally:
            emulator.kill()
