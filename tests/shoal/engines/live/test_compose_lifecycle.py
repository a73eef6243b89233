"""A project on several hosts gets what `docker compose` gives it on one, also in a new container."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.docker import api
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.replacement import ContainerReplacer
from shoal.docker.deployment.set_up import set_up
from shoal.docker.environment import docker_environment_for_socket
from shoal.engines.live.compose.runner import ComposeProjectRunner
from shoal.engines.live.interrupts import run_until_interrupt
from shoal.engines.live.play import temporary_cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.runs.run import Run
from shoal.scenario.schema.model import Scenario

pytestmark = [pytest.mark.slow, pytest.mark.long, pytest.mark.usefixtures("crun", "docker_cli")]
COMPOSE = str(Path(sys.executable).with_name("docker-compose"))  # Debian's Compose has no hooks yet
HOOKS = """
services:
  optional: {image: "alpine:built-in", command: ["false"]}
  web:
    image: alpine:built-in
    init: true
    command: [sleep, "600"]
    depends_on: {optional: {condition: service_completed_successfully, required: false}}
    scale: 3
    labels: {shoal.data: ""}
    volumes: [".:/out"]
    secrets: [{source: token, mode: 0440}]
    configs: [{source: greeting, target: /etc/deep/greeting}]
    pre_start: [{command: [sh, -c, "echo pre_start$$MARK >>/out/hooks"], environment: {MARK: "!"}}]
    post_start:
      - {command: [sh, -c, "echo post_start$$MARK >>hooks"], working_dir: /out, environment: {MARK: "!"}}
    pre_stop: [{command: [sh, -c, "echo pre_stop >>/out/hooks"]}]
secrets: {token: {environment: TOKEN_OF_HOOKS}}
configs: {greeting: {content: hello}}
"""
MANY_KEYS = """
services:
  web:
    image: alpine:built-in
    annotations: {a: b}
    cap_add: [NET_ADMIN]
    cap_drop: [MKNOD]
    cgroup: private
    entrypoint: [sleep]
    command: ["600"]
    dns: [127.0.0.9]
    dns_opt: ["ndots:2"]
    dns_search: [shop.test]
    domainname: shop.test
    environment: {PRICE: $$5}
    expose: [81]
    extra_hosts: ["far:127.0.0.8"]
    group_add: ["7"]
    healthcheck: {test: ["CMD", "true"], interval: 1h, start_interval: 100ms, start_period: 1m, retries: 2}
    hostname: front
    init: true
    logging: {driver: local, options: {max-size: 1m}}
    networks: {default: {ipv4_address: 10.94.0.9, mac_address: "02:00:00:00:00:09", aliases: [www]}}
    read_only: true
    restart: on-failure:3
    security_opt: [no-new-privileges]
    shm_size: 8m
    stdin_open: true
    stop_grace_period: 1s
    stop_signal: SIGINT
    sysctls: {net.core.somaxconn: "77"}
    tmpfs: ["/t:size=1m"]
    tty: true
    ulimits: {nofile: {soft: 100, hard: 200}}
    user: "0:0"
    volumes: [{type: tmpfs, target: /u, tmpfs: {size: 1m, mode: 0700}}]
    working_dir: /tmp
networks:
  default:
    labels: {tier: $$front}
    ipam:
      options: {a: b}
      config:
        - {subnet: 10.93.0.0/24, gateway: 10.93.0.254, aux_addresses: {one: 10.93.0.1, two: 10.93.0.2}}
        - {subnet: 10.94.0.0/24, gateway: 10.94.0.254}
"""


@pytest.fixture
def play(tmp_path, monkeypatch):
    """Start a project on two hosts, await steps(testbed, docker), and remove the project."""
    for module in "docker.compose.program.project_files", "engines.live.compose.runner":
        monkeypatch.setattr(f"shoal.{module}.compose_command", lambda: (COMPOSE,))

    def play(text, place, steps):
        (file := tmp_path / "compose.yaml").write_text(text)
        scenario = Scenario(title="", nodes=2, compose=str(file), place=place)
        project = DeployableComposeProject.from_compose_model(read_model(file), scenario)
        assert list(project.find_scenario_errors(scenario)) == []
        scenario = project.add_networks_and_client_container(scenario)

        async def start_and_remove(cluster):
            async with LiveTestbed(cluster, observes=False) as testbed:
                run, running = Run(scenario, testbed), ComposeProjectRunner(project, testbed, print)
                testbed.undo_first.append(running.compose_down)
                await set_up(scenario, testbed, run.docker, running.build_and_start_services)
                await steps(testbed, run.docker)

        with temporary_cluster(scenario, lambda _: None) as cluster:
            run_until_interrupt(start_and_remove(cluster))

    return play


def test_hooks_run_and_files_are_copied_as_under_compose(play, tmp_path):
    (tmp_path / ".env").write_text("TOKEN_OF_HOOKS='pa$word'")

    def hooks():
        ran = (tmp_path / "hooks").read_text().split()
        (tmp_path / "hooks").write_text("")
        return ran

    async def steps(testbed, docker):
        assert hooks() == ["pre_start!", *["post_start!"] * 3]
        replacer = ContainerReplacer(testbed, docker)
        await replacer.replace_container("web")
        assert hooks() == ["pre_stop", "post_start!"], "other replicas run, so there is no pre_start"
        show = "cat /run/secrets/token /etc/deep/greeting; stat -c ' %a' /run/secrets/token"
        assert (await docker.execute("web", ("sh", "-c", show))).text == "pa$wordhello 440\n"
        await docker.change_state("web-2", "restart")
        assert hooks() == ["pre_stop", "post_start!"]
        await docker.change_state("web-2", "kill")
        await docker.change_state("web-3", "stop")
        assert hooks() == ["pre_stop"]
        await replacer.replace_container("web")
        assert hooks() == ["pre_stop", "pre_start!", "post_start!"]

    play(HOOKS, {"web": ("node-1", "node-2")}, steps)
    assert set(hooks()) == {"pre_stop"}


def test_a_container_and_its_network_have_the_settings_that_compose_gives_them(play, tmp_path):
    def settings(container, network):
        (endpoint,) = container["NetworkSettings"]["Networks"].values()
        subnets = [(block["Subnet"], block["Gateway"]) for block in network["IPAM"]["Config"]]
        return {
            **container["Config"],
            **container["HostConfig"],
            **dict.fromkeys(("Labels", "NetworkMode")),
            "Env": sorted(container["Config"]["Env"]),
            "endpoint": [endpoint["IPAMConfig"], endpoint["MacAddress"], "www" in endpoint["Aliases"]],
            "network": [
                subnets,
                network["IPAM"]["Options"]["a"],
                network["Labels"]["tier"],
            ],
        }

    async def steps(testbed, docker):
        async def show(call):
            return await api.send(testbed, "node-2", call.whole())

        ours = settings(
            await show(api.containers.inspect("web")), await show(api.networks.inspect("play_default"))
        )
        assert (await docker.container_addresses("client"))[0] not in ("10.93.0.1", "10.93.0.2")
        # Compose itself gets an overlay too, since a bridge has only one subnet.
        override = json.dumps({"networks": {"default": {"driver": "overlay", "attachable": True}}})
        (tmp_path / "compose.override.yaml").write_text(override)
        (tmp_path / "compose.yaml").write_text(MANY_KEYS.replace("10.9", "10.8"))
        environment = docker_environment_for_socket(testbed.configs["node-1"].socket_path)
        subprocess.run([COMPOSE, "-p", "own", "up", "-d"], cwd=tmp_path, env=environment, check=True)  # noqa: ASYNC221
        calls = api.containers.inspect("own-web-1"), api.networks.inspect("own_default")
        theirs = settings(*[await api.send(testbed, "node-1", call.whole()) for call in calls])
        assert json.loads(json.dumps(ours)) == json.loads(json.dumps(theirs).replace("10.8", "10.9"))

    play(MANY_KEYS, {"web": "node-2"}, steps)
