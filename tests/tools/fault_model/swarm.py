"""Builds the networks and containers of routes.py in either world, and talks to their probes."""

import asyncio
import json
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from itertools import count, cycle
from pathlib import Path
from typing import Any

from shoal.docker import api
from shoal.docker.api.call import plain_json
from shoal.system.machine import timeouts
from shoal.testbed.channel import ExecStreams
from shoal.testbed.interface import Testbed
from tests.tools.fault_model import model, routes
from tests.tools.fault_model.cases import Restart
from tests.tools.fault_model.routes import (
    CONTAINERS,
    GLOBAL_SERVICE,
    HOST_OF,
    HOSTS,
    ON_HOST_NETWORK,
    PORT,
    PUBLISHED,
    SERVICE,
    Route,
    owner_of,
)

PROBE = ("python", "-c", Path(__file__).with_name("probe.py").read_text(), str(PORT))
IDLE = ["sleep", "1000000"]
SUBNETS = {"local": "172.30.0", "plain": "10.1.0", "sealed": "10.2.0", "wire": "10.3.0"}
PROTOCOLS = ("tcp", "udp")
POLL_S = 0.01
ARRIVAL_S = 10.0
QUIET_S = 0.05
"""How long to look for packets that must not arrive, after all others have."""


@dataclass
class Seen:
    """What the probes have reported of one exchange."""

    receiver: str = ""
    round_trips_s: list[float] = field(default_factory=list)
    error: str = ""

    @property
    def outcome(self) -> str:
        if self.round_trips_s:
            return model.ANSWERED
        if self.error not in ("", "EHOSTUNREACH"):  # that is how silence ends if ARP is lost, too
            return model.REFUSED
        return model.UNANSWERED if self.receiver else model.LOST


def _address(container: str, network: str) -> str:
    return f"{SUBNETS[network]}.{200 + CONTAINERS.index(container)}"


class Swarm:
    """Three hosts with a probe in each container. It serves many cases, one after the other."""

    def __init__(self, testbed: Testbed) -> None:
        self.testbed = testbed
        self.is_simulated = testbed.world == "simulated"
        self.seen: defaultdict[int, Seen] = defaultdict(Seen)
        """By the tag of an exchange."""
        self.resolved: defaultdict[str, dict[str, int]] = defaultdict(dict)
        """For each container, the number of addresses that it last got for each name."""
        self.tags = count(1)
        self.source_ports = cycle(range(10_000, 32_000))
        """A UDP socket with a recent port would continue an old flow."""
        self._addresses: dict[str, str] = {}
        """Those of the hosts and of the services."""
        self._probes: dict[str, ExecStreams] = {}
        self._busy: set[str] = set()

    def address(self, route: Route) -> str:
        if route.entry or route.way == "service":
            return self._addresses[route.entry or owner_of(route.server)]
        if route.way == "host":  # the address from which the host answers this client
            return self._addresses[HOST_OF[route.server]] if route.legs else f"{SUBNETS['local']}.1"
        return _address(route.server, routes.NETWORK_OF[route.way])

    async def _call(self, host: str, path: str, body: object = None) -> Any:
        call = api.Call("GET" if body is None else "POST", path, plain_json, body or None)
        return await api.send(self.testbed, host, call)

    # -- building ---------------------------------------------------------------------------------

    async def build(self) -> None:
        await self._network("node-1", "plain", "overlay", {})
        await self._network("node-1", "sealed", "overlay", {"encrypted": ""})
        await _until(self._have_same_view, "the hosts do not learn of the networks")
        for host in HOSTS:
            self._addresses[host] = (await self._call(host, "/info"))["Swarm"]["NodeAddr"]
            await self._network(host, "local", "bridge", {})
            await self._network(host, "wire", "macvlan", {"parent": "eth0.10"})
        for name in CONTAINERS:
            await self._container(name)
        for name, host in ON_HOST_NETWORK.items():
            spec = {
                "Image": "python",
                "Cmd": IDLE,
                "StopSignal": "SIGKILL",
                "HostConfig": {"NetworkMode": "host"},
            }
            await self._call(host, f"/containers/create?name={name}", spec)
        await self._service(SERVICE, "Replicated", [f"node.hostname=={HOST_OF[SERVICE]}"])
        await self._service(GLOBAL_SERVICE, "Global", [])
        await self._start(*HOSTS)

    async def _network(self, host: str, name: str, driver: str, options: Mapping[str, str]) -> None:
        spec = {"Name": name, "Driver": driver, "Options": options, "Attachable": driver == "overlay"}
        ipam = {"Config": [{"Subnet": f"{SUBNETS[name]}.0/24"}]}
        # Only the bridge gives a default route, and with it the published ports.
        await self._call(host, "/networks/create", {**spec, "IPAM": ipam, "Internal": driver != "bridge"})

    async def _container(self, name: str) -> None:
        endpoints = {network: {"IPAMConfig": {"IPv4Address": _address(name, network)}} for network in SUBNETS}
        endpoints["wire"]["MacAddress"] = f"02:00:00:00:00:0{name[0]}"  # else each start draws one
        ports = {f"{PORT}/{protocol}": [{"HostPort": str(PUBLISHED[name])}] for protocol in PROTOCOLS}
        spec = {
            "Image": "python",
            "Cmd": IDLE,
            "StopSignal": "SIGKILL",
            "ExposedPorts": {port: {} for port in ports},
            "HostConfig": {"NetworkMode": "local", "PortBindings": ports},
            "NetworkingConfig": {"EndpointsConfig": endpoints},
        }
        await self._call(HOST_OF[name], f"/containers/create?name={name}", spec)

    async def _service(self, name: str, mode: str, constraints: list[str]) -> None:
        template = {
            "ContainerSpec": {"Image": "python", "Command": IDLE, "StopSignal": "SIGKILL"},
            "Networks": [{"Target": "plain"}],
            "Placement": {"Constraints": constraints},
            "RestartPolicy": {"Delay": 1},
        }
        port = {"TargetPort": PORT, "PublishedPort": PUBLISHED[name]}
        endpoint = {"Ports": [{"Protocol": protocol, **port} for protocol in PROTOCOLS]}
        spec = {"Name": name, "Mode": {mode: {}}, "TaskTemplate": template, "EndpointSpec": endpoint}
        await self._call("node-1", "/services/create", spec)
        shown = await self._call("node-1", f"/services/{name}")
        self._addresses[name] = shown["Endpoint"]["VirtualIPs"][-1]["Addr"].partition("/")[0]

    async def _start(self, *hosts: str) -> None:
        """Start the containers and probes of hosts, and wait until the swarm knows them. Sends no packet."""
        for name, host in HOST_OF.items():
            if host not in hosts:
                continue
            if owner_of(name) in (SERVICE, GLOBAL_SERVICE):
                container = await _until(partial(self._task, name), "the task does not start")
            else:
                container = name
                await self._call(host, f"/containers/{name}/start", {})
            self._probes[name] = await self.testbed.start_interactive_exec(host, container, PROBE)
            self._busy.add(name)
        await self.tell({})
        await self.settle()

    async def settle(self) -> None:
        """Wait until all hosts know all tasks and containers."""
        await _until(lambda: _are_balancing(self.testbed), "the balancers do not learn of the task")
        await _until(self._have_same_view, "the hosts do not learn of the containers")

    async def _task(self, name: str) -> str:
        listed = await self._call(HOST_OF[name], "/containers/json")
        return next(
            (shown["Id"] for shown in listed if shown["Names"][0].startswith(f"/{owner_of(name)}.")), ""
        )

    async def _have_same_view(self) -> bool:
        snapshot = await self.testbed.take_swarm_snapshot()
        return all(node.revision >= snapshot.revision for node in snapshot.nodes.values())

    async def restart(self, restart: Restart) -> None:
        for name, probe in self._probes.items():
            if HOST_OF[name] == restart.host:
                probe.hang_up()
        if restart.is_killed:
            await self.testbed.kill_node(restart.host)
            await self.testbed.start(restart.host)
        else:
            await self.testbed.restart_node(restart.host)
        await _until(
            lambda: _is_released(self.testbed, restart.host), "the host keeps its containers' addresses"
        )
        await _until(self._have_same_view, "the host does not join again")
        await self._start(restart.host)

    def close(self) -> None:
        for probe in self._probes.values():
            probe.hang_up()

    # -- probes -----------------------------------------------------------------------------------

    async def tell(self, requests: Mapping[str, list[Any]]) -> None:
        """Give containers their requests (probe.py), and wait until all have taken them."""
        for name, listed in requests.items():
            self._probes[name].send(json.dumps(listed).encode() + b"\n")
            self._busy.add(name)
        assert await self.listen(lambda: not self._busy, timeouts.HANG_S), f"no word from {self._busy}"

    async def listen(self, is_done: Callable[[], bool], timeout_s: float) -> bool:
        """Read the probes' events until a condition holds. The timeout grows with the machine's load."""
        deadline = timeouts.Deadline(timeout_s)
        while True:
            for name, probe in self._probes.items():
                assert not probe.has_ended, f"the probe of {name} has ended: {probe.stderr.decode()}"
                *lines, probe.stdout[:] = probe.stdout.split(b"\n")
                for line in lines:
                    self._take(name, *json.loads(line))
            if is_done() or deadline.is_over():
                return is_done()
            await asyncio.sleep(POLL_S)

    def _take(self, container: str, event: str, tag: Any, value: Any) -> None:
        match event:
            case "ready":
                self._busy.discard(container)
            case "resolved":
                self.resolved[container][tag] = value
            case "arrived":
                self.seen[tag].receiver = container
            case "answered":
                self.seen[tag].round_trips_s.append(value)
            case "failed":
                self.seen[tag].error = value


async def _until(look: Callable[[], Awaitable[Any]], why: str) -> Any:
    deadline = timeouts.Deadline()
    while not (found := await look()):
        assert not deadline.is_over(), why
        await asyncio.sleep(timeouts.STEP_S)
    return found


async def _are_balancing(testbed: Testbed) -> bool:
    """Whether each host has all tasks behind both services, in their network and in ingress."""
    for node in (await testbed.take_swarm_snapshot()).nodes.values():
        counts = [len(tasks) for services in node.back_ends.values() for tasks in services.values()]
        if sorted(counts) != [1, 1, len(HOSTS), len(HOSTS)]:
            return False
    return True


async def _is_released(testbed: Testbed, host: str) -> bool:
    endpoints = (await testbed.take_swarm_snapshot()).endpoints
    return not any(endpoint.node == host and endpoint.name in CONTAINERS for endpoint in endpoints)
