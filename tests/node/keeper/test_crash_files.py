"""A crash point stops a program on the requested side of its disk call. No real thread is stopped here."""

import os
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from shoal.node.disk_faults.crash_points import CrashPointSpec, DiskCallPattern
from shoal.node.keeper.disk import crash_files, fault_files, seen_calls, status
from shoal.node.keeper.disk.fault_files import FAULTS, DiskFaultReader

THREAD = 7


@pytest.fixture
def monitor(tmp_path):
    (tmp_path / FAULTS).mkdir()
    directory = os.open(tmp_path / FAULTS, os.O_RDONLY)
    yield crash_files.CrashPointMonitor(
        DiskFaultReader(directory, "volume"), seen_calls.SeenCallCounter(directory)
    )
    os.close(directory)


@pytest.mark.parametrize(("when", "is_refused"), [("before", True), ("after", False)])
def test_a_call_takes_effect_only_if_the_crash_is_after_it(monitor, tmp_path, monkeypatch, when, is_refused):
    stopped = []
    monkeypatch.setattr(crash_files.syscalls, "stop_thread", stopped.append)
    monkeypatch.setattr(crash_files, "_is_in_container", lambda _: True)
    wanted = CrashPointSpec(when, "sync", "/data/log", 1)
    point = crash_files.CrashPointFile(tmp_path, {"volume": "/data"}, wanted, "seed", within_s=600)

    def sync(name):
        monitor.refuse_changes_after_crash(THREAD)
        monitor.stop_at_crash_point(THREAD, "sync", [name])

    sync("state")
    assert (stopped, point.reached_crash_point()) == ([], None)
    with pytest.raises(OSError, match="has crashed") if is_refused else nullcontext():
        sync("log")
    assert (stopped, point.reached_crash_point()) == ([THREAD], wanted)
    with pytest.raises(OSError, match="has crashed"):
        sync("state")
    point.close()
    sync("state")


def test_the_seen_calls_outlive_a_server_that_was_killed_within_a_line(tmp_path):
    (tmp_path / status.DISK).mkdir()
    directory = os.open(tmp_path / status.DISK, os.O_RDONLY)
    write, sync = DiskCallPattern("write", "#.log"), DiskCallPattern("sync", "a\nb")
    for sites in ([write] * 10, [sync, write]):
        counter = seen_calls.SeenCallCounter(directory)
        for site in sites:
            counter.count(site)
        with (tmp_path / status.DISK / "calls").open("a") as file:
            file.write('["ren')
    os.close(directory)
    assert seen_calls.read(tmp_path) == {write: 11, sync: 1}


@pytest.mark.parametrize(("first_ns", "later_s", "second_ns"), [(1, 0.01, 1), (0, 1.9, 0), (1, 60, 2)])
def test_a_new_file_is_seen_even_within_one_timestamp(tmp_path, monkeypatch, first_ns, later_s, second_ns):
    directory = os.open(tmp_path, os.O_RDONLY)
    reader = DiskFaultReader(directory, "volume")

    def names_at(now_s, stamp_ns):
        os.utime(tmp_path, ns=(stamp_ns, stamp_ns))
        monkeypatch.setattr(fault_files, "time", SimpleNamespace(monotonic=lambda: now_s))
        return reader.file_names()

    assert names_at(0, first_ns) == names_at(later_s, first_ns) == []
    (tmp_path / "point.armed").touch()
    assert names_at(100, second_ns) == ["point.armed"]
    os.close(directory)
