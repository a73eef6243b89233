"""A watched folder against a model: random calls, and SIGKILL at any system call, also during playback.

The model knows nothing of the log. It looks at the real files after each call, and remembers all that each
file and each name has been since its last sync. Nothing else may be there after a power failure.
"""

import errno
import os
import random
import stat
import time
from collections import Counter
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.keeper.disk import folder, inodes, power_failure, status, undo_log
from shoal.system.linux import syscalls

NAMES = (b"a", b"b", b"c")
SECTOR = 512
CALLS = ("remove", "link", "append", "cut", "punch", *("create", "rename", "write", "sync") * 2)
CHANGING = ("write", "pwrite", "ftruncate", "rename", "link", "unlink", "rmdir", "mkdir", "chown", "chmod")


class Killed(BaseException):
    """SIGKILL."""


class Power:
    """Fails all calls that change files, after ``left`` more. The first write that fails is half done."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.left = float("inf")
        for module, name in (*((os, name) for name in CHANGING), (syscalls, "rename")):
            monkeypatch.setattr(module, name, self._failing(getattr(module, name)))

    def _failing(self, call):
        def failing(*arguments, **named):
            self.left -= 1
            if self.left >= 0:
                return call(*arguments, **named)
            if self.left == -1 and call.__name__ == "write":
                call(arguments[0], arguments[1][: len(arguments[1]) // 2])
            raise Killed

        return failing


class Disk(ExitStack):
    """What a server has open."""

    def __init__(self, place: Path, origin: bytes = b"origin") -> None:
        super().__init__()
        for name in ("data", "trash"):
            if not (place / name).exists():
                (place / name).mkdir()
        top, self.root, self.trash = (os.open(place / name, os.O_RDONLY) for name in (".", "data", "trash"))
        for each in (top, self.root, self.trash):
            self.callback(os.close, each)
        self.log = undo_log.UndoLog(top, origin)
        self.callback(self.log.close)

    def inodes(self) -> inodes.VolumeInodeManager:
        made = inodes.VolumeInodeManager(self.root, self.trash)
        self.callback(made.close_oldest_descriptors, 0)
        return made

    def recover(self, rng: random.Random, model: DiskModel = "strict") -> list[str]:
        cut = status.PowerCut(model, time.monotonic_ns())
        return power_failure.recover(self.inodes(), self.log, rng, cut).paths


def look(root: Path) -> tuple[dict, dict]:
    """Return the inode of each entry, and the content of each inode: None for a directory."""
    names, contents, directories = {}, {root.stat().st_ino: None}, [root]
    for directory in directories:
        for entry in os.scandir(directory):
            names[os.stat(directory).st_ino, os.fsencode(entry.name)] = entry.inode()
            contents[entry.inode()] = None if entry.is_dir() else Path(entry).read_bytes()
            directories += [entry.path] if entry.is_dir() else []
    return names, contents


class Model:
    """All that may be there after a power failure."""

    def __init__(self, root: Path) -> None:
        self.root, self.last_call = root, ""
        self.synced_all()

    def synced_all(self) -> None:
        self.names, self.contents = look(self.root)
        self.entries = {entry: {number} for entry, number in self.names.items()}
        self.versions = {number: [content] for number, content in self.contents.items()}
        self.safe = set(self.contents)
        """The inodes that must have some name."""

    def synced(self, number: int) -> None:
        self.versions[number] = [self.contents[number]]
        self.safe.add(number)
        for entry in self.entries:
            if entry[0] == number or self.names.get(entry) == number:
                self.entries[entry] = {self.names.get(entry)}
                self.safe |= self.entries[entry] - {None}

    def changed(self) -> None:
        names, contents = look(self.root)
        for number in contents.keys() - self.contents.keys():  # it is new, even if its number is not
            self.versions[number] = [contents[number]]
            self.entries = {entry: was for entry, was in self.entries.items() if entry[0] != number}
        for entry in names.keys() | self.names.keys():
            self.entries.setdefault(entry, {None}).add(names.get(entry))
        for number, content in contents.items():
            if content != self.versions[number][-1]:
                self.versions[number].append(content)
        self.names, self.contents = names, contents
        self.safe &= contents.keys()

    def check(self, *, must_lose: bool) -> Counter:
        names, contents = look(self.root)
        assert self.safe <= contents.keys(), "a synced file is gone"
        for entry in names.keys() | {entry for entry in self.entries if entry[0] in contents}:
            assert names.get(entry) in self.entries.get(entry, ()), "a name is what it never was"
        seen = Counter(lost_names=names != self.names)
        for number, content in contents.items():
            if content is None:
                continue
            versions = self.versions[number]
            assert min(map(len, versions)) <= len(content) <= max(map(len, versions)), "synced data is cut"
            for at in range(0, len(content), SECTOR):
                part = content[at : at + SECTOR]
                was = (version[at : at + len(part)].ljust(len(part), b"\0") for version in versions)
                assert part in was, "a block is what it never was"
            assert not must_lose or versions[0] == versions[-1] or content != versions[-1], "nothing is lost"
            seen.update(torn=content not in versions, undone=content == versions[0] != versions[-1])
        return seen


def call(watched: folder.UndoableFolder, model: Model, rng: random.Random) -> None:
    """Make a random call that the kernel would let through."""
    table = watched.inodes
    known = [table.root, *(inode for _, _, inode in table.walk(table.root))]
    for inode in known:
        inode.lookups = 1
    directories = [entry for entry in known if entry.is_directory]
    place, other = ((rng.choice(directories), rng.choice(NAMES)) for _ in range(2))
    there, target = table.find(*place), table.find(*other)
    file = rng.choice([entry for entry in known if not entry.is_directory] or [None])
    at, length = rng.randrange(20) * SECTOR, rng.randint(1, 10) * SECTOR

    def is_path_in_folders(directory, inode) -> bool:
        return directory is not None and (directory is inode or is_path_in_folders(directory.parent, inode))

    model.last_call = rng.choice(CALLS)
    match model.last_call:
        case "create" if there is None:
            mode = rng.choice((stat.S_IFREG, stat.S_IFDIR)) | 0o700
            watched.create_entry(*place, mode, (os.getuid(), os.getgid()), b"")
        case "rename" if (
            there and not is_path_in_folders(other[0], there) and not is_path_in_folders(place[0], target)
        ):
            if target is None or not (there.is_directory or target.is_directory):
                watched.rename_entry(place, other, 0)
            else:
                watched.rename_entry(place, other, syscalls.RENAME_EXCHANGE)
        case "remove" if there and not (there.is_directory and os.listdir(table.file_descriptor_for(there))):
            watched.remove_entry(*place)
        case "link" if file and there is None:
            watched.create_hard_link(file, *place)
        case "write" if file:
            watched.write(file, at, rng.randbytes(length))
        case "append" if file:
            watched.write(
                file, -(-len(model.contents[file.number]) // SECTOR) * SECTOR, rng.randbytes(length)
            )
        case "cut" if file:
            watched.truncate_file(file, rng.choice((0, at)))
        case "punch" if file:
            watched.allocate_file_range(file, rng.choice((0, 3)), at, length)
        case "sync" if rng.random() < 0.1:
            watched.sync_all()
            model.synced_all()
        case "sync":
            watched.sync(inode := rng.choice(known))
            model.synced(inode.number)
    for inode in known:  # the kernel forgets them
        inode.lookups = 0
        watched.release(inode.number)
    table.close_oldest_descriptors(2)


@pytest.mark.parametrize("seeds", [range(6), pytest.param(range(6, 40), marks=pytest.mark.long)])
def test_a_power_failure_leaves_only_what_a_disk_may(tmp_path: Path, monkeypatch, seeds: range) -> None:
    power, seen = Power(monkeypatch), Counter()
    monkeypatch.setattr(undo_log, "GARBAGE_BYTES_MAX", 2000)
    for seed in seeds:
        rng, is_tight = random.Random(seed), seed % 4 == 0
        monkeypatch.setattr(folder, "BLOCK_BYTES_MAX", 9000 if is_tight else 1 << 20)
        monkeypatch.setattr(folder, "CHANGES_MAX", 8 if is_tight else 1000)
        (place := tmp_path / str(seed)).mkdir()
        print("seed", seed)
        for _ in range(6):
            with Disk(place) as disk, suppress(Killed):
                model, watched = Model(place / "data"), folder.UndoableFolder(disk.inodes(), disk.log)
                power.left = rng.randrange(100)
                while True:
                    call(watched, model, rng)
                    model.changed()
            model.changed()
            for allowed in (*(rng.randrange(10) for _ in range(4)), float("inf")):
                power.left = float("inf")
                with Disk(place) as disk, suppress(Killed):
                    power.left = allowed
                    disk.recover(rng)
                seen["interrupted"] += power.left < 0
            seen += model.check(must_lose=not is_tight and model.last_call != "sync")
            assert not os.listdir(place / "trash")
    assert all(seen[outcome] for outcome in ("lost_names", "torn", "undone", "interrupted")), seen


def new_file(disk: Disk, content: bytes) -> tuple[folder.UndoableFolder, inodes.Inode]:
    watched = folder.UndoableFolder(disk.inodes(), disk.log)
    file = watched.create_entry(
        watched.inodes.root, b"a", stat.S_IFREG | 0o600, (os.getuid(), os.getgid()), b""
    )
    watched.write(file, 0, content)
    watched.sync(file)
    return watched, file


def test_moves_of_directories_never_leave_a_cycle(tmp_path: Path) -> None:
    for seed in range(20):
        (tmp_path / f"{seed}/data/a/b/c").mkdir(parents=True)
        with Disk(tmp_path / str(seed)) as disk:
            watched = folder.UndoableFolder(table := disk.inodes(), disk.log)
            a, _, c = (inode for _, _, inode in table.walk(table.root))
            watched.rename_entry((a, b"b"), (table.root, b"b"), 0)
            watched.rename_entry((table.root, b"a"), (c, b"a"), 0)
            disk.recover(random.Random(seed))
        assert len(look(tmp_path / f"{seed}/data")[0]) == 3


def test_a_mode_is_lost_only_until_any_sync(tmp_path: Path) -> None:
    modes = set()
    for seed in range(20):
        (place := tmp_path / str(seed)).mkdir()
        with Disk(place) as disk:
            watched, file = new_file(disk, b"")
            watched.set_owner(file, 0o640, -1, -1)
            watched.sync(watched.inodes.root)
            watched.set_owner(file, 0o644, -1, -1)
        with Disk(place) as disk:
            disk.recover(random.Random(seed))
        modes.add(stat.S_IMODE((place / "data/a").stat().st_mode))
    assert modes == {0o640, 0o644}


def test_the_log_stays_small(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(undo_log, "GARBAGE_BYTES_MAX", 100_000)
    with Disk(tmp_path) as disk:
        watched, file = new_file(disk, b"")
        for size in (1 << 22, 0):  # a hole takes no room
            watched.truncate_file(file, size)
            assert (tmp_path / "log").stat().st_size < 100_000
            watched.sync(file)
        for _ in range(100):
            watched.write(file, 0, b"x" * 8192)
            watched.sync(file)
        assert (tmp_path / "log").stat().st_size < 150_000


def test_a_log_from_before_a_reboot_undoes_nothing(tmp_path: Path) -> None:
    with Disk(tmp_path) as disk:
        watched, file = new_file(disk, b"old")
        watched.write(file, 0, b"new")
    with Disk(tmp_path, b"another boot") as disk:
        assert disk.recover(random.Random(0)) == []
    assert (tmp_path / "data/a").read_bytes() == b"new"


@pytest.mark.parametrize("name", [b"..", b".", b"", b"../secret", b"link/secret", b"/etc"])
def test_no_name_leads_out_of_the_folder(tmp_path: Path, name: bytes) -> None:
    (tmp_path / "secret").write_text("outside")
    with Disk(tmp_path) as disk:
        watched, file = new_file(disk, b"")
        root = watched.inodes.root
        (tmp_path / "data/link").symlink_to(tmp_path)
        for attempt in (
            lambda: watched.remove_entry(root, name),
            lambda: watched.create_hard_link(file, root, name),
            lambda: watched.rename_entry((root, b"a"), (root, name), 0),
            lambda: watched.create_entry(root, name, stat.S_IFREG, (-1, -1), b""),
            lambda: watched.remove_entry(watched.inodes.find(root, b"link"), b"secret"),
        ):
            with pytest.raises(OSError, match=rf"Errno ({errno.EINVAL}|{errno.ENOTDIR})"):
                attempt()
        watched.inodes.close_oldest_descriptors(0)
        (tmp_path / "data/a").unlink()
        (tmp_path / "data/a").symlink_to(tmp_path / "secret")
        with pytest.raises(OSError, match="symbolic links"):
            watched.write(file, 0, b"inside")
    assert (tmp_path / "secret").read_text() == "outside"


@pytest.mark.parametrize("calls", range(8))
def test_a_directory_replaces_another_at_once(tmp_path: Path, monkeypatch, calls: int) -> None:
    power = Power(monkeypatch)
    for seed in range(8):
        (data := tmp_path / f"{seed}/data").joinpath("new/inside").mkdir(parents=True)
        (data / "old").mkdir()
        with Disk(data.parent) as disk, suppress(Killed):
            watched = folder.UndoableFolder(table := disk.inodes(), disk.log)
            power.left = calls
            watched.rename_entry((table.root, b"new"), (table.root, b"old"), 0)
        power.left = float("inf")
        with Disk(data.parent) as disk:
            disk.recover(random.Random(seed))
        found = sorted(str(path.relative_to(data)) for path in data.rglob("*"))
        assert found in (["new", "new/inside", "old"], ["old", "old/inside"])


def test_a_rename_that_fails_keeps_the_directory_in_its_way(tmp_path: Path) -> None:
    (tmp_path / "data/a/b").mkdir(parents=True)
    with Disk(tmp_path) as disk:
        watched = folder.UndoableFolder(table := disk.inodes(), disk.log)
        with pytest.raises(OSError, match="Invalid argument"):
            watched.rename_entry((table.root, b"a"), (table.find(table.root, b"a"), b"b"), 0)
    assert (tmp_path / "data/a/b").is_dir()


def test_a_removal_that_is_not_synced_can_be_lost(tmp_path: Path) -> None:
    for seed in range(8):
        (place := tmp_path / str(seed)).mkdir()
        with Disk(place) as disk:
            watched, file = new_file(disk, b"synced")
            watched.remove_entry(watched.inodes.root, b"a")
            watched.release(file.number)
            disk.recover(random.Random(seed))
    assert {path.read_bytes() for path in tmp_path.glob("*/data/a")} == {b"synced"}
