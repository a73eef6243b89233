"""After a power failure, what was synced is there, and what was not may be lost or cut."""

from __future__ import annotations

import os
import random
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from shoal.simulator.kernel.durable_folder import DurableFolder

HISTORIES = 1_000
STEPS = 25


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder in memory."""
    made = Path(tempfile.mkdtemp(dir="/dev/shm"))
    yield made
    shutil.rmtree(made)


def outcomes(folder: Path, history: Callable[[DurableFolder], None]) -> set[tuple[tuple[str, bytes], ...]]:
    """All that failures leave of a history, in 300 of them."""
    found = set()
    for seed in range(300):
        shutil.rmtree(folder)
        folder.mkdir()
        record = DurableFolder(folder)
        history(record)
        record.power_failed(random.Random(seed))
        files = sorted(path for path in folder.rglob("*") if path.is_file())
        found.add(tuple((str(path.relative_to(folder)), path.read_bytes()) for path in files))
    return found


def test_a_new_file_is_missing_empty_cut_or_whole(folder: Path) -> None:
    def history(record: DurableFolder) -> None:
        (folder / "a").write_bytes(b"xyz")

    assert outcomes(folder, history) == {(), *((("a", b"xyz"[:size]),) for size in range(4))}


def test_an_appended_tail_is_cut(folder: Path) -> None:
    def history(record: DurableFolder) -> None:
        (folder / "log").write_bytes(b"kept")
        record.synced("/log")
        with (folder / "log").open("ab") as file:
            file.write(b"new")

    assert outcomes(folder, history) == {(("log", b"keptnew"[:size]),) for size in range(4, 8)}


def test_blocks_that_are_changed_in_place_are_old_or_new(folder: Path) -> None:
    def history(record: DurableFolder) -> None:
        (folder / "table").write_bytes(b"a" * 8192)
        record.synced("/table")
        with (folder / "table").open("r+b") as file:
            file.write(b"b" * 8192)

    mixed = {first * 4096 + second * 4096 for first in (b"a", b"b") for second in (b"a", b"b")}
    assert outcomes(folder, history) == {(("table", content),) for content in mixed}


def test_a_file_that_is_written_anew_may_be_empty(folder: Path) -> None:
    def history(record: DurableFolder) -> None:
        (folder / "vote").write_bytes(b"1")
        record.synced("/vote")
        record.emptied("/vote")
        (folder / "vote").write_bytes(b"2")

    assert outcomes(folder, history) == {(("vote", content),) for content in (b"1", b"", b"2")}


@pytest.mark.parametrize(
    ("syncs", "left"),
    [
        (["/new", "/"], {(("vote", b"2"),)}),
        (["/new"], {(("vote", b"2"),), (("new", b"2"), ("vote", b"1"))}),
        ([], {(("vote", b"1"),), (("vote", b""),), (("vote", b"2"),)}),
    ],
    ids=["right", "without the directory", "without the file"],
)
def test_a_rename_is_old_or_new(
    folder: Path, syncs: list[str], left: set[tuple[tuple[str, bytes], ...]]
) -> None:
    def history(record: DurableFolder) -> None:
        (folder / "vote").write_bytes(b"1")
        record.synced("/vote")
        (folder / "new").write_bytes(b"2")
        if "/new" in syncs:
            record.synced("/new")
        (folder / "new").rename(folder / "vote")
        if "/" in syncs:
            record.synced("/")

    assert outcomes(folder, history) == left


class History:
    """Random steps of a program, and what it may rely on."""

    def __init__(self, folder: Path, seed: int) -> None:
        self.rng = random.Random(seed)
        self.folder = folder
        self.record = DurableFolder(folder)
        self.relied: dict[int, bytes] = {}
        """The beginning of a file that must be there, by its number."""

    def step(self) -> None:
        """Do one thing."""
        found = sorted(self.folder.rglob("*"))
        files = [path for path in found if path.is_file()]
        directories = [self.folder, *(path for path in found if path.is_dir())]
        place = self.rng.choice(directories) / self.rng.choice("abcd")
        does = self.rng.choice(
            (
                "write",
                "append",
                "sync",
                "sync",
                "sync",
                "sync",
                "rename",
                "mkdir",
                "sync directory",
                "remove",
                "rmdir",
            )
        )
        if does == "mkdir" and not place.exists():
            place.mkdir()
        elif does == "write" and not place.is_dir():
            if place.exists():
                self.relied.pop(place.stat().st_ino, None)
                self.record.emptied(self.name(place))
            place.write_bytes(self.rng.randbytes(self.rng.choice((0, 10, 5000))))
        elif does == "rmdir":
            for directory in directories[1:]:
                if not any(directory.iterdir()):
                    directory.rmdir()
        elif does == "sync directory":
            self.record.synced(self.name(self.rng.choice(directories)))
        elif does == "rename" and found:
            self.rename(self.rng.choice(found), place)
        elif files:
            self.change(does, self.rng.choice(files), place)

    def change(self, does: str, file: Path, place: Path) -> None:
        if does == "append":
            with file.open("ab") as opened:
                opened.write(self.rng.randbytes(100))
        elif does == "sync":
            self.record.synced(self.name(file))
            self.relied[file.stat().st_ino] = file.read_bytes()
        elif does == "remove":
            self.relied.pop(file.stat().st_ino, None)
            file.unlink()

    def rename(self, path: Path, place: Path) -> None:
        if path in (place, *place.parents) or (place.exists() and (place.is_dir() or path.is_dir())):
            return
        if place.exists():
            self.relied.pop(place.stat().st_ino, None)
        path.rename(place)

    def name(self, path: Path) -> str:
        return "/" + str(path.relative_to(self.folder)).strip(".")


@pytest.mark.slow
@pytest.mark.exhaustive
def test_what_was_synced_survives_any_history(folder: Path) -> None:
    survived = lost = 0
    for seed in range(HISTORIES):
        shutil.rmtree(folder)
        folder.mkdir()
        history = History(folder, seed)
        for _ in range(STEPS):
            history.step()
        before = {path.read_bytes() for path in folder.rglob("*") if path.is_file()}
        history.record.power_failed(random.Random(seed))
        left = [path.read_bytes() for path in folder.rglob("*") if path.is_file()]
        for content in history.relied.values():
            assert any(one.startswith(content) for one in left), f"history {seed} loses {content[:10]!r}"
        survived += len(history.relied)
        lost += len(before - {*left})
    assert survived > HISTORIES / 2, "the histories sync files"
    assert lost > 0, "and lose others"


def test_a_failure_is_the_same_for_the_same_seed(folder: Path) -> None:
    def left(seed: int) -> list[tuple[str, bytes]]:
        shutil.rmtree(folder)
        folder.mkdir()
        record = DurableFolder(folder)
        for name in "abcdefgh":
            (folder / name).write_bytes(os.urandom(0) + name.encode() * 50)
        record.power_failed(random.Random(seed))
        return sorted((path.name, path.read_bytes()) for path in folder.iterdir())

    assert left(3) == left(3)
    assert left(3) != left(4)


def test_a_link_leads_to_a_place_in_the_folder(folder: Path) -> None:
    def history(record: DurableFolder) -> None:
        (folder / "srv").mkdir()
        (folder / "data").symlink_to("/srv")
        (folder / "srv" / "kept").write_bytes(b"xyz")
        record.synced("/data/kept")

    assert outcomes(folder, history) == {(("srv/kept", b"xyz"),)}
