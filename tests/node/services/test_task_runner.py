"""What a node does for the tasks that the leader gives it."""

import asyncio
from typing import Any

import msgspec
import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.containers.containers import Containers
from shoal.node.errors import Unavailable
from shoal.node.model.container import ContainerSpec, ExecSpec
from shoal.node.model.network import NetworkSpec
from shoal.node.model.service_spec import (
    DnsConfig,
    NetworkAttachment,
    ServiceEndpointSpec,
    ServicePort,
    TaskContainerSpec,
    TaskSpec,
)
from shoal.node.services.task_controller import STARTS_MAX
from tests.node.services.asking import ask
from tests.node.services.assigning import (
    SLEEPS,
    assign,
    becomes,
    cache,
    containers,
    delete,
    play,
    status,
    write,
)


def test_a_task_runs_where_it_was_assigned_and_ends_when_that_is_desired() -> None:
    async def scenario(world: World) -> None:
        task = await assign(world, "node-2")
        running = await becomes(world, task, "running")
        assert (running.message, running.error, running.pid > 0) == ("started", "", True)
        assert containers(world, "node-2") == {"web.1.t1": "running"}
        assert not containers(world, "node-1") | containers(world, "node-3")
        await write(world, task, desired="shutdown")
        assert (await becomes(world, task, "shutdown")).message == "shutdown"
        assert containers(world, "node-2") == {"web.1.t1": "exited"}
        await delete(world, task)
        await world.clock.sleep(1)
        assert not containers(world, "node-2")

    play(scenario)


def test_a_replacement_is_prepared_and_waits_until_it_may_run() -> None:
    async def scenario(world: World) -> None:
        task = await assign(world, "node-2", desired="ready")
        assert (await becomes(world, task, "ready")).message == "prepared"
        await world.clock.sleep(5)
        assert containers(world, "node-2") == {"web.1.t1": "created"}
        await write(world, task, desired="running")
        await becomes(world, task, "running")
        unused = await assign(world, "node-2", id="t2", desired="ready")
        await becomes(world, unused, "ready")
        await write(world, unused, desired="shutdown")
        await becomes(world, unused, "shutdown")
        assert containers(world, "node-2") == {"web.1.t1": "running", "web.1.t2": "created"}

    play(scenario)


NO_IMAGE = "No such image: nosuchimage:9 (see: docker image ls)"


@pytest.mark.parametrize(
    ("spec", "state", "message", "error"),
    [
        (SLEEPS, "failed", "started", "task: non-zero exit (137)"),
        ({"args": ("sh", "-c", "exit 3")}, "failed", "started", "task: non-zero exit (3)"),
        ({"args": ("true",)}, "complete", "finished", ""),
        ({"image": "nosuchimage:9"}, "rejected", "preparing", NO_IMAGE),
        ({"stop_signal": "SIGNO"}, "rejected", "preparing", "invalid signal: SIGNO"),
        ({"command": ("/nosuch",)}, "failed", "starting", "starting container failed: "),
    ],
)
def test_a_task_says_how_it_has_ended(spec: Any, state: str, message: str, error: str) -> None:
    async def scenario(world: World) -> None:
        by_hand = spec is SLEEPS
        wanted = SLEEPS if by_hand else msgspec.structs.replace(SLEEPS, **spec)
        task = await assign(world, "node-2", wanted)
        if by_hand:
            await becomes(world, task, "running")
            await world.running_agent("node-2").containers.remove("web.1.t1", force=True)
        told = await becomes(world, task, state)
        assert (told.message, told.error[: len(error)]) == (message, error)
        assert bool(told.error) == bool(error)

    play(scenario)


def test_tasks_go_on_while_the_store_is_away() -> None:
    async def scenario(world: World) -> None:
        brief = msgspec.structs.replace(SLEEPS, args=("sleep", "8"))
        tasks = [await assign(world, "node-2"), await assign(world, "node-2", brief, id="t2")]
        for task in tasks:
            await becomes(world, task, "running")
        cut = FaultInjectionRequest(Partition(), Scope(planes=(Plane.STORE,)), 15.0)
        world.running_agent("node-2").faults.inject_fault(cut, world.clock.now())
        await world.clock.sleep(12)
        assert containers(world, "node-2") == {"web.1.t1": "running", "web.1.t2": "exited"}
        assert [status(world, task).state for task in tasks] == ["running", "running"]
        await becomes(world, tasks[1], "complete")
        assert status(world, tasks[0]).state == "running"

    play(scenario)


def test_tasks_end_with_their_node() -> None:
    async def scenario(world: World) -> None:
        task = await assign(world, "node-2")
        await becomes(world, task, "running")
        gone = await assign(world, "node-2", id="t2")
        await becomes(world, gone, "running")
        await world.kill_node("node-2")
        await world.clock.sleep(5)
        assert status(world, task).state == "running"
        await delete(world, gone)
        await world.start("node-2")
        told = await becomes(world, task, "failed")
        assert told.error == "task: non-zero exit (255)"
        assert containers(world, "node-2") == {"web.1.t1": "exited"}

    play(scenario)


def test_a_task_runs_when_its_health_check_has_succeeded_and_fails_with_it() -> None:
    async def scenario(world: World) -> None:
        check = {"Test": ["CMD-SHELL", "test ! -e /broken"], "Interval": 2 * 10**9, "Retries": 1}
        task = await assign(world, "node-2", msgspec.structs.replace(SLEEPS, healthcheck=check))
        await becomes(world, task, "starting")
        await world.clock.sleep(1)
        assert status(world, task).state == "starting"
        began = (await becomes(world, task, "running")).since
        agent = world.running_agent("node-2")
        breaks = await agent.execs.create("web.1.t1", ExecSpec(command=("touch", "/broken")))
        await agent.execs.start(breaks, console_size=(0, 0))
        async with asyncio.timeout(20):
            await cache(world).wait_until(lambda view: status(world, task).leaving)
        assert (status(world, task).state, status(world, task).since) == ("running", began)
        told = await becomes(world, task, "failed")
        assert told.error == "task: non-zero exit (137): dockerexec: unhealthy container"

    play(scenario)


def test_a_task_publishes_ports_of_its_own_host() -> None:
    async def scenario(world: World) -> None:
        ports = (
            ServicePort(protocol="tcp", target_port=80, published_port=8080, publish_mode="host"),
            ServicePort(protocol="tcp", target_port=81, publish_mode="host"),
        )
        spec = TaskContainerSpec(image="nginx")
        task = await assign(world, "node-2", spec, endpoint=ServiceEndpointSpec(ports=ports))
        told = await becomes(world, task, "running")
        assert [(port.target_port, port.published_port) for port in told.ports] == [
            (80, 8080),
            (80, 8080),
            (81, 32768),
            (81, 32768),
        ]

    play(scenario)


def test_a_task_is_in_the_networks_of_its_service() -> None:
    async def scenario(world: World) -> None:
        back, _ = await world.running_agent("node-1").controller.create(
            NetworkSpec(name="back", driver="overlay")
        )
        template = TaskSpec(networks=(NetworkAttachment(target=back, aliases=("db",)),))
        ports = (ServicePort(protocol="tcp", target_port=80, published_port=8080),)
        task = await assign(
            world, "node-2", template=template, endpoint=ServiceEndpointSpec(ports=ports), slot=0
        )
        await becomes(world, task, "running")
        view = cache(world).view
        own = [endpoint for endpoint in view.endpoints_on_node("node-2").values() if endpoint.task]
        assert [
            (view.networks[endpoint.network].name, endpoint.task, endpoint.interface) for endpoint in own
        ] == [
            ("ingress", "t1", "eth0"),
            ("back", "t1", "eth2"),
        ]
        assert f"web.{task.node}.t1" in own[1].dns_names

    play(scenario)


def test_a_container_gets_what_its_service_asks_for() -> None:
    async def scenario(world: World) -> None:
        spec = TaskContainerSpec(
            image="alpine",
            args=("sleep", "100000"),
            hostname="{{.Node.Hostname}}-{{.Task.Slot}}",
            env=("NAME={{.Service.Name}}",),
            dir="/tmp",
            user="33",
            labels={"a": "b"},
            stop_signal="SIGUSR1",
            stop_grace_period=3 * 10**9,
            mounts=({"Type": "volume", "Source": "data-{{.Task.Slot}}", "Target": "/data"},),
            hosts=("10.1.1.1 db more",),
            dns_config=DnsConfig(nameservers=("10.9.9.9",), search=("example.org",)),
            init=True,
            read_only=True,
            capability_add=("CAP_NET_ADMIN",),
            sysctls={"net.ipv4.ip_forward": "1"},
            ulimits=({"Name": "nofile", "Soft": 10, "Hard": 20},),
            privileges={"NoNewPrivileges": True, "Seccomp": {"Mode": "unconfined"}},
        )
        task = await assign(world, "node-2", spec, slot=3)
        await becomes(world, task, "running")
        shown = await ask(world, "GET", "/containers/web.3.t1/json", node="node-2")
        config, host = shown["Config"], shown["HostConfig"]
        assert (config["Hostname"], config["WorkingDir"], config["User"]) == ("node-2-3", "/tmp", "33")
        assert (config["StopSignal"], config["StopTimeout"]) == ("SIGUSR1", 3)
        assert "NAME=web" in config["Env"]
        assert config["Labels"] == {
            "a": "b",
            "com.docker.swarm.node.id": task.node,
            "com.docker.swarm.service.id": "s1",
            "com.docker.swarm.service.name": "web",
            "com.docker.swarm.task": "",
            "com.docker.swarm.task.id": "t1",
            "com.docker.swarm.task.name": "web.3.t1",
        }
        assert [mount["Name"] for mount in shown["Mounts"]] == ["data-3"]
        assert (host["ExtraHosts"], host["Dns"], host["DnsSearch"]) == (
            ["db:10.1.1.1"],
            ["10.9.9.9"],
            ["example.org"],
        )
        assert (host["Init"], host["ReadonlyRootfs"], host["CapAdd"]) == (True, True, ["CAP_NET_ADMIN"])
        assert (host["Sysctls"], host["Ulimits"]) == (spec.sysctls, [dict(spec.ulimits[0])])
        assert host["SecurityOpt"] == ["no-new-privileges=true", "seccomp=unconfined"]
        assert host["RestartPolicy"]["Name"] == "no"

    play(scenario)


@pytest.mark.parametrize("network", ["bridge", "host"])
def test_a_service_can_use_a_network_of_each_node(network: str) -> None:
    async def scenario(world: World) -> None:
        await ask(world, "GET", f"/networks/{network}?scope=swarm")
        template = TaskSpec(networks=(NetworkAttachment(target=network),))
        task = await assign(world, "node-2", template=template)
        await becomes(world, task, "running")
        shown = await ask(world, "GET", "/containers/web.1.t1/json", node="node-2")
        assert shown["HostConfig"]["NetworkMode"] == network
        assert list(shown["NetworkSettings"]["Networks"]) == [network]

    play(scenario)


def test_a_task_leaves_its_service_before_it_is_told_to_stop() -> None:
    async def scenario(world: World) -> None:
        back, _ = await world.running_agent("node-1").controller.create(
            NetworkSpec(name="back", driver="overlay")
        )
        template = TaskSpec(networks=(NetworkAttachment(target=back),))
        heeds = TaskContainerSpec(image="nginx")
        tasks = [
            await assign(world, "node-2", heeds, id="found", template=template),
            await assign(world, "node-2", heeds, id="alone"),
        ]
        for task in tasks:
            await becomes(world, task, "running")
        began = world.clock.now()
        for task in tasks:
            await write(world, task, desired="shutdown")
        await becomes(world, tasks[1], "shutdown")
        assert world.clock.now() - began < 1
        await becomes(world, tasks[0], "shutdown")
        assert 2 < world.clock.now() - began < 3

    play(scenario)


def test_a_node_that_leaves_the_swarm_has_no_containers_of_services() -> None:
    async def scenario(world: World) -> None:
        await becomes(world, await assign(world, "node-3"), "running")
        await world.running_agent("node-3").containers.create("own", ContainerSpec(image="alpine"))
        await ask(world, "POST", "/swarm/leave?force=1", node="node-3")
        await world.clock.sleep(1)
        assert containers(world, "node-3") == {"own": "created"}

    play(scenario)


def test_a_container_with_another_name_still_belongs_to_its_task() -> None:
    async def scenario(world: World) -> None:
        task = await assign(world, "node-2")
        await becomes(world, task, "running")
        await world.running_agent("node-2").containers.rename("web.1.t1", "mine")
        await write(world, task, desired="remove")
        await becomes(world, task, "shutdown")
        await delete(world, task)
        await world.clock.sleep(1)
        assert not containers(world, "node-2")

    play(scenario)


def test_a_task_that_meets_a_bug_has_failed_and_leaves_no_container(monkeypatch: pytest.MonkeyPatch) -> None:
    async def broken(_self: Containers, _term: str) -> None:
        raise ValueError("nobody thought of this")

    async def scenario(world: World) -> None:
        monkeypatch.setattr(Containers, "start", broken)
        failed = await becomes(world, await assign(world, "node-2"), "failed")
        assert failed.error == "a bug of Shoal: ValueError('nobody thought of this')"
        await world.clock.sleep(1)
        assert not containers(world, "node-2")

    play(scenario)


def test_few_containers_start_at_once_and_again_if_the_store_is_away(monkeypatch: pytest.MonkeyPatch) -> None:
    start, under_way, most, refused = Containers.start, 0, 0, []

    async def slow(self: Containers, term: str) -> None:
        nonlocal under_way, most
        under_way += 1
        most = max(most, under_way)
        await asyncio.sleep(1)
        under_way -= 1
        if not refused:
            refused.append(term)
            raise Unavailable("the store is away")
        await start(self, term)

    async def scenario(world: World) -> None:
        monkeypatch.setattr(Containers, "start", slow)
        tasks = [await assign(world, "node-2", id=f"t{number}") for number in range(10)]
        await world.clock.sleep(1.5)
        assert "the store is away" in [status(world, task).error for task in tasks]
        for task in tasks:
            assert (await becomes(world, task, "running")).error == ""
        assert most == STARTS_MAX

    play(scenario)
