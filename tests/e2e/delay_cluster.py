"""A cluster with each route on which the kernel delays packets, and the means to count what happens there.

eu, with the real machine:  node-1 (client, other, near)   node-2 (server, the task of "served")
us:                         node-3 (abroad)
"""

import asyncio
import json
import os
import re
import signal
import socket
import subprocess
import sys
from collections import Counter
from contextlib import ExitStack, closing, contextmanager
from itertools import count
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from shoal.cluster.connections import connect_node
from shoal.cluster.hosts.host import open_host
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.engines.live.link_change import change_links
from shoal.node.model.flows import CountingRequest
from shoal.node.topology import Link, Topology
from shoal.scenario.schema.topology import settings_for
from tests.e2e.delay_probe import PORT
from tests.e2e.test_trace import shoal
from tests.support.addresses import free_port
from tests.support.waiting import TIMEOUT_S, wait_until

PROBE = "-c", Path(__file__).with_name("delay_probe.py").read_text()
SITES = Topology(
    sites={"eu": ("node-1", "node-2"), "us": ("node-3",)},
    links=(Link(source="eu", destination="us"), Link(source="us", destination="eu")),
    machine_site="eu",
    store_site="eu",
)
HOSTS = {"client": 1, "other": 1, "near": 1, "server": 2, "abroad": 3}
OVERLAY = {name: f"10.1.0.{200 + place}" for place, name in enumerate(HOSTS)}
LEASE_S = 30.0
"""A busy machine must not make a host seem dead."""
MESSAGES = 40


class Route(NamedTuple):
    client: str
    server: str
    address: str
    port: int = PORT


class Arrival(NamedTuple):
    number: int
    sent_at: float
    at: float


class Probe:
    """Calls the functions of delay_probe.py in another process."""

    def __init__(self, process):
        self._process = process

    def __getattr__(self, function):
        def call(*arguments):
            print(json.dumps([function, *arguments]), file=self._process.stdin, flush=True)
            answer = self._process.stdout.readline()
            assert answer, f"the probe has ended in {function}{arguments}"
            return json.loads(answer)

        return call


class DelayCluster:
    def __init__(self, cluster, docker_cli, stack):
        self._cluster, self._docker_cli, self._stack = cluster, docker_cli, stack
        self._configs = dict(enumerate((node.config for node in cluster.nodes), 1))
        self.streams = count(1)
        self.ports = {
            name: free_port(self._configs[1].underlay_address, socket.SOCK_STREAM)
            for name in ("server", "served", "abroad")
        }
        self.probes = {"shell": self._start_probe(sys.executable)}
        self._create_containers()
        lan = {number: config.lan_address.partition("/")[0] for number, config in self._configs.items()}
        loopback = {number: config.underlay_address for number, config in self._configs.items()}
        self.routes = {
            "overlay": Route("client", "server", OVERLAY["server"]),
            "encrypted": Route("client", "server", "10.2.0.202"),
            "bridge": Route("client", "near", "172.30.0.202"),
            "bridge-ipv6": Route("client", "near", "fd00:30::202"),
            "service": Route("client", "served", "served"),
            "published": Route("client", "server", lan[2], self.ports["server"]),
            "mesh": Route("server", "served", lan[1], self.ports["served"]),
            "shell": Route("shell", "server", loopback[2], self.ports["server"]),
            "shell-mesh": Route("shell", "served", loopback[1], self.ports["served"]),
            "link": Route("client", "abroad", OVERLAY["abroad"]),
            "link-published": Route("client", "abroad", lan[3], self.ports["abroad"]),
            "link-shell": Route("shell", "abroad", loopback[3], self.ports["abroad"]),
        }

    def _create_containers(self):
        overlay = "network", "create", "-d", "overlay", "--attachable"
        self.docker(1, *overlay, "--subnet=10.1.0.0/24", "app")
        self.docker(1, *overlay, "--subnet=10.2.0.0/24", "-o", "encrypted", "sealed")
        self.docker(
            1, "network", "create", "--subnet=172.30.0.0/24", "--ipv6", "--subnet=fd00:30::/64", "local"
        )
        idle = "--stop-signal=KILL", "python", "sleep", "100000"
        placed = "--network=app", "--constraint=node.hostname==node-2", f"-p{self.ports['served']}:{PORT}"
        self.docker(1, "service", "create", "-d", "--name=served", *placed, *idle)
        for name, host in HOSTS.items():
            published = [f"-p{self.ports[name]}:{PORT}"] if name in self.ports else []
            options = f"--name={name}", "--network=app", f"--ip={OVERLAY[name]}", *published
            self.docker(host, "run", "-d", *options, *idle)
        self.docker(1, "network", "connect", "sealed", "client")
        self.docker(2, "network", "connect", "--ip=10.2.0.202", "sealed", "server")
        self.docker(1, "network", "connect", "local", "client")
        self.docker(1, "network", "connect", "--ip=172.30.0.202", "--ip6=fd00:30::202", "local", "near")
        wait_until(lambda: self.docker(2, "ps", "-q", "--filter=name=served"))
        task = self.docker(2, "ps", "-q", "--filter=name=served").strip()
        for name, host in (HOSTS | {"served": 2}).items():
            container = task if name == "served" else name
            self.probes[name] = self._start_probe(*self._docker_at(host), "exec", "-i", container, "python")
            self.probes[name].serve()

    def _start_probe(self, *python):
        pipe = subprocess.PIPE
        process = subprocess.Popen([*python, *PROBE], stdin=pipe, stdout=pipe, text=True)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return Probe(process)

    def _docker_at(self, host):
        return self._docker_cli, f"--host=unix://{self._configs[host].socket_path}"

    def docker(self, host, *words):
        command = [*self._docker_at(host), *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def shoal(self, *words):
        done = shoal(*words, "--name", self._cluster.name)
        assert done.returncode == 0, done.stderr
        return done

    # -- disturbances -----------------------------------------------------------------------------

    @contextmanager
    def faults(self, *lines):
        try:
            for line in lines:
                self.shoal("chaos", *line.split(), "--for", "10m")
            yield
        finally:
            self.shoal("chaos", "heal")

    @contextmanager
    def links(self, **fields):
        """Give both directions of the link these fields of Link."""
        links = tuple(replace(link, **fields) for link in SITES.links)
        change_links(self._cluster.name, replace(SITES, links=links))
        try:
            yield
        finally:
            change_links(self._cluster.name, SITES)

    def signal_delay_line(self, number):
        parent = self._cluster.fast_path_process.pid
        while children := Path(f"/proc/{parent}/task/{parent}/children").read_text().split():
            (parent,) = map(int, children)
        assert parent != self._cluster.fast_path_process.pid, "the fast path has no delay line"
        os.kill(parent, number)

    @contextmanager
    def stalled_delay_line(self):
        self.signal_delay_line(signal.SIGSTOP)
        try:
            yield
        finally:
            self.signal_delay_line(signal.SIGCONT)

    # -- counts -----------------------------------------------------------------------------------

    def metrics(self):
        """Return the sums over all hosts, by the metrics' names with their labels."""
        sums = Counter()
        for config in self._configs.values():
            with closing(open_host(self._cluster, config.name)) as host:
                for name, value in re.findall(r"^shoal_(\S+) (\S+)$", host.logs.read_metrics(), re.MULTILINE):
                    sums[name] += float(value)
        return sums

    def switched_frames(self):
        metrics = self.metrics()
        return metrics['frames_total{stage="transmitted"}'] - metrics['frames_total{stage="direct"}']

    def _ask_hosts(self, question):
        async def ask(config):
            async with connect_node(config) as client:
                return await question(client)

        return [asyncio.run(ask(config)) for config in self._configs.values()]

    def drops(self):
        counts = Counter()
        for drops in self._ask_hosts(lambda client: client.fetch_drop_counts()):
            for drop in drops:
                counts[drop.name] += drop.count
        return counts

    def hits(self):
        """Return the hits of the active faults, by their kinds."""
        counts = Counter()
        for faults in self._ask_hosts(lambda client: client.list_active_faults()):
            for active in faults:
                counts[type(active.fault.kind).__name__] += active.hits
        return counts

    def flows(self):
        """Return what the live page would plot, by (kind, source, destination, "bytes" or "drops")."""
        request, counts = CountingRequest(10.0, frozenset(self.ports.values())), Counter()
        for overview, *_ in self._ask_hosts(lambda client: client.fetch_overview(request)):
            counts["partial"] += overview.flows.is_partial
            for tally in filter(None, (overview.flows.switchboard, overview.flows.fast_path)):
                for total in tally.totals:
                    counts[total.kind, total.source, total.destination, "bytes"] += total.bytes
                    counts[total.kind, total.source, total.destination, "drops"] += total.drops
        return counts

    def link_traffic(self):
        links = json.loads(self.shoal("status", "--json").stdout)["links"]
        (link,) = (link for link in links if link["source"] == "eu")
        return Counter({field: link[field] for field in ("packets", "bytes", "drops")})

    # -- traffic ----------------------------------------------------------------------------------

    @contextmanager
    def connection(self, name):
        """Open a connection with the name of its route, and yield the client."""
        route = self.routes[name]
        client = self.probes[route.client]
        wait_until(lambda: client.connect(name, route.address, route.port), why=f"{name} does not connect")
        try:
            yield client
        finally:
            client.close(name)

    def wait_until_in_kernel(self, work):
        """Repeat work that sends at least MESSAGES frames, until the switchboards see hardly any."""

        def is_in_kernel():
            before = self.switched_frames()
            work()
            return self.switched_frames() - before < MESSAGES / 10

        wait_until(is_in_kernel, why="the frames do not stay in the kernel")

    def lead_datagrams_into_kernel(self, sender, address):
        self.wait_until_in_kernel(lambda: self.probes[sender].send(address, 0, MESSAGES, 20, 0.002))

    def received(self, receiver, stream):
        """Return the arrivals of a stream, and how many of all datagrams found no room in the socket."""
        arrivals, overflow = self.probes[receiver].received(stream)
        return [Arrival(*arrival) for arrival in arrivals], overflow


@contextmanager
def delay_cluster(name, docker_cli):
    options = ClusterOptions(name=name, lease_s=LEASE_S, broker="", settings=settings_for(SITES))
    cluster = start(options, lambda _: None)
    try:
        with ExitStack() as stack:
            yield DelayCluster(cluster, docker_cli, stack)
    finally:
        delete(name)
