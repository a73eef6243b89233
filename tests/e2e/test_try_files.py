"""`shoal try` leaves the user's folders as the runs of its first copy would leave them without Shoal."""

import json
import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.shoal.trial import file_steps

PROJECT = """
services:
  web: {image: "nginx:built-in", restart: always, ports: ["PORT:80"]}
  other: {image: "nginx:built-in", restart: always}
"""
SHOAL_WITH_ALL_COPIES = """
import asyncio
from unittest import mock
from shoal.cli.main import main
from shoal.trial import worker
from shoal.trial.live import hosting
from shoal.trial.stage import further_copies

async def work_once_all_copies_run(self, work=worker.CopyWorker.work):
    shared = self.copy.shared
    while shared.recorder.result.copies < shared.options.copies and not shared.recorder.result.notes:
        await asyncio.sleep(0.05)
    if self.copy.number == 1:
        await self.copy.run_tests()  # so the real folders have changed when the views are used
    await work(self)

hosting.LiveHosting.has_room, further_copies.WORTH_FACTOR = mock.AsyncMock(return_value=True), 0
hosting.LiveHosting.core_count = lambda _: 1000
worker.CopyWorker.work = work_once_all_copies_run
main()
"""
"""Shoal would start no further copy for so small a project, or on a busy machine."""


@pytest.fixture
def outside():
    """A folder that views neither copy nor cover with an overlay, and whose path is short."""
    with tempfile.TemporaryDirectory(prefix="shoal-", dir="/var/tmp") as name:
        yield Path(name)


@pytest.mark.long
@pytest.mark.usefixtures("crun")
@pytest.mark.parametrize(
    ("copies", "seed"), [pytest.param(1, 1, marks=pytest.mark.release), (3, 2)], ids=["one", "several"]
)
def test_her_folder_ends_as_the_runs_of_the_first_copy_leave_it(tmp_path, outside, copies, seed):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = str(free.getsockname()[1])
    folder, twin, home, temporary = tmp_path / "my shop", tmp_path / "twin", outside / "home", outside / "tmp"
    for path in (folder, twin, home, temporary):
        path.mkdir()
    for path in (folder, twin):
        (path / "compose.yaml").write_text(PROJECT.replace("PORT", port))
        file_steps.run_steps(path, seed, count=40)
    os.mkfifo(outside / "witness")
    tests = (
        sys.executable,
        "-S",
        file_steps.__file__,
        str(seed),
        port,
        outside / "witness",
        os.readlink("/proc/self/ns/net"),
    )
    options = "--json", "--no-local-images", f"--copies={copies}"
    environment = os.environ | {
        "SHOAL_HOME": str(outside / "shoal"),
        "XDG_CACHE_HOME": os.environ.get("XDG_CACHE_HOME") or str(Path.home() / ".cache"),
        "HOME": str(home),
        "TMPDIR": str(temporary),
    }
    with open(os.open(outside / "witness", os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0) as witness:
        command = sys.executable, "-c", SHOAL_WITH_ALL_COPIES, "try", *options, "--", *tests
        done = subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, text=True, check=False
        )
        runs = [line.split() for line in witness.read().decode().splitlines()]
        assert witness.read() == b"", "a daemon of a view still has the FIFO open"
    result = json.loads(done.stdout)
    assert (result["copies"], result["findings"], len(result["rows"]), result["stopped"]) == (
        copies,
        [],
        5,
        "",
    ), done.stderr

    real_count, digests = sum(place == "real" for place, *_ in runs), {}
    for number in range(1, len(runs) + 2):
        if number == real_count + 1:
            assert file_steps.describe(folder) == file_steps.describe(twin)
        digests[str(number)] = file_steps.digest(twin)
        file_steps.run_steps(twin, seed)
    assert all(digests[number] == found for _, number, found in runs), "a run has met another's files"
    in_views = [int(number) for place, number, _ in runs if place == "view"]
    assert in_views.count(min(in_views, default=0)) == copies - 1, "each view begins with the same snapshot"
    assert (len(in_views) > copies - 1) == (copies > 1), "views have also made experiments"
    assert [(path / "log").read_text() for path in (home, temporary)] == ["real\n" * real_count] * 2
    assert list((outside / "shoal").glob("play*")) == []
