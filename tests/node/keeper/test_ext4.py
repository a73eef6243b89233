"""The ext4 model of a data folder, and when an outcome needs the strict model."""

import os
import random
import stat
import time
from contextlib import suppress
from pathlib import Path

import pytest

from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.keeper.disk import folder, power_failure, status
from tests.node.keeper.test_undo_log import Disk, Killed, Model, Power, call, look
from tests.support.choice import one_in

OLD = "create a, write a old, sync a"
KNOWN = {
    "an unsynced file": ("create a, write a new", {"", "a=", "a=new"}),
    "any sync keeps all names": ("create a, create b, sync b", {"a= b="}),
    "names keep their order": (f"{OLD}, create b, remove a", {"a=old", "b="}),
    "a rename can be lost": (f"{OLD}, rename a b", {"a=old", "b=old"}),
    "but not after 5 s": (f"{OLD}, rename a b, wait 5", {"b=old"}),
    "a replacement is whole": (f"{OLD}, create b, write b new, rename b a", {"a=old", "a=new"}),
    "a first version is not": ("create b, write b new, rename b a, wait 5", {"a=", "a=new"}),
    "a rewrite can be empty": (f"{OLD}, empty a, write a new", {"a=old", "a=", "a=new"}),
    "but not after its close": (f"{OLD}, empty a, write a new, close a", {"a=old", "a=new"}),
    "a rewrite is safe after 5 s": (f"{OLD}, empty a, write a new, close a, wait 5", {"a=new"}),
    "a truncate returns to the last commit": (
        f"{OLD}, empty a, write a new, close a, wait 5, empty a",
        {"a=new", "a="},
    ),
    "so does a name": ("create a, wait 5, rename a b", {"a=", "b="}),
    "a truncate keeps its place among the names": (f"{OLD}, create b, empty a", {"a=old", "a= b="}),
    "a chmod commits nothing": (f"{OLD}, rename a b, chmod b 640", {"a=old", "b=old"}),
    "nor does an fdatasync in place": (f"{OLD}, create b, put a 0 new, datasync a", {"a=new", "a=new b="}),
    "but one of an append does": (f"{OLD}, create b, write a er, datasync a", {"a=older b="}),
    "an append": (f"{OLD}, write a er, wait 29", {"a=old", "a=old\0\0", "a=older"}),
    "old content is written back": (f"{OLD}, write a er, wait 30", {"a=older"}),
    "also that of a busy file": ("create a, write a x, wait 30, write a y", {"a=x", "a=x\0", "a=xy"}),
}


def play(script: str, watched: folder.UndoableFolder, clock_ns: list[int]) -> None:
    root = watched.inodes.root
    for verb, name, *rest in map(bytes.split, script.encode().split(b",")):
        file = root if name == b"." else watched.inodes.find(root, name)
        match verb:
            case b"create":
                watched.create_entry(root, name, stat.S_IFREG | 0o600, (-1, -1), b"")
            case b"write":
                watched.write(file, os.fstat(watched.inodes.file_descriptor_for(file)).st_size, rest[0])
            case b"put":
                watched.write(file, int(rest[0]), rest[1])
            case b"sync":
                watched.sync(file)
            case b"empty":
                watched.truncate_file(file, 0)
            case b"datasync":
                watched.sync(file, is_data_only=True)
            case b"cut":
                watched.truncate_file(file, int(rest[0]))
            case b"chmod":
                watched.set_owner(file, int(rest[0], 8), -1, -1)
            case b"close":
                watched.journal.before_close(file.number)
            case b"remove":
                watched.remove_entry(root, name)
            case b"rename":
                watched.rename_entry((root, name), (root, rest[0]), 0)
            case b"wait":
                clock_ns[0] += int(name) * 10**9


def outcomes(script: str, model: DiskModel, top: Path, monkeypatch) -> set[tuple[str, bool]]:
    """Return the files that each seed leaves, and whether they are said to need the strict model."""
    found, clock_ns = set(), [10**12]
    monkeypatch.setattr(time, "monotonic_ns", lambda: clock_ns[0])
    for seed in range(40):
        (place := top / f"{model}-{seed}").mkdir()
        with Disk(place) as disk:
            play(script, folder.UndoableFolder(disk.inodes(), disk.log), clock_ns)
            if seed % 2:
                disk.log.compact_file()
        with Disk(place) as disk:
            cut = status.PowerCut(model, clock_ns[0])
            lost = power_failure.recover(disk.inodes(), disk.log, random.Random(seed), cut)
        files = " ".join(f"{path.name}={path.read_text()}" for path in sorted(place.glob("data/*")))
        found.add((files, lost.needs_strict_model))
    return found


@pytest.mark.parametrize("name", one_in(3, KNOWN))
def test_ext4_has_its_outcomes_and_all_others_are_marked(tmp_path: Path, monkeypatch, name: str) -> None:
    script, possible = KNOWN[name]
    assert outcomes(script, "ext4", tmp_path, monkeypatch) == {(files, False) for files in possible}
    for files, needs_strict_model in outcomes(script, "strict", tmp_path, monkeypatch):
        assert needs_strict_model == (files not in possible), files


def test_a_padded_file_is_never_longer_than_its_stored_header(tmp_path: Path, monkeypatch) -> None:
    """ZooKeeper begins each log in this way."""
    script = "create a, write a head, put a 20000 z, put a 4 er, wait 5"
    left = {files.replace("\0", "") for files, _ in outcomes(script, "ext4", tmp_path, monkeypatch)}
    assert left == {"a=", "a=head", "a=headerz"}
    strict = outcomes(script, "strict", tmp_path, monkeypatch)
    assert {is_marked for files, is_marked in strict if files.startswith("a=\0")} == {True}


@pytest.mark.long
def test_the_names_are_those_of_one_moment_since_the_last_sync(tmp_path: Path, monkeypatch) -> None:
    power, taken_back = Power(monkeypatch), 0
    for seed in range(60):
        rng, place = random.Random(seed), tmp_path / str(seed)
        place.mkdir()
        with Disk(place) as disk, suppress(Killed):
            model, watched = Model(place / "data"), folder.UndoableFolder(disk.inodes(), disk.log)
            power.left, moments = rng.randrange(100), [{}]
            while True:
                call(watched, model, rng)
                model.changed()
                if model.last_call == "sync":
                    moments.clear()
                moments.append(look(place / "data")[0])
        power.left = float("inf")
        model.changed()
        moments.append(look(place / "data")[0])
        with Disk(place) as disk:
            disk.recover(rng, "ext4")
        model.check(must_lose=False)
        names, _ = look(place / "data")
        assert names in moments, seed
        taken_back += names != moments[-1]
    assert taken_back


@pytest.mark.parametrize(
    ("script", "undone"),
    [
        ("create b, sync b, rename b a", "the rename of b to a"),
        ("create b, rename b a", "the replacement of a"),
        ("create b", "the creation of b"),
        ("remove a", "the removal of a"),
        ("empty a", "the truncation of a"),
        ("put a 0 new", "a write to a"),
        ("chmod a 640", "the chmod or chown of a"),
    ],
)
def test_a_power_failure_names_the_call_that_it_undid(tmp_path: Path, script: str, undone: str) -> None:
    said = set()
    for seed in range(4):
        (place := tmp_path / str(seed)).mkdir()
        with Disk(place) as disk:
            cut = status.PowerCut("ext4", time.monotonic_ns())
            play(f"{OLD}, {script}", folder.UndoableFolder(disk.inodes(), disk.log), [0])
            said.update(power_failure.recover(disk.inodes(), disk.log, random.Random(seed), cut).undone)
    assert said == {undone}
