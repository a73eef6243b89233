"""Compares the ext4 model with this kernel's ext4 on a loop device, in both directions, on seeded scripts.

A copy of the mounted image is what a power failure leaves. Each script has four copies: with and without a
commit of the journal, and with and without a writeback. Zeros at the end of a file are not compared, because
the model does not know when the size of an append within a block is committed.
"""

import ctypes
import os
import random
import shutil
import subprocess
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from shoal.node.disk_faults.torn_files import BLOCK_BYTES
from shoal.node.keeper.disk import folder
from tests.node.keeper.test_ext4 import play
from tests.node.keeper.test_undo_log import Disk

pytestmark = pytest.mark.long
SEEDS, DRAWS_MIN, DRAWS_MAX = 60, 20, 1000
WAIT, WRITE_AND_WAIT = 1, 7
"""Flags of sync_file_range(2), which never commits the journal."""

Files = dict[tuple[str, int], bytes]
"""The content of each file, by its name and mode."""


def draw_script(seed: int) -> str:
    """Return five random changes of three synced files. Odd seeds write less than a block."""
    rng, unit = random.Random(seed), 100 if seed % 2 else BLOCK_BYTES
    calls = [f"create {name}, write {name} {name * 2 * unit}, sync {name}" for name in "abw"]
    names, untouched = {"a", "b"}, {"a", "b"}
    for letter in "VWXYZ":
        name, new, data = rng.choice(sorted(names)), f"new{letter}", letter * unit
        ways = {
            "rewrite": f"empty {name}, write {name} {data}, close {name}",
            "replace": f"create t, write t {data}, {rng.choice(('', 'sync t, '))}rename t {name}",
            "append": f"write {name} {data}",
            "empty": f"empty {name}, close {name}",
            "create": f"create {new}, write {new} {data}",
            "rename": f"rename {name} {new}",
            "chmod": f"chmod {name} 6{rng.randrange(8)}4",
            "log": f"put w 0 {data}, datasync w",
            "sync": rng.choice(
                ("sync .", f"write {name} {data}, sync {name}", f"write w {data}, datasync w")
            ),
        }
        if len(names) > 1:
            ways["remove"] = f"remove {name}"
        # On top of unsynced content, the model loses less: see docs/reference/experiments/disks.md.
        if name in untouched:
            ways |= {"overwrite": f"put {name} 0 {data}", "cut": f"cut {name} {unit}"}
        way = rng.choice(sorted(ways))
        calls.append(ways[way])
        if way not in ("create", "chmod", "log"):
            untouched.discard(name)
        if way in ("rename", "remove"):
            names.remove(name)
        if way in ("rename", "create"):
            names.add(new)
    return ", ".join(calls)


def play_on_ext4(script: str, top: Path, flags: int = WAIT) -> None:
    """Play a script. A file gets a sync_file_range with ``flags`` before it is deleted."""
    opened = {".": os.open(top, os.O_RDONLY)}
    for verb, name, *rest in map(str.split, script.split(",")):
        if name not in opened:
            opened[name] = os.open(top / name, os.O_RDWR | os.O_CREAT, 0o600)
        file = opened[name]
        match verb:
            case "write" | "put":
                os.pwrite(file, rest[-1].encode(), int(rest[0]) if verb == "put" else os.fstat(file).st_size)
            case "sync":
                os.fsync(file)
            case "datasync":
                os.fdatasync(file)
            case "empty" | "cut":
                os.ftruncate(file, int(rest[0]) if rest else 0)
            case "chmod":
                os.chmod(file, int(rest[0], 8))
            case "remove":
                sync_ranges([top / name], flags)
                os.remove(top / name)
            case "rename":
                sync_ranges([top / rest[0]], flags)
                os.rename(top / name, top / rest[0])
        if verb != "empty":  # its close would start a writeback
            os.close(opened.pop(name))
            sync_ranges(top.iterdir(), WAIT)
    for file in opened.values():
        os.close(file)


def sync_ranges(paths: Iterable[Path], flags: int) -> None:
    for path in filter(Path.is_file, paths):
        with path.open() as file:
            assert not ctypes.CDLL(None).sync_file_range(file.fileno(), *[ctypes.c_int64(0)] * 2, flags)


def files_in(top: Path) -> Files:
    paths = filter(Path.is_file, top.iterdir())
    return {(path.name, path.stat().st_mode): path.read_bytes().rstrip(b"\0") for path in paths}


@contextmanager
def mounted_copy(image: Path, copy: Path) -> Iterator[Path]:
    shutil.copyfile(image, copy)
    (top := copy.with_suffix(".mount")).mkdir(exist_ok=True)
    # With the default interval, a busy machine could commit within a script.
    subprocess.run(["mount", "-t", "ext4", "-o", "loop,commit=600", copy, top], check=True)
    try:
        yield top
    finally:
        subprocess.run(["umount", top], check=True)
        copy.unlink()


def left_by_ext4(script: str, empty: Path, flags: int) -> Iterator[Files]:
    """Yield what a power failure leaves before the next commit, and after it."""
    with mounted_copy(empty, image := empty.with_name("used")) as top:
        play_on_ext4(script, top, flags)
        sync_ranges(top.iterdir(), flags)
        for _ in range(2):
            with mounted_copy(image, empty.with_name("crashed")) as recovered:
                yield files_in(recovered)
            play_on_ext4("sync .", top)


def left_by_model(script: str, place: Path, draw: int) -> Files:
    place.mkdir()
    with Disk(place) as disk:
        play(script, folder.UndoableFolder(disk.inodes(), disk.log), [0])
    with Disk(place) as disk:
        disk.recover(random.Random(draw), "ext4")
    left = files_in(place / "data")
    shutil.rmtree(place)
    return left


def is_partly_written(left: Files, unwritten: Files, written: Files) -> bool:
    """Return whether a writeback passes through ``left``, if it can write its blocks in any order."""
    if left.keys() != written.keys():
        return False
    for key, content in left.items():
        shortest, longest = sorted((len(unwritten[key]), len(written[key])))
        if not shortest <= len(content) <= longest:
            return False
        for at in range(0, len(content), BLOCK_BYTES):
            if not any(
                real[key].startswith(content[at : at + BLOCK_BYTES], at) for real in (unwritten, written)
            ):
                return False
    return True


def each_file(files: Files) -> set[tuple]:
    """Return each file together with the listing. Files are written back independently of each other."""
    return {(frozenset(files), *file) for file in files.items()}


@pytest.fixture(scope="module")
def empty_image(tmp_path_factory: pytest.TempPathFactory, needs_root: None) -> Path:
    if not (shutil.which("mkfs.ext4") and os.path.exists("/dev/loop-control")):
        pytest.skip("it needs the package e2fsprogs, and loop devices")
    image = tmp_path_factory.mktemp("ext4") / "empty"
    subprocess.run(["mkfs.ext4", "-q", "-b4096", "-Elazy_itable_init=0", image, "8M"], check=True)
    return image


@pytest.mark.parametrize("seed", range(SEEDS))
def test_the_model_leaves_what_ext4_leaves(empty_image: Path, tmp_path: Path, monkeypatch, seed: int) -> None:
    script = draw_script(seed)
    print(*(call[:14] for call in script.split(",")), sep=",")
    sudden, committed = left_by_ext4(script, empty_image, WAIT)
    written, complete = left_by_ext4(script, empty_image, WRITE_AND_WAIT)
    monkeypatch.setattr(time, "monotonic_ns", lambda: 10**12)
    missing, has_sudden = each_file(committed) | each_file(complete), False
    for draw in range(DRAWS_MAX):
        left = left_by_model(script, tmp_path / "model", draw)
        is_real = is_partly_written(left, sudden, written) or is_partly_written(left, committed, complete)
        assert is_real, f"ext4 does not leave the files of draw {draw}"
        missing -= each_file(left)
        has_sudden |= left == sudden
        if has_sudden and not missing and draw >= DRAWS_MIN:
            return
    assert has_sudden, "the model never leaves what ext4 leaves without a commit"
    assert not missing, "the model never leaves what ext4 leaves after a commit"
