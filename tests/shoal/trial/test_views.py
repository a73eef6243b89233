"""The view of a further copy: its snapshot, its ports and its processes."""

import asyncio
import os
import socket
import stat
import subprocess
import sys
import threading
from contextlib import ExitStack
from pathlib import Path
from unittest import mock

import pytest

from shoal.runs.local_command import LocalCommands, run_local_command
from shoal.scenario.schema.exec_step import ExecStep
from shoal.scenario.schema.values import Seconds
from shoal.trial.live import folder_copy
from shoal.trial.live.folder_copy import CannotCopy, copy_folder
from shoal.trial.live.views import Views
from shoal.trial.stage.junit_files import JUnitFiles
from tests.shoal.trial import file_steps
from tests.support.session import NEEDS_USER
from tests.support.waiting import TIMEOUT_S

TESTS = """
import os, pathlib, socket, sys
name = sys.argv[1]
socket.create_connection(("127.0.0.1", 8080)).sendall(name.encode())
pathlib.Path("report.xml").write_text(f"<testsuite><testcase name='{name}'/></testsuite>")
os.rename("old", "archive")
print(name, file=open("notes", "a"), flush=True)
print(open("archive/link").read().split(), flush=True)
open("/var/tmp/elsewhere", "w")
"""
OWNER = """
import subprocess, sys
from pathlib import Path
from shoal.trial.live.views import Views
views, cluster = Views(Path(), Path()), Path(sys.argv[1])
views.take_snapshot(cluster)
with views.open_view(cluster, []) as (place, _):
    subprocess.run([*place.prefix, "sh", "-c", sys.argv[2]], stdin=subprocess.DEVNULL)
    input()
"""


@pytest.fixture
def folder(tmp_path):
    (path := tmp_path / "my shop, v2").mkdir()
    return path


def copied(folder, emptied=()):
    copy_folder(folder, folder.parent / "copy", emptied, threading.Event())
    return folder.parent / "copy"


@pytest.mark.parametrize("seed", range(5))
def test_a_copy_has_the_files_links_modes_and_times_of_its_folder(folder, seed):
    file_steps.run_steps(folder, seed, count=60)
    copy, entries = copied(folder), file_steps.describe(folder)
    assert file_steps.describe(copy) == entries
    assert all((copy / name).lstat().st_mtime_ns == (folder / name).lstat().st_mtime_ns for name in entries)


def test_a_sparse_file_stays_sparse_and_counts_only_its_data(folder):
    with (folder / "disk").open("wb") as disk:
        disk.seek(1 << 32)
        disk.write(b"middle")
        disk.truncate(1 << 33)
    with (copied(folder) / "disk").open("rb") as disk:
        disk.seek((1 << 32) - 1)
        status = os.fstat(disk.fileno())
        assert (disk.read(8), status.st_size, status.st_blocks < 1000) == (b"\0middle\0", 1 << 33, True)


def test_sockets_and_fifos_lead_nowhere_and_shoals_own_folder_is_empty(folder, monkeypatch):
    monkeypatch.chdir(folder)
    os.mkfifo("fifo")
    (folder / "clusters/default").mkdir(parents=True)
    with socket.create_server("daemon", family=socket.AF_UNIX), socket.socket(socket.AF_UNIX) as client:
        monkeypatch.chdir(copied(folder, [folder / "clusters"]))
        with pytest.raises(ConnectionRefusedError):
            client.connect("daemon")
    assert (Path("fifo").is_fifo(), os.listdir("clusters")) == (True, [])


@pytest.mark.skipif(os.geteuid() == 0, reason=f"root can read everything: {NEEDS_USER}")
def test_what_she_cannot_read_is_unreadable_in_the_copy_too(folder):
    (folder / "pgdata").mkdir(0)
    (folder / "key").touch(0)
    (folder / "modules/a").mkdir(parents=True)
    (folder / "modules").chmod(0o555)
    copy = copied(folder)
    modes = [stat.S_IMODE((copy / name).stat().st_mode) for name in ("pgdata", "key", "modules")]
    assert (modes, os.listdir(copy / "modules")) == ([0, 0, 0o555], ["a"])
    (folder / "pgdata").chmod(0o100)
    with pytest.raises(CannotCopy, match="cannot list"):
        copy_folder(folder, folder.parent / "second", (), threading.Event())


def test_a_file_that_vanishes_during_the_copy_is_left_out(folder, monkeypatch):
    for name in ("gone", "kept"):
        (folder / name).touch()
    monkeypatch.setattr(folder_copy, "require_disk_space", lambda *_: (folder / "gone").unlink())
    assert os.listdir(copied(folder)) == ["kept"]


@pytest.mark.parametrize(
    ("limit", "value", "reason"),
    [
        ("FILES_MAX", 1, "too large"),
        ("BYTES_MAX", 10_000, "too large"),
        ("COPY_S_MAX", 0, "within 0 s"),
        ("DISK_RESERVE_BYTES", 1 << 60, "MiB free"),
        ("data_extents", mock.Mock(side_effect=OSError("No space left on device")), "No space"),
    ],
)
def test_a_folder_beyond_a_limit_leaves_no_copy(folder, monkeypatch, limit, value, reason):
    (folder / "data").write_bytes(os.urandom(20_000))
    monkeypatch.setattr(folder_copy, limit, value)
    with pytest.raises(OSError, match=reason):
        copied(folder)
    assert not (folder.parent / "copy").exists()


def test_a_folder_with_another_mount_is_refused(tmp_path):
    with pytest.raises(CannotCopy, match="holds the mount /dev/"):
        copy_folder(Path("/dev"), tmp_path / "copy", (), threading.Event())


@pytest.mark.slow
@pytest.mark.usefixtures("crun")
@pytest.mark.long
async def test_two_views_have_their_own_ports_and_the_files_of_the_snapshot(tmp_path, folder):
    (folder / "notes").write_text("hers\n")
    (folder / "old").mkdir()
    (folder / "old/link").hardlink_to(folder / "notes")
    step = ExecStep(at=Seconds(), command=("tests",), local=True, folder=str(folder))
    views = Views(folder, folder)
    views.take_snapshot(tmp_path / "clusters/first")
    (folder / "notes").write_text("changed\n")
    before = file_steps.describe(folder)
    with ExitStack() as copies:
        for name in ("second", "third"):
            place, listeners = copies.enter_context(views.open_view(tmp_path / "clusters" / name, [8080]))
            reports = JUnitFiles(None, step, "report.xml")
            await reports.start(place.root)
            command = *place.prefix, sys.executable, "-S", "-c", TESTS, name
            printed = (await run_local_command(command, str(folder), TIMEOUT_S)).text.splitlines()
            assert (printed[0], "Read-only file system" in printed[-1]) == (str(["hers", name]), True)
            assert list((await reports.read_new()).passed) == [name]
            assert copies.enter_context(listeners[0].accept()[0]).recv(9) == name.encode()
    assert file_steps.describe(folder) == before


@pytest.mark.slow
@pytest.mark.usefixtures("crun")
@pytest.mark.parametrize("is_killed", [False, True])
@pytest.mark.long
def test_the_daemons_of_a_view_end_with_it_and_her_own_processes_stay(tmp_path, folder, is_killed):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["cat"], **pipes) as hers:
        tests = f"kill {hers.pid} 2>/dev/null; setsid sh -c 'echo started; exec sleep 600' &"
        command = sys.executable, "-c", OWNER, tmp_path / "clusters/first", tests
        with subprocess.Popen(command, cwd=folder, **pipes) as owner:
            assert owner.stdout.readline() == b"started\n"
            if is_killed:
                owner.kill()
            owner.communicate(b"\n", timeout=TIMEOUT_S)  # the daemon holds the pipe for as long as it lives
        assert hers.communicate(b"alive")[0] == b"alive"


@pytest.mark.slow
@pytest.mark.usefixtures("crun")
@pytest.mark.long
async def test_tests_in_a_view_go_on_after_each_pause(tmp_path, folder):
    views, commands = Views(folder, folder), LocalCommands()
    views.take_snapshot(tmp_path / "clusters/first")
    with views.open_view(tmp_path / "clusters/second", []) as (place, _):
        commands.prefix = place.prefix
        for _ in range(5):
            tests = asyncio.create_task(
                commands.run(("sh", "-c", "sleep 0.1; exit 3"), str(folder), TIMEOUT_S)
            )
            for is_paused in (True, False):
                await asyncio.sleep(0.03)
                commands.set_paused(is_paused=is_paused)
            assert (await tests).code == 3
