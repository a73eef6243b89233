"""The data folders of real programs: power failures, and slow, full and failing disks."""

import asyncio
import glob
import os
import signal
from collections.abc import Iterator
from contextlib import nullcontext, suppress
from pathlib import Path

import pytest

import shoal
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.live import node_processes
from shoal.cluster.record import require_running_cluster
from shoal.engines.live.disks import LiveDiskFaultInjector
from shoal.engines.live.play import play
from shoal.node.keeper.disk import status
from shoal.scenario.files.load import load
from tests.support import full_disk
from tests.support.choice import by_suite
from tests.support.connected import connected_to
from tests.support.idle_faults import allowing_idle_faults

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("fuse", "namespaces")]
NAME = "disks"

HEAD = """
import ctypes, errno, mmap, os, time
libc = ctypes.CDLL(None, use_errno=True)
os.chdir("/data")
def new(name, flags=0): return os.open(name, os.O_RDWR | os.O_CREAT | flags)
def error(call, *arguments):
    try: call(*arguments)
    except OSError as error: return errno.errorcode[error.errno]
"""
SYNCED_FILES = """
text = b"x" * 4096
for name in ("fsync", "fdatasync"):
    os.write(file := new(name), text); getattr(os, name)(file)
for name in ("O_SYNC", "O_DSYNC"):
    os.write(new(name, getattr(os, name)), text)
vector = (ctypes.c_size_t * 2)(ctypes.cast(text, ctypes.c_void_p).value, len(text))
for name, flag in (("RWF_SYNC", 4), ("RWF_DSYNC", 2)):  # conda-forge's os.pwritev takes no flags
    assert libc.pwritev2(new(name), vector, 1, ctypes.c_long(0), flag) == len(text)
aligned = mmap.mmap(-1, 4096); aligned[:] = text
os.write(new("O_DIRECT", os.O_DIRECT | os.O_DSYNC), aligned)
os.ftruncate(file := new("msync"), 4096); mapped = mmap.mmap(file, 4096); mapped[:] = text; mapped.flush()
os.write(new("unsynced"), text)
"""
SYNCED_AT_ONCE = """
os.makedirs("a/b"); os.write(new("a/b/new"), b"x" * 4096); os.rename("a/b/new", "a/written")
os.ftruncate(file := new("a/mapped"), 1 << 22); mapped = mmap.mmap(file, 0); mapped[:] = b"x" * (1 << 22)
{call}
os.write(new("unsynced"), b"x" * 4096)
print("ready", flush=True); time.sleep(1000)
"""


@pytest.fixture(scope="module")
def host(lab_home: Path) -> Iterator[Path]:
    start(ClusterOptions(name=NAME, nodes=1, broker=""), lambda _: None)
    yield require_running_cluster(NAME).node_by_name("node-1").config.directory
    delete(NAME)


@pytest.fixture(params=["local", "connected"])
def swarm(host: Path, request) -> Iterator[shoal.Swarm]:
    with (
        connected_to(NAME) if request.param == "connected" else nullcontext(NAME) as name,
        allowing_idle_faults(),
        shoal.live(name) as running,
    ):
        yield running


connected_for_releases = pytest.mark.parametrize(
    "swarm", by_suite(["local", "connected"], long=["local"]), indirect=True
)
"""For what the host alone decides. The other tests send the same steps through `shoal connect`."""


def python(swarm: shoal.Swarm, name: str, program: str) -> str:
    return swarm.do("exec", container=name, command=["python", "-c", HEAD + program]).strip()


def whole_files(swarm: shoal.Swarm, name: str) -> set[str]:
    program = "print(*(f'{top}/{one}'[2:] for top, _, names in os.walk('.') for one in names if "
    program += "len(text := open(f'{top}/{one}').read()) in (4096, 1 << 22) and not text.strip('x')))"
    return set(python(swarm, name, program).split())


def power_failure(swarm: shoal.Swarm, name: str) -> None:
    swarm.kill("node-1")
    swarm.start("node-1")
    swarm.do("start", container=name)


def test_a_power_failure_loses_only_what_was_not_synced(swarm: shoal.Swarm) -> None:
    swarm.run("db", image="python", data="/data")
    python(swarm, "db", SYNCED_FILES)
    power_failure(swarm, "db")
    ways = {"fsync", "fdatasync", "O_SYNC", "O_DSYNC", "RWF_SYNC", "RWF_DSYNC", "O_DIRECT", "msync"}
    assert whole_files(swarm, "db") == ways
    assert "had not synced 1 file and 1 name in /data" in str(swarm.faults[0])
    assert "lost changes of unsynced" in str(swarm.faults[0])


@pytest.mark.parametrize("call", ["os.sync()", "assert libc.syncfs(file) == 0"])
@connected_for_releases
def test_a_sync_of_everything_keeps_also_mapped_pages(swarm: shoal.Swarm, call: str) -> None:
    once = "if os.path.exists('a'): time.sleep(1000)\n"
    program = HEAD + once + SYNCED_AT_ONCE.format(call=call)
    swarm.run("db", "python", "-c", program, image="python", data="/data")
    swarm.wait_until(lambda: bool(swarm.logs))
    power_failure(swarm, "db")
    assert whole_files(swarm, "db") == {"a/written", "a/mapped"}


INTERRUPTED_SYNC = """
import signal
os.write(new("synced"), b"x" * 4096)
signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
libc.sync()
signal.setitimer(signal.ITIMER_REAL, 0)
"""


def holders_of(path: Path) -> Iterator[int]:
    for link in map(Path, glob.glob("/proc/[0-9]*/fd/*")):
        with suppress(OSError):
            if link.readlink() == path:
                yield int(link.parts[2])


@pytest.mark.parametrize("is_slow", [False, True])
def test_a_sync_that_a_signal_ended_counts_in_the_next_power_failure(
    swarm: shoal.Swarm, host: Path, is_slow: bool
) -> None:
    swarm.run("db", image="python", data="/data")
    if is_slow:
        swarm.do("disk", container="db", delay="30s", seconds=600)
    (relay,) = holders_of(host / status.RELAY_LOCK)
    os.kill(relay, signal.SIGSTOP)  # as if it got no processor time
    python(swarm, "db", INTERRUPTED_SYNC)
    power_failure(swarm, "db")
    assert whole_files(swarm, "db") == {"synced"}


def test_a_power_failure_that_cannot_wait_for_syncs_leaves_the_run_undecided(host: Path, monkeypatch) -> None:
    def run() -> None:
        with shoal.live(NAME) as swarm:
            swarm.run("db", image="python", data="/data")
            python(swarm, "db", "new('f')")
            swarm.kill("node-1")

    monkeypatch.setattr(node_processes, "SYNCS_S", 0)
    with pytest.raises(shoal.Undecided, match="node-1 lost its power before it had finished"):
        run()


def test_the_time_of_a_power_failure_is_after_its_preparation(swarm: shoal.Swarm, monkeypatch) -> None:
    ask = LiveDiskFaultInjector._refresh_containers

    async def slow(injector, node):
        if node not in injector._away:  # else no host is asked
            await asyncio.sleep(1)
        await ask(injector, node)

    monkeypatch.setattr(LiveDiskFaultInjector, "_refresh_containers", slow)
    swarm.run("db", "sh", "-c", "while echo 1 | tee /data/f; do sleep 0.05; done", data="/data")
    swarm.wait_until(lambda: bool(swarm.logs))
    swarm.kill("node-1")
    assert swarm.logs[-1].at - swarm.faults[0].at < 1
    with pytest.raises(shoal.Refused, match="node-1 is down"):
        swarm.do("exec", container="db", command=["true"])


def test_only_a_power_failure_or_a_new_disk_loses_data(swarm: shoal.Swarm, host: Path) -> None:
    swarm.run("db", image="python", data="/data")
    python(swarm, "db", "os.write(new('unsynced'), b'x' * 4096)")
    for step in ({"action": "kill", "container": "db"}, {"action": "restart", "node": "node-1"}):
        swarm.do(**step)
        swarm.do("start", container="db")
        assert whole_files(swarm, "db") == {"unsynced"}
    swarm.do("kill", container="db")
    swarm.do("restart", container="db", loses_files=True)
    assert whole_files(swarm, "db") == set()
    assert len(swarm.request("node-1", "GET", "/volumes")["Volumes"]) == 1


def test_a_disk_is_slow_full_or_failing(swarm: shoal.Swarm) -> None:
    swarm.run("db", image="python", data="/data")
    swarm.run("other", image="python", data="/data")
    calls = "f = new('f'); print(error(os.write, f, b'x'), error(os.fsync, f), libc.syncfs(f), "
    calls += "os.statvfs('.').f_bavail > 0)"
    for fault, errors in (("full", "ENOSPC None 0 False"), ("failing", "EIO EIO -1 True")):
        swarm.do("disk", container="db", seconds=600, **{fault: True})
        assert python(swarm, "db", calls) == errors
        assert python(swarm, "other", "print(error(os.write, new('f'), b'x'))") == "None"
        swarm.heal()
    assert python(swarm, "db", calls) == "None None 0 True"
    swarm.do("disk", node="node-1", delay="300ms", seconds=600)
    timed = "begun = time.monotonic(); os.fsync(new('f')); print(time.monotonic() - begun)"
    assert float(python(swarm, "other", timed)) >= 0.3
    assert [fault.hits for fault in swarm.faults] == [1, 3, 1]


@connected_for_releases
def test_a_full_disk_refuses_only_new_blocks(swarm: shoal.Swarm) -> None:
    swarm.run("db", image="python", data="/data")
    python(swarm, "db", full_disk.BEFORE)
    swarm.do("disk", container="db", full=True, seconds=600)
    assert python(swarm, "db", full_disk.WHILE_FULL) == "right"


DIRECT_WRITES = """
import platform, struct, threading
setup, submit = {{"x86_64": (206, 209), "aarch64": (0, 2)}}[platform.machine()]
aligned = mmap.mmap(-1, 4096); aligned[:] = b"x" * 4096
def submitted(file):
    address, context = ctypes.addressof(ctypes.c_char.from_buffer(aligned)), ctypes.c_ulong()
    request = ctypes.create_string_buffer(struct.pack("=16xH2xIQQ24x", 1, file, address, 4096))
    assert libc.syscall(setup, 1, ctypes.byref(context)) == 0
    libc.syscall(submit, context, 1, ctypes.byref(ctypes.c_void_p(ctypes.addressof(request))))
for name, write in (("{0}-aio", submitted), ("{0}", lambda file: os.write(file, aligned))):
    threading.Thread(target=write, args=[new(name, os.O_DIRECT | os.O_DSYNC)]).start()
"""


@connected_for_releases
def test_a_direct_write_is_kept_only_when_its_sync_returns(swarm: shoal.Swarm, host: Path) -> None:
    swarm.run("db", image="python", data="/data")
    python(swarm, "db", DIRECT_WRITES.format("fast"))
    swarm.do("disk", container="db", delay="60s", seconds=600)
    swarm.do(
        "exec",
        container="db",
        command=["sh", "-c", 'python -c "$0" >/dev/null 2>&1 &', HEAD + DIRECT_WRITES.format("slow")],
    )
    swarm.wait_until(lambda: sum(path.stat().st_size for path in host.glob("volumes/*/_data/slow*")) == 8192)
    power_failure(swarm, "db")
    assert whole_files(swarm, "db") == {"fast", "fast-aio"}


@connected_for_releases
def test_a_data_folder_behaves_as_a_file_system(swarm: shoal.Swarm, host: Path, further_ids: None) -> None:
    swarm.run("db", image="python", data="/data")
    (victim := host / "victim").write_text("outside")
    before = victim.stat()
    program = f"""
os.symlink({str(victim)!r}, "out"); os.lchown("out", 5, 5); os.utime("out", (1, 1), follow_symlinks=False)
os.link("out", "out2", follow_symlinks=False); assert error(open, "out2") == "ENOENT"
files = [new(f"f{{n}}") for n in range(600)]
os.unlink("f0"); os.link("f1", "second"); os.unlink("f1")
for file in files: os.write(file, b"x")
assert [os.fstat(file).st_nlink for file in files[:3]] == [0, 1, 1] and len(os.listdir()) == 601
os.setxattr("f2", "user.a", b"b"); assert os.getxattr("f2", "user.a") == b"b" and os.listxattr("f2")
os.mkdir("d"); assert libc.renameat2(-100, b"d", -100, b"f3", 2) == 0 and os.path.isdir("f3")
os.posix_fallocate(files[4], 0, 9000); os.mkfifo("fifo"); os.chmod("fifo", 0o640); os.chmod("f3", 0o777)
assert error(os.stat, ".shoal-mappable-after-0") == "ENOENT"
os.setgid(7); os.setuid(7); os.mkdir("f3/own")
print(os.stat("f3/own").st_uid, os.stat("f4").st_size, error(new, "denied"), error(os.rmdir, "f3"))
"""
    assert python(swarm, "db", program) == "7 9000 EACCES EACCES"
    assert victim.stat() == before


def test_a_fault_that_did_not_act_leaves_the_run_undecided(host: Path) -> None:
    def run() -> None:
        with shoal.live(NAME) as swarm:
            swarm.run("db", image="python", data="/data")
            python(swarm, "db", "open('/elsewhere', 'w')")
            swarm.do("disk", container="db", full=True, seconds=0.01)
            (volume,) = host.glob(f"volumes/*/{status.DISK}")
            for server in set(holders_of(volume / "trash")):
                os.kill(server, signal.SIGKILL)
            swarm.wait_until(lambda: not status.read(volume.parent).is_served)
            swarm.kill("node-1")
            reasons.extend(swarm.verdict().undecided)

    reasons: list[str] = []
    with pytest.raises(shoal.Undecided):
        run()
    for reason in ("no program met it", "db wrote nothing to /data: cut", "node-1 has died"):
        assert reason in str(reasons)


COMPOSE = """
services:
  db:
    image: alpine
    command: [sleep, infinity]
    restart: always
    volumes: ["kept:/data"]
volumes: {kept: {}}
"""
SCENARIO = """
title: A service writes to a full disk
nodes: 1
compose: ./compose.yaml
data: {db: /data}
timeline:
  - {at: 0s, do: disk, container: db, full: true, for: 3s}
  - {at: 0s, do: exec, container: db, command: [sh, -c, "echo 3 >/data/c"], code: 1}
"""


def test_a_service_loses_unsynced_data_and_then_its_disk(
    swarm: shoal.Swarm, tmp_path: Path, docker_cli: Path
) -> None:
    def shell(command: str) -> list[str]:
        return swarm.do("exec", container="db", command=["sh", "-c", command], within="60s").split()

    (tmp_path / "compose.yaml").write_text(COMPOSE)
    swarm.compose(tmp_path / "compose.yaml", data={"db": ["/data", "/more"]})
    shell("cd /data; printf kept >a; sync; printf lost | tee b /more/b")
    swarm.kill("node-1")
    swarm.start("node-1")
    assert shell("grep -shx -e kept -e lost /data/* /more/*; true") == ["kept"]
    shell("touch /more/c")
    swarm.do("restart", container="db", loses_files=True)
    assert shell("find /data /more") == ["/data", "/more"]
    swarm.do("disk", container="db", failing=True, seconds=600)
    assert shell("echo 3 2>/dev/null >/data/c || echo refused") == ["refused"]
    assert swarm.containers["client"].ping("db")


def test_a_scenario_names_the_data_folders_of_its_project(
    host: Path, tmp_path: Path, docker_cli: Path
) -> None:
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    (tmp_path / "scenario.yaml").write_text(SCENARIO)
    result = play(load(tmp_path / "scenario.yaml"), NAME)
    assert result.verdict, str(result.verdict)
    assert not list(host.glob("volumes/*/_data"))


def test_the_volumes_of_the_user_are_never_removed(host: Path, tmp_path: Path, docker_cli: Path) -> None:
    (file := tmp_path / "compose.yaml").write_text(COMPOSE)
    with shoal.live(NAME) as swarm:
        swarm.request("node-1", "POST", "/volumes/create", {"Name": "play_kept"})
        anonymous = swarm.request("node-1", "POST", "/volumes/create", {})["Name"]
    (scenario := tmp_path / "scenario.yaml").write_text(SCENARIO)
    assert "node-1 already has the volume play_kept" in str(play(load(scenario), NAME).verdict)
    file.write_text(COMPOSE.replace("{kept: {}}", f"{{kept: {{external: true, name: '{anonymous}'}}}}"))
    scenario.write_text(SCENARIO + "  - {at: 0s, do: restart, container: db, loses_files: true}")
    assert "that volume is external" in str(play(load(scenario), NAME).verdict)
    with shoal.live(NAME) as swarm:
        listed = [volume["Name"] for volume in swarm.request("node-1", "GET", "/volumes")["Volumes"]]
        for name in ("play_kept", anonymous, *(name for name in listed if name.startswith("shoal-kept-"))):
            swarm.request("node-1", "DELETE", f"/volumes/{name}")
