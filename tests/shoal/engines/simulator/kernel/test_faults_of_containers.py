"""A single container can have a full disk, a wrong clock or a slow network, and its neighbour has not."""

from collections.abc import Iterator

import pytest

import shoal
from shoal.engines.simulator import testbed
from shoal.engines.simulator.kernel.disk import DiskFault
from tests.support.idle_faults import allowing_idle_faults

WRITER = """
import os, sqlite3, time
text, raw, number = open("/text", "w"), open("/raw", "wb", 0), os.open("/plain", os.O_WRONLY | os.O_CREAT)
database = sqlite3.connect("/database", isolation_level=None)
database.execute("create table rows (value)")
while True:
    time.sleep(2)
    for write in (
        lambda: print("x", file=text, flush=True),
        lambda: raw.write(b"x"),
        lambda: os.write(number, b"x"),
        lambda: database.execute("insert into rows values (1)"),
    ):
        try:
            write()
            print("written")
        except (OSError, sqlite3.Error) as error:
            print(error)
"""
NO_SPACE = "[Errno 28] No space left on device"
WRITE = ("python", "-c", "import pathlib; pathlib.Path('/file').write_text('x')")
TICKS = "import time\nwhile True: time.sleep(1); print(int(time.time()) // 3600 % 24)"


@pytest.fixture
def host() -> Iterator[shoal.Swarm]:
    with allowing_idle_faults(), shoal.simulated(nodes=1) as swarm:
        yield swarm


def test_all_ways_to_write_fail_while_the_disk_is_full(host: shoal.Swarm) -> None:
    full, other = (host.run(name, "python", "-c", WRITER, image="python") for name in ("full", "other"))
    host.sleep(1)
    host.do("disk", container="full", full=True, seconds=2)
    host.sleep(4)
    assert [line.text for line in full.logs] == [NO_SPACE] * 3 + ["disk I/O error"] + ["written"] * 4
    assert [line.text for line in other.logs] == ["written"] * 8


def test_a_fault_of_a_disk_counts_the_calls_that_it_refuses_or_delays(host: shoal.Swarm, monkeypatch) -> None:
    made = []
    monkeypatch.setattr(testbed, "DiskFault", lambda *given, **_: made.append(DiskFault(*given)) or made[-1])
    box = host.run("box", image="python")
    for fault, program in (
        ({"full": True}, "f = open('/a', 'wb', 0)\nfor _ in 'abc':\n with suppress(OSError): f.write(b'x')"),
        ({"full": True}, "import sqlite3; sqlite3.connect('/b').execute('create table rows (value)')"),
        ({"delay": 0.1}, "f = open('/c', 'w'); os.fsync(f); os.fsync(f)"),
        ({"delay": 0.1}, "open('/d', 'w').write('never synced')"),
    ):
        host.do("disk", container="box", seconds=60, **fault)
        box.execute("python", "-c", f"import os; from contextlib import suppress\n{program}")
        host.heal()
    writes, of_c_code, syncs, idle = (fault.hits for fault in made)
    assert (writes, of_c_code > 0, syncs, idle) == (3, True, 2, 0)


def test_a_fault_of_a_disk_outlives_a_shorter_one_until_it_is_healed(host: shoal.Swarm) -> None:
    box = host.run("box", image="python")
    host.do("disk", node="node-1", full=True, seconds=60)
    host.do("disk", node="node-1", delay=0.1, seconds=1)
    host.sleep(2)
    assert NO_SPACE in box.execute(*WRITE).text
    host.heal()
    assert box.execute(*WRITE).code == 0


def test_a_container_has_the_faults_of_its_own_clock_and_of_its_hosts(host: shoal.Swarm) -> None:
    fast, other = (host.run(name, "python", "-c", TICKS, image="python") for name in ("fast", "other"))
    host.do("clock-skew", on=["node-1"], offset=3600, seconds=60)
    host.do("clock-skew", containers=["fast"], rate=2, offset=7200, seconds=5.2)
    fast.restart()
    host.sleep(7.7)
    assert [line.text for line in fast.logs] == ["3"] * 10 + ["1"] * 3
    assert [line.text for line in other.logs] == ["1"] * 7


def test_a_single_container_is_slow(host: shoal.Swarm) -> None:
    host.create_network("app")
    probe, *_ = (host.run(name, network="app") for name in ("probe", "slow", "other"))
    host.do("slow-node", containers=["slow"], delay=0.7, seconds=60)
    assert (probe.ping("other"), probe.ping("slow"), probe.ping("slow", timeout_s=5)) == (True, False, True)


def test_a_restart_does_not_turn_a_fast_clock_back(host: shoal.Swarm) -> None:
    box, now = host.run("box", image="python"), ("python", "-c", "import time; print(time.monotonic())")
    host.do("clock-skew", containers=["box"], rate=2, seconds=10)
    host.sleep(11)
    before = float(box.execute(*now).text)
    box.restart()
    assert float(box.execute(*now).text) >= before > 20


def test_a_closed_file_writes_into_no_other(host: shoal.Swarm) -> None:
    program = "one = open('/one', 'wb'); one.close(); other = open('/other', 'wb'); one.raw.write(b'x')"
    assert "closed file" in host.run("box", image="python").execute("python", "-c", program).text
