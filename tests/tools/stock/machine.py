"""A stock Debian in QEMU, without KVM and without a network card, and a root shell on it."""

import contextlib
import os
import shlex
import shutil
import socket
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.support import conda, debian, readme
from tests.support.compilers import GO
from tests.support.debian import Say
from tests.support.minimal_debian import CHECKOUT, Installation, NoMachine, require
from tests.tools.fresh.story.kit import write_kit

KIT = "opt/story"
EXIT_MARK = "stock-exit "
HANG_S = 3600.0
"""How long a command may print nothing, in real seconds. Its whole duration depends on the host."""
PYTEST = ".venv/bin/python -m pytest -v --tb=short -p no:cacheprovider"
SETTINGS = "SHOAL_NODE_INTERNET=false SHOAL_NO_SKIPS=1"


@dataclass(frozen=True, slots=True)
class Board:
    """The hardware that QEMU emulates."""

    emulator: str
    options: str
    console: str


X86 = Board("qemu-system-x86_64", "-cpu Nehalem -m 2G", "ttyS0")
ARM = Board("qemu-system-aarch64", "-machine virt -cpu neoverse-n1 -m 4G", "ttyAMA0")
ARM_PACKAGES = ("etcd-server", "etcd-client", "redis-server", "catatonit", "default-jdk-headless", "rustc")
"""What the set-up would download for the wrong architecture, and the languages of the labs."""


@contextlib.contextmanager
def built(say: Say) -> Iterator[Path]:
    """The folder with the kernels and a disk that has this checkout. The packages come from the cache."""
    _require({X86.emulator: "qemu-system-x86"})
    system = Installation(debian.cache() / "stock", Path(__file__).with_name("build.sh"))
    with system.reserved("trixie", _packages(), say):
        conda.install(conda.PYTHON, system.folder / "root")
        shutil.rmtree(system.folder / "root" / KIT, ignore_errors=True)
        write_kit(system.folder / "root" / KIT, say)
        say("putting the checkout on the disk")
        system.build("disk", str(CHECKOUT))
        yield system.folder


@contextlib.contextmanager
def built_for_arm(say: Say) -> Iterator[Path]:
    """The folder of the arm64 machine, with the same system for x86-64 in its folder x86."""
    _require({ARM.emulator: "qemu-system-arm", "mmdebstrap": "mmdebstrap"})
    system = Installation(debian.cache() / "stock-arm", Path(__file__).with_name("arm.sh"))
    with system.reserved("trixie", [*_packages(), *ARM_PACKAGES], say):
        for package in (conda.PYTHON, conda.NODE_JS):
            conda.install(package, system.folder / "x86/root")
            conda.install(package, system.folder / "root", "--platform=linux-aarch64")
        say("putting the checkout on the disk of the arm64 machine")
        system.build("disk", str(CHECKOUT), GO)
        yield system.folder


def _require(commands: Mapping[str, str]) -> None:
    if os.geteuid() != 0 or os.uname().machine != "x86_64":
        raise NoMachine("building it needs root on x86-64: run it with sudo")
    require({"mkfs.ext4": "e2fsprogs", **commands})


def _packages() -> list[str]:
    # docker.io would start an engine at each boot.
    return [*("docker-cli" if name == "docker.io" else name for name in readme.packages()), "docker-compose"]


class Machine:
    """A booted machine."""

    def __init__(self, port: socket.socket, console: Path, say: Say) -> None:
        self._port, self._console, self._say = port, console, say
        self._unread = b""
        self.output = ""
        """What the last command has printed."""

    def run(self, command: str, user: str = "root") -> int:
        """Run a command in the checkout, show its output, and return its exit code. Raises NoMachine.

        Each user but root gets a login session of logind.
        """
        line = f"cd /opt/shoal && export {SETTINGS} && {command}"
        shell = "bash" if user == "root" else f"runuser --login {user}"
        self._port.sendall(f'{shell} -c {shlex.quote(line)} </dev/null; echo "{EXIT_MARK}$?"\n'.encode())
        return self.wait()

    def shut_down(self) -> None:
        """Have systemd reboot the machine, and wait until the emulator ends instead. Raises NoMachine."""
        self._port.sendall(b"systemctl reboot\n")
        self._port.settimeout(HANG_S)
        try:
            while self._port.recv(65_536):
                pass
        except TimeoutError:
            raise NoMachine(f"it has not shut down in {HANG_S:.0f} s: see {self._console}") from None

    def wait(self) -> int:
        """Show the shell's output up to its next exit code, and return that. Raises NoMachine."""
        self.output = ""
        while True:
            while b"\n" not in self._unread:
                self._unread += self._receive()
            line, _, self._unread = self._unread.partition(b"\n")
            text, mark, code = line.decode(errors="replace").partition(EXIT_MARK)
            if text:
                self._say(text)
                self.output += f"{text}\n"
            if mark:
                return int(code)

    def _receive(self) -> bytes:
        self._port.settimeout(HANG_S)
        try:
            if data := self._port.recv(65_536):
                return data
        except TimeoutError:
            raise NoMachine(f"it has printed nothing for {HANG_S:.0f} s: see {self._console}") from None
        except ConnectionResetError:
            pass
        raise NoMachine(f"it has stopped: see {self._console}")


@contextlib.contextmanager
def booted(
    folder: Path, suite: str, say: Say, *, board: Board = X86, keeps_disk: bool = False
) -> Iterator[Machine]:
    """The machine on the kernel of a Debian release. Leaving the block cuts its power.

    Without ``keeps_disk``, it writes to a temporary copy of the disk.
    While it computes, its clock counts instructions, one for each nanosecond. So it sees the same speed
    on every host and under every load, and the tests keep their timeouts.
    """
    console = folder / f"{suite}.log"
    snapshot = "off" if keeps_disk else "on"
    ours, theirs = socket.socketpair()
    options = f"""
        -accel tcg -icount shift=0 -rtc clock=vm {board.options} -nodefaults -nic none -display none
        -no-reboot -kernel {suite}.linux -initrd {suite}.initrd -serial stdio
        -drive file=disk,format=raw,if=virtio,snapshot={snapshot} -device virtio-serial -device virtio-rng
        -chardev socket,id=shell,fd={theirs.fileno()} -device virtserialport,chardev=shell,name=shell
    """
    kernel = f"console={board.console} quiet panic=-1 mitigations=off init_on_alloc=0 cryptomgr.notests"
    command = ["setpriv", "--pdeathsig", "KILL", board.emulator, *options.split(), "-append", kernel]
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
