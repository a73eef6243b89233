"""Two copies of a project with a built image run on live clusters, and their tests meet only their own."""

import socket

import pytest

from shoal.cli.try_runs import terminal_progress
from shoal.trial.entry import ProjectTrial
from shoal.trial.live.hosting import run_experiments_on_live_cluster
from shoal.trial.options import TryCommandOptions
from shoal.trial.stage.probes import choose_tests
from tests.support.waiting import TIMEOUT_S

PROJECT = """
services:
  web:
    build: .
    command: [sh, -c, "cat /built /proc/sys/kernel/random/uuid >/tmp/index.html; busybox httpd -f -h /tmp"]
    ports: ["PORT:80"]
"""
DOCKERFILE = "FROM busybox:built-in\nRUN cat /proc/sys/kernel/random/uuid >/built\n"
TESTS = "until curl -sf --noproxy '*' localhost:PORT >>seen; do sleep 0.1; done; cat seen"


@pytest.mark.long
@pytest.mark.usefixtures("crun", "lab_home")
def test_copies_share_their_image_but_neither_localhost_nor_files(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    (tmp_path / "compose.yaml").write_text(PROJECT.replace("PORT", str(port)))
    (tmp_path / "Dockerfile").write_text(DOCKERFILE)
    options = TryCommandOptions(command=("sh", "-c", TESTS.replace("PORT", str(port))), folder=str(tmp_path))
    trial = ProjectTrial.prepare([tmp_path], options, {}, terminal_progress(), local_images=False)
    runner, output = trial.runner, trial.output
    seen = []

    async def test_in(stage):
        seen.append((await stage.run_tests(await choose_tests(stage, options), TIMEOUT_S)).output.split())

    async def run(hosting):
        async with hosting.start_first_copy() as first:
            assert hosting.reason_for_one_copy() == ""
            await hosting.prepare_further_copies()
            await test_in(first)
        async with hosting.further_cluster() as start, start() as second:
            await test_in(second)
            socket.create_server(("127.0.0.1", port)).close()

    runner.run = run
    run_experiments_on_live_cluster(runner, output, lambda _: None, local_images=False)
    (first_build, first_start), (second_build, second_start) = seen
    assert (first_build == second_build, first_start == second_start) == (True, False)
    assert (tmp_path / "seen").read_text().split() == [first_build, first_start]
