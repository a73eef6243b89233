"""The removal of a project does what `docker compose down` does."""

import sys
from pathlib import Path

import pytest

from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.deployment.set_up import set_up
from shoal.engines.live.compose.runner import ComposeProjectRunner
from shoal.engines.live.interrupts import run_until_interrupt
from shoal.engines.live.play import temporary_cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.runs.run import Run
from shoal.scenario.schema.model import Scenario

PROJECT = """
services:
  app:
    image: alpine:built-in
    command: [sleep, "600"]
    volumes: [".:/out"]
    pre_stop: [{command: [touch, /out/stopped]}]
"""


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("crun", "docker_cli")
def test_pre_stop_hooks_run(tmp_path, monkeypatch):
    command = (str(Path(sys.executable).with_name("docker-compose")),)  # Debian's Compose has no hooks yet
    for module in "docker.compose.program.project_files", "engines.live.compose.runner":
        monkeypatch.setattr(f"shoal.{module}.compose_command", lambda: command)
    (file := tmp_path / "compose.yaml").write_text(PROJECT)
    scenario = Scenario(title="", nodes=1, compose=str(file))
    project = DeployableComposeProject.from_compose_model(read_model(file), scenario)
    scenario = project.add_networks_and_client_container(scenario)

    async def start_and_remove(cluster):
        async with LiveTestbed(cluster, observes=False) as testbed:
            run, running = Run(scenario, testbed), ComposeProjectRunner(project, testbed, print)
            testbed.undo_first.append(running.compose_down)
            await set_up(scenario, testbed, run.docker)
            await running.build_and_start_services(run.docker)

    with temporary_cluster(scenario, lambda _: None) as cluster:
        run_until_interrupt(start_and_remove(cluster))
    assert (tmp_path / "stopped").exists()
