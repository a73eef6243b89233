"""A simulated disk fails as a data folder does: both meet the same cases."""

import base64
import json
import random
import zlib
from pathlib import Path

import pytest

import shoal
from shoal.engines.simulator.kernel import durable_folder
from tests.support import full_disk
from tests.support.torn_files import KNOWN, check, random_case

PROGRAM = """
import base64, json, os, sys, zlib
cases = json.loads(sys.argv[1])
if os.path.exists("/0"):
    for name in range(len(cases)):
        print(base64.b64encode(zlib.compress(open(f"/{name}", "rb").read())).decode())
    sys.exit()
for name, (size, _) in enumerate(cases):
    open(f"/{name}", "wb", 0).write(b"A" * size)
os.sync()
for name, (_, calls) in enumerate(cases):
    file, way = open(f"/{name}", "r+b"), name % 3
    for index, (kind, at, length) in enumerate(calls):
        data = bytes([66 + index]) * length
        if kind == "allocate": os.posix_fallocate(file.fileno(), at, length)
        elif kind == "write" and way: os.pwrite(file.fileno(), data, at)
        elif kind == "write": file.seek(at), file.write(data), file.flush()
        elif way == 0: file.truncate(at)
        elif way == 1: os.ftruncate(file.fileno(), at)
        elif at: os.truncate(f"/{name}", at)
        else: open(f"/{name}", "w").close()
"""


@pytest.mark.slow
@pytest.mark.usefixtures("jails")
@pytest.mark.long
def test_a_power_failure_leaves_what_a_real_disk_can() -> None:
    known = [case for case, _ in KNOWN.values() for _ in range(120)]
    cases = known + [random_case(random.Random(seed)) for seed in range(150)]
    with shoal.simulated(nodes=1, seed=1) as swarm:
        box = swarm.run("box", "python", "-c", PROGRAM, json.dumps(cases), image="python")
        box.wait()
        swarm.kill("node-1")
        swarm.start("node-1")
        box.start()
        box.wait()
        left = [zlib.decompress(base64.b64decode(line.text)) for line in box.logs]
    for case, content in zip(cases, left, strict=True):
        check(case, content)
    for place, (name, (_, outcomes)) in enumerate(KNOWN.items()):
        assert set(left[place * 120 :][:120]) == outcomes, name


@pytest.mark.slow
@pytest.mark.usefixtures("jails")
def test_a_full_disk_refuses_only_new_blocks() -> None:
    with shoal.simulated(nodes=1) as swarm:
        box = swarm.run("box", image="python")
        assert box.execute("python", "-c", full_disk.BEFORE).code == 0
        swarm.do("disk", container="box", full=True, seconds=60)
        assert box.execute("python", "-c", full_disk.WHILE_FULL).text.strip() == "right"


def test_removed_files_that_can_return_have_a_limit(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(durable_folder, "UNDO_BYTES_MAX", 8000)
    (data := tmp_path / "data").mkdir()
    record = durable_folder.FolderSyncTracker(data, {})
    for name in range(60):
        (data / str(name)).write_bytes(bytes(1000))
        record.record_sync(f"/{name}")
        (data / str(name)).rename(tmp_path / str(name))  # no other file gets its inode
    record.simulate_power_failure(random.Random(0))
    assert 0 < len(list(data.iterdir())) <= 10
