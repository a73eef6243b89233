"""A service that runs tests once waits for them; a service that serves keeps its program."""

import contextlib

import pytest

from shoal.docker import api
from shoal.docker.compose.idle import ALL_PROFILES, command_in_service
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.deployment.set_up import set_up
from shoal.engines.live.compose.runner import ComposeProjectRunner
from shoal.engines.live.interrupts import run_until_interrupt
from shoal.engines.live.play import temporary_cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.runs.run import Run
from shoal.scenario.schema.model import ExecStep, Scenario
from shoal.scenario.schema.values import Seconds
from shoal.testbed.interface import StepFailed
from shoal.trial.live.tests_service import (
    start_with_tests_service,
    with_tests_service,
)
from shoal.trial.stage.junit_files import JUnitFiles
from shoal.trial.stage.start_logs import describe_containers

PROJECT = """
services:
  tests:
    image: alpine:built-in
    entrypoint: [sh, -c]
    command: ["echo no db; echo no db; exit $$((1 + 2))"]
    volumes: ["out:/out"]
volumes: {out: {}}
"""


@pytest.mark.parametrize(
    ("service", "command", "is_idle"),
    [
        ({}, (), True),
        ({"command": ["pytest"]}, ("pytest", "-x"), True),
        ({"command": ["python", "app.py"]}, ("python", "test.py"), False),
        ({"command": ["app"], "ports": [{"target": 80}]}, ("app", "test"), False),
        ({"command": ["app"], "restart": "always"}, ("app", "test"), False),
    ],
)
def test_which_service_is_idle_from_the_start(service, command, is_idle):
    assert bool(with_tests_service({"services": {"it": service}}, "it", command)[1]) == is_idle


def test_a_service_with_a_profile_brings_only_what_it_needs():
    services = {"tests": {"depends_on": {"mock": {}}, "networks": {"inner": None}}, "mock": {}, "other": {}}
    whole = {"services": services, "networks": {"inner": {}, "outer": {}}}
    model, idle = with_tests_service({"services": {}, ALL_PROFILES: whole}, "tests", ("pytest",))
    assert ([*model["services"]], [*model["networks"]], idle) == (["tests", "mock"], ["inner"], ("tests",))


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("crun", "docker_cli")
def test_a_program_that_ends_is_described_or_becomes_the_tests(tmp_path):
    (file := tmp_path / "compose.yaml").write_text(PROJECT)
    scenario = Scenario(title="", nodes=1, compose=str(file))
    project = DeployableComposeProject.from_compose_model(read_model(file), scenario)
    scenario = project.add_networks_and_client_container(scenario)

    async def start_twice(cluster):
        async with LiveTestbed(cluster, observes=False) as testbed:
            run, running = Run(scenario, testbed), ComposeProjectRunner(project, testbed, print)
            testbed.undo_first.append(running.compose_down)
            await set_up(scenario, testbed, run.docker)
            with contextlib.suppress(StepFailed):  # it fails only if the program has ended by then
                await running.build_and_start_services(run.docker)
            await run.docker.send_to_host_of("tests", api.containers.wait("tests"))
            assert await describe_containers(run) == "tests: exited, exit code 3\n  no db"

            assert await running.compose_down() == []
            assert not (await api.send(testbed, "node-1", api.volumes.ls())).volumes
            await start_with_tests_service(running, "tests", run.docker)
            for given, code in ((), 3), (("exit 7",), 7):
                command = await command_in_service(testbed, running.project, "tests", given)
                assert (await run.docker.execute("tests", command)).code == code

            step = ExecStep(at=Seconds(), container="tests", command=())
            await (files := JUnitFiles(run.docker, step, "/out")).start()
            for _ in range(3):
                write = """echo '<testsuite><testcase name="a"/></testsuite>' >/out/r.xml"""
                await run.docker.execute("tests", ("sh", "-c", write))
                assert (await files.read_new()).passed == ("a",)

    with temporary_cluster(scenario, lambda _: None) as cluster:
        run_until_interrupt(start_twice(cluster))
