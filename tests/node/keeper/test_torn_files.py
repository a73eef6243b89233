"""What a power failure leaves of the files in a data folder, and the limits of its undo log."""

import os
import random
import stat
import struct
from pathlib import Path

import pytest

from shoal.node.keeper.disk import folder, undo_log
from shoal.node.keeper.disk.inodes import Inode
from tests.node.keeper.test_undo_log import Disk
from tests.support.torn_files import KNOWN, A, Case, check, data_of, random_case, versions

OVERWRITTEN_AND_CUT: Case = (300, [("write", 0, 16), ("truncate", 16, 0), ("write", 16, 4096)])


def synced_file(watched: folder.UndoableFolder, name: int, content: bytes) -> Inode:
    watched.inodes.close_oldest_descriptors()
    file = watched.create_entry(watched.inodes.root, b"%d" % name, stat.S_IFREG | 0o600, (-1, -1), b"")
    watched.write(file, 0, content)
    watched.sync(file)
    return file


def left_of(cases: list[Case], place: Path) -> list[bytes]:
    with Disk(place) as disk:
        watched = folder.UndoableFolder(disk.inodes(), disk.log)
        for name, (size, calls) in enumerate(cases):
            file = synced_file(watched, name, A * size)
            for index, (kind, at, length) in enumerate(calls):
                if kind == "write":
                    watched.write(file, at, data_of(index, length))
                elif kind == "truncate":
                    watched.truncate_file(file, at)
                else:
                    watched.allocate_file_range(file, 0, at, length)
        files = disk.log.files
    for _ in range(2):  # as it was appended, and as it was rewritten
        with Disk(place) as disk:
            assert disk.log.files == files
    with Disk(place) as disk:
        disk.recover(random.Random(0))
    return [(place / f"data/{name}").read_bytes() for name in range(len(cases))]


@pytest.mark.parametrize("name", KNOWN)
def test_a_file_has_each_outcome_of_a_real_disk_that_loses_something(tmp_path: Path, name: str) -> None:
    case, outcomes = KNOWN[name]
    assert set(left_of([case] * 80, tmp_path)) == outcomes - {versions(case)[-1]}


@pytest.mark.parametrize("count", [150, pytest.param(3000, marks=pytest.mark.long)])
def test_random_calls_leave_whole_sectors_and_real_sizes(tmp_path: Path, count: int) -> None:
    cases = [random_case(random.Random(seed)) for seed in range(count)] + [OVERWRITTEN_AND_CUT] * 40
    for case, left in zip(cases, left_of(cases, tmp_path), strict=True):
        check(case, left)


def test_a_log_of_version_0_4_is_played_back(tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    (file := tmp_path / "data/a").write_bytes(b"newer")
    inode = file.stat().st_ino
    records = (
        (0, 0, 0, b"origin"),
        (1, inode, 3, b""),
        (2, inode, 0, b"old" + bytes(4093)),
        (3, inode, 0, b""),
    )
    (tmp_path / "log").write_bytes(
        b"".join(struct.pack("<BQQI", *record[:3], len(record[3])) + record[3] for record in records)
    )
    with Disk(tmp_path) as disk:
        assert disk.log.files[inode].sizes.lowest == 0
        assert disk.recover(random.Random(0)) == ["a"]
    assert file.read_bytes() in (b"old", b"")


@pytest.mark.parametrize("is_replaced", [False, True])
def test_removed_files_count_towards_the_limit(tmp_path: Path, monkeypatch, is_replaced: bool) -> None:
    monkeypatch.setattr(folder, "BLOCK_BYTES_MAX", 10 << 16)
    with Disk(tmp_path) as disk:
        watched = folder.UndoableFolder(disk.inodes(), disk.log)
        root = watched.inodes.root
        files = [synced_file(watched, name, A * (1 << 16)) for name in range(40)]
        for name, file in enumerate(files):
            if is_replaced:
                synced_file(watched, 100 + name, A)
                watched.rename_entry((root, b"%d" % (100 + name)), (root, b"%d" % name), 0)
            else:
                watched.remove_entry(root, b"%d" % name)
            watched.release(file.number)
            assert min(name + 1, 8) <= len(os.listdir(tmp_path / "trash")) <= 10
        assert watched.written_back
        disk.recover(random.Random(0))
    assert 0 < sum(path.stat().st_size == 1 << 16 for path in tmp_path.glob("data/*")) <= 10


def test_a_full_log_is_searched_rarely(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(folder, "BLOCK_BYTES_MAX", 200 * undo_log.BLOCK_BYTES)
    with Disk(tmp_path) as disk:
        watched = folder.UndoableFolder(disk.inodes(), disk.log)
        for name in range(400):
            watched.write(synced_file(watched, name, A * 100), 0, b"changed")
        assert 0 < watched.written_back <= 10
        assert 160 < len(disk.log.files) <= 200
