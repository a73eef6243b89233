"""A program in a jail lives in its container, and cannot harm or see anything else."""

import dataclasses
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from shoal.system.linux import crun
from tests.support.waiting import TIMEOUT_S
from tests.tools.machines import on

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[4]
PROGRAM_USER = 61_000
NO_JAIL = 77
"""See jailed.py."""
Run = Callable[..., "Outcome"]


@dataclasses.dataclass(frozen=True)
class Outcome:
    """What a program in a jail has printed, and how it ended."""

    missing: dict[str, str]
    text: str
    status: int


@pytest.fixture(params=[True, False], ids=["root", "user"])
def is_root(request: pytest.FixtureRequest) -> bool:
    """Whoever runs the tests; and if that is root, an ordinary user, too."""
    return bool(request.param) and os.geteuid() == 0


@pytest.fixture
def container(is_root: bool) -> Iterator[Path]:
    """The root folder of a container. Every user can reach it, unlike pytest's own folders."""
    with tempfile.TemporaryDirectory(prefix="shoal-jail-") as name:
        folder = Path(name)
        folder.chmod(0o755)
        for part in ("root", "place"):
            (folder / part).mkdir()
            if os.geteuid() == 0:
                os.chown(folder / part, PROGRAM_USER, PROGRAM_USER)
        shutil.copytree(ROOT / "shoal/system/linux", folder / "library" / "copied" / "linux")
        yield folder / "root"


@pytest.fixture
def run(container: Path, is_root: bool) -> Run:
    """run(code, mounts=..., limits=..., disk_bytes=...) runs a program there."""

    def go(
        code: str, *, disk_bytes: int = 0, machine: str = "", replaced: str = "", **more: object
    ) -> Outcome:
        request = {
            "jail": {"root": str(container), "hostname": "c1", **more},
            "place": str(container.parent / "place"),
            "code": textwrap.dedent(code),
            "user": 0 if is_root or machine or os.geteuid() else PROGRAM_USER,
            "disk_bytes": disk_bytes,
            "replaced": replaced,
        }
        command = [sys.executable, str(Path(__file__).with_name("jailed.py")), json.dumps(request)]
        environment = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(container.parent / "library"),
            "PYTHONDONTWRITEBYTECODE": "1",
        }
        start = partial(subprocess.run, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S)
        done = start(on(machine, *command) if machine else command)
        if done.returncode == NO_JAIL:
            refusal = done.stderr
            if shutil.which("crun") and not machine:  # as on Ubuntu 24.04
                done = start(crun.command_as_user(container.parent / "bundle", command, environment, 2))
            if done.returncode:
                pytest.skip(f"this machine permits no jails: {refusal}")
        assert (done.returncode, done.stderr) == (0, "")
        missing, _, text = done.stdout.partition("\n")
        text, _, status = text.rpartition("status ")
        return Outcome(json.loads(missing), text, int(status))

    return go


def test_a_program_lives_in_its_container(run: Run, container: Path) -> None:
    (container / "given").write_text("hello\n")
    (container / "bin").mkdir()
    outcome = run("""
        import os, socket, threading
        print(os.getpid(), os.getuid(), socket.gethostname(), open("/given").read(), end="")
        thread = threading.Thread(target=os.makedirs, args=("/data/deep",))
        thread.start()
        thread.join()
        open("/data/deep/file", "w").write("kept")
        open("/dev/null", "w").write("lost")
        print(os.path.exists("/bin/env"), os.access("/usr/bin", os.W_OK), os.listdir("/proc/self/fd"))
    """)
    assert (outcome.missing, outcome.status) == ({}, 0), outcome.text
    assert outcome.text == "1 0 c1 hello\nTrue False ['0', '1', '2', '3']\n"
    assert (container / "data" / "deep" / "file").read_text() == "kept"


def test_mounts_are_there_and_read_only_ones_stay_as_they_are(run: Run, container: Path) -> None:
    for name in ("source", "volume"):
        (container.parent / name).mkdir()
        (container.parent / name).chmod(0o777)
        (container.parent / name / "file").write_text("old")
    mounts = [
        {"source": f"{container.parent}/source", "target": "/app", "is_read_only": True},
        {"source": f"{container.parent}/volume", "target": "/var/lib/deep"},
        {"source": f"{container.parent}/source/file", "target": "/etc/one"},
        {"source": "", "target": "/scratch", "bytes_max": 65536},
    ]
    outcome = run(
        """
        import os
        print(open("/app/file").read(), open("/etc/one").read(), os.listdir("/scratch"))
        open("/var/lib/deep/new", "w").write("new")
        for path, size in (("/app/new", 1), ("/scratch/big", 100_000)):
            try:
                with open(path, "wb") as file:
                    file.write(bytes(size))
            except OSError as error:
                print(error.strerror)
        """,
        mounts=mounts,
    )
    assert outcome.text == "old old []\nRead-only file system\nNo space left on device\n"
    assert (container.parent / "volume" / "new").read_text() == "new"


def test_it_sees_no_files_of_others(run: Run, container: Path) -> None:
    secret = container.parent / "secret"
    secret.write_text("nobody may know")
    others = [
        "/var/log",
        "/run/lock",
        "/boot",
        "/etc/passwd",
        *map(str, (ROOT / "README.md", *Path.home().glob(".*rc"))),
    ]
    outcome = run(f"""
        import os
        for path in ({str(secret)!r}, "/../" * 20 + {str(secret)[1:]!r}, "/proc/1/root" + {str(secret)!r}):
            print(os.path.exists(path))
        try:
            os.open({str(secret)[1:]!r}, os.O_RDONLY, dir_fd=outside)
        except OSError as error:
            print(error.strerror)
        print([path for path in {others!r} if os.path.exists(path)])
    """)
    assert outcome.text.splitlines() == ["False", "False", "False", "Bad file descriptor", "[]"]


def test_it_reaches_no_process_and_no_network_of_the_machine(run: Run, container: Path) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.socket(socket.AF_UNIX) as abstract,
        subprocess.Popen(["sleep", "60"], user=PROGRAM_USER if os.geteuid() == 0 else None) as other,
    ):
        name = f"\0shoal-{os.getpid()}"
        abstract.bind(name)
        abstract.listen()
        outcome = run(f"""
            import os, signal, socket
            try:
                os.kill({other.pid}, signal.SIGKILL)
            except OSError as error:
                print(error.strerror)
            print([name for name in os.listdir("/proc") if name.isdecimal()])
            for kind, address in ((socket.AF_INET, {server.getsockname()}), (socket.AF_UNIX, {name!r})):
                try:
                    socket.socket(kind).connect(address)
                except OSError as error:
                    print(error.strerror)
        """)
        assert other.poll() is None, "it lives"
        other.kill()
    assert outcome.text == "No such process\n['1']\nNetwork is unreachable\nConnection refused\n"


def test_it_gets_no_rights_back(run: Run) -> None:
    outcome = run("""
        import ctypes, os
        libc = ctypes.CDLL(None, use_errno=True)
        def tried(result):
            print(os.strerror(ctypes.get_errno()) if result < 0 else "done")
        tried(libc.unshare(0x10000000))
        tried(libc.mount(b"tmpfs", b"/dev", b"tmpfs", 0, b""))
        tried(libc.umount2(b"/usr", 2))
        tried(libc.sethostname(b"x", 1))
        for path in ("sys/kernel/core_pattern", "sys/user/max_user_namespaces"):
            try:
                os.close(os.open(f"/proc/{path}", os.O_WRONLY))  # it writes nothing, should the jail be open
                print("opened")
            except OSError as error:
                print(error.strerror)
    """)
    assert outcome.text.splitlines() == [
        "No space left on device",
        *["Operation not permitted"] * 3,
        *["Permission denied"] * 2,
    ]


def test_it_cannot_use_up_the_machine(run: Run) -> None:
    outcome = run(
        """
        import mmap, os, signal
        for take in (bytearray, lambda size: mmap.mmap(-1, size)):
            try:
                take(200 << 20)
            except (MemoryError, OSError) as error:
                print("no memory")
        children = []
        try:
            while len(children) < 100:
                child = os.fork()
                if child == 0:
                    signal.pause()
                children.append(child)
        except OSError as error:
            print(len(children), error.strerror)
        try:
            os.truncate("/", 0) if False else open("/big", "wb").truncate(1 << 20)
        except OSError as error:
            print(error.strerror)
        """,
        limits={"memory_bytes": 100 << 20, "processes": 10, "file_bytes": 65536},
    )
    assert outcome.text.splitlines() == [
        "no memory",
        "no memory",
        "9 Resource temporarily unavailable",
        "File too large",
    ]


def test_it_cannot_fill_a_disk_of_its_own_size(run: Run) -> None:
    outcome = run(
        """
        written = files = 0
        try:
            while True:
                with open(f"/{files}", "wb", buffering=0) as file:
                    written += file.write(bytes(65536))
                files += 1
        except OSError as error:
            print(error.strerror, written)
        """,
        disk_bytes=1 << 20,
    )
    words, _, size = outcome.text.strip().rpartition(" ")
    assert words == "No space left on device"
    assert 0 < int(size) <= 1 << 20


@pytest.mark.long
def test_a_program_that_computes_for_ever_is_killed(run: Run) -> None:
    assert run("while True: pass", limits={"cpu_s": 1}).status == signal.SIGKILL


@pytest.mark.parametrize("above", ["", "/..", ".."])  # the machine may still be mounted above the root
def test_links_that_a_program_leaves_lead_nowhere(run: Run, container: Path, above: str) -> None:
    victim = container.parent / "victim"
    victim.mkdir()
    victim.chmod(0o777)
    run(f"import os; os.symlink({above + str(victim)!r}, '/data')")
    outcome = run("print('started')", mounts=[{"source": "", "target": "/data/inner"}])
    assert outcome.status != 0, "the container itself is broken"
    assert list(victim.iterdir()) == []


@pytest.mark.parametrize("is_root", [False])
def test_these_tests_run_nothing_without_a_jail(run: Run, container: Path, namespaces: None) -> None:
    mark = container.parent / "mark"
    with pytest.raises(pytest.skip.Exception, match="permits no jails"):
        run(f"open({str(mark)!r}, 'w')", machine="no-namespaces")
    assert not mark.exists()


@pytest.mark.parametrize("is_root", [True])
def test_root_without_sys_admin_makes_jails_that_give_no_rights_back(run: Run, needs_root: None) -> None:
    outcome = run(
        """
        import ctypes, os, threading
        libc = ctypes.CDLL(None, use_errno=True)
        for call in (lambda: libc.unshare(0x10000000), lambda: libc.umount2(b"/usr", 2)):
            print(call(), os.strerror(ctypes.get_errno()))
        clone = {"x86_64": 56, "aarch64": 220}[os.uname().machine]
        print(libc.syscall(clone, 0x10000011, 0, 0, 0, 0), os.strerror(ctypes.get_errno()))
        thread = threading.Thread(target=print, args=(os.getpid(), os.getuid(), os.path.exists("/boot")))
        thread.start()
        thread.join()
        """,
        machine="container",
    )
    assert [*outcome.missing] == ["proc"], "Docker hides parts of /proc, and so no other one can be mounted"
    assert outcome.text.splitlines() == [
        "-1 No space left on device",
        "-1 Operation not permitted",
        "-1 No space left on device",
        "1 0 False",
    ]


def test_a_link_does_not_lead_out_through_the_descriptors_of_the_next_start(
    run: Run, container: Path
) -> None:
    victim = container.parent / "victim"
    victim.mkdir()
    victim.chmod(0o777)
    (container / "tools").symlink_to(f"/proc/self/fd/3/{os.getpid()}/root{victim}")
    run("", mounts=[{"source": "/etc/passwd", "target": "/tools/bin/node"}])
    assert list(victim.iterdir()) == []


def test_jails_still_start_after_an_update_has_replaced_a_setting(run: Run, container: Path) -> None:
    (container / "cache").write_text("old")
    (container / "cache~").write_text("new")
    path = str(container / "cache")
    assert run(f"print(open({path!r}).read())", replaced=path).text.strip() == "old"
