"""Follows one ping or one TCP connection through all nodes."""

import asyncio
import errno
import math
import os
import re
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import AsyncExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from typing import Protocol

import click

from shoal.cli.node_calls import check_node_running
from shoal.cluster.capture.alignment import in_causal_order, put_on_one_clock
from shoal.cluster.capture.blame import Blame, NodeFault, blame_faults
from shoal.cluster.capture.connection import follow_connection
from shoal.cluster.capture.hops import HOST, Hop, Role
from shoal.cluster.capture.links import Route, blame_links, count_link_drops, describe_crossing
from shoal.cluster.capture.paths import PathBuilder
from shoal.cluster.capture.probe import PING_BYTES, Probe, address_resolution, describe_unanswered_arp
from shoal.cluster.capture.reasons import explain_hop
from shoal.cluster.connections import connect_node
from shoal.cluster.record import Cluster, ClusterError, NodeEntry
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.node.chaos.changes import FaultChange
from shoal.node.chaos.impairments.carrier import LinkDown
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.table import ActiveFault
from shoal.node.datapath.drops import LINK_DROPS
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.address import format_ip, join_address_and_port, parse_ip
from shoal.node.model.capture import CapturedFrames, CaptureFilter
from shoal.node.model.times import NANOSECONDS
from shoal.node.stack.interface import is_loopback
from shoal.node.topology import Link, Topology
from shoal.scenario.schema.distance import request_allowance_s
from shoal.system.machine import timeouts

REPORT_TIMEOUT_S = 10.0  # for all nodes to deliver their captures after the ping
CONNECT_S = 3.0
TOOLS_IMAGE = "nicolaka/netshoot"
PREPARED_S = 60.0
"""The Engine API timeout. It is long because the first trace on a machine has to get the tools image."""
TOOLS_S = 60
"""The tools container exits by itself after this long, in case it is not removed."""
FRAME_PLANES = {Plane.DATA, Plane.CABLE, Plane.CONTAINERS}
SHORT_DELAY_S = 0.25
"""A shorter delay does not explain that a probe got no answer."""
HOPS_MAX = 200_000
SOURCE_PORTS = range(61_000, 65_536)
"""Linux gives no client one of these ports, so the port identifies the traced connection."""


@dataclass(frozen=True, slots=True)
class PacketPath:
    """The result of tracing a ping or TCP connection: its packets' hops, and the cause of any failure."""

    steps: tuple[Hop, ...]
    answered: bool
    culprits: tuple[NodeFault, ...] = ()
    """The faults that have dropped the packets."""
    suspects: tuple[NodeFault, ...] = ()
    """The faults that have hit some packets meanwhile, and cannot be ruled out."""
    links: tuple[Link, ...] = ()
    """The links between sites that have dropped packets, and in front of which the path ends."""
    reasons: tuple[str, ...] = ()
    """For each step, the rule or table row that decided; may be ""."""
    arp_error: str = ""
    """A message about the ARP request that got no reply."""
    output: str = ""
    """What the sending program printed, if there was no answer."""
    places: tuple[str, ...] = ()
    """The containers, nodes and links that the packets passed, starting with the sender."""
    missed: tuple[str, ...] = ()
    """Nodes whose capture is incomplete, so that steps may be missing."""
    refused: bool = False
    """Whether the connection failed with ECONNREFUSED."""
    gaps: tuple[str, ...] = ()
    """A sentence for each place at which the path breaks off."""
    is_ambiguous: bool = False
    """Whether another call of the container cannot be told from the traced one."""
    unseen_s: float = 0.0
    """The round trip from the sender to the first step, if a link between sites lies there."""

    @property
    def round_trip_s(self) -> float:
        """The time from the first packet to its answer. The steps go on, with the end of the handshake."""
        if not self.steps:
            return 0.0
        accepting = [step for step in self.steps if self.answered and step.packet.role is Role.ACCEPTS]
        return self.unseen_s + ((accepting or self.steps)[-1].at_ns - self.steps[0].at_ns) / NANOSECONDS


def trace(cluster: Cluster, entry: NodeEntry, container: str, destination: str) -> PacketPath:
    """Send one ping from a container, capture on all nodes, and return the path of the packets.

    If the destination is HOST:PORT, open one TCP connection instead.
    """
    check_node_running(entry)
    engine = EngineClient(entry.config.socket_path, timeout_s=PREPARED_S)
    host, port = split_destination(destination)
    try:
        with _temporary_tools_container(engine, container) as tools:
            address = _resolve_destination(engine, container, tools, host)
            _, route = engine.exec_in_container(tools, ["ip", "route", "get", address])
            gateway = re.search(r" via ([\da-f.:]+) ", route)
            is_busybox = bool(port) and "BusyBox" in engine.exec_in_container(tools, ["nc", "-h"])[1]
            probe = Probe(
                entry.config.name,
                _sandbox_name(engine, container),
                parse_ip(address),
                parse_ip(gateway[1] if gateway else address),
                int(port) if port else None,
            )
            why, wait_s = (
                f"route: {' '.join(route.split())}",
                1 + math.ceil(request_allowance_s(cluster.topology)),
            )
            sender = ProbeSender(engine, container, tools, why, is_busybox, wait_s)
            if port and not is_busybox:
                # The id is random, and yet the same for one seed.
                marked = replace(probe, source_port=SOURCE_PORTS[int(tools, 16) % len(SOURCE_PORTS)])
                path = _send_and_follow(cluster, sender, marked)
                if path.steps or path.missed:  # else the port may be taken, or this nc cannot choose one
                    return path
            return _send_and_follow(cluster, sender, probe)
    except EngineApiError as error:
        raise ClusterError(f"{entry.config.name}: {error}") from None


def split_destination(destination: str) -> tuple[str, str]:
    """Split HOST, HOST:PORT or [IPV6]:PORT; the port may be "". Raises click.UsageError."""
    if bracketed := re.fullmatch(r"\[([^\]]*)\](:?)(.*)", destination):
        host, colon, port = bracketed.groups()
    elif destination.count(":") > 1:
        host, colon, port = destination, "", ""
    else:
        host, colon, port = destination.partition(":")
    if (colon or port) and not (colon and re.fullmatch(r"\d{1,5}", port)):
        raise click.UsageError(
            f'"{destination}": the port must be a number, as in {join_address_and_port(host, 80)}'
        )
    return host, port


class NamedSender(Protocol):
    """The sender of a probe, as a trace shows it."""

    @property
    def container(self) -> str:
        """Its name."""

    @property
    def route(self) -> str:
        """Why its first packet goes where it goes."""


@dataclass(frozen=True, slots=True)
class ProbeSender:
    """Sends the traced ping, or opens the traced TCP connection and closes it at once."""

    engine: EngineClient
    container: str
    tools: str
    """The id of the tools container, which shares the sender's network namespace and runs the command."""
    route: str
    is_busybox: bool
    """Whether its nc is BusyBox's, which lacks -z, and cannot choose a client's port."""
    wait_s: int = 1

    def send(self, probe: Probe) -> tuple[int, str]:
        """Run ping or nc, and return its exit code and output."""
        return self.engine.exec_in_container(self.tools, self.command(probe))

    def command(self, probe: Probe) -> list[str]:
        """Return the command that sends a probe."""
        address, wait = format_ip(probe.address), str(self.wait_s)
        if probe.port is None:
            return ["ping", "-c", "1", "-W", wait, "-s", str(PING_BYTES), address]
        if self.is_busybox:
            return ["nc", "-w", wait, address, str(probe.port), "-e", "true"]
        source = ["-p", str(probe.source_port)] if probe.source_port else []
        return ["nc", "-z", "-v", "-w", wait, *source, address, str(probe.port)]


@contextmanager
def _temporary_tools_container(engine: EngineClient, container: str) -> Iterator[str]:
    """Start a helper container with ping, nc and ip in the network namespace of ``container``.

    This lets `shoal trace` work even if the user's image lacks those tools. Yield the helper's id, and remove
    the helper when the `with` block ends.
    """
    state = engine.send(api.containers.inspect(container))
    network = f"container:{state.id}"
    tools = engine.create_container(TOOLS_IMAGE, ["sleep", str(TOOLS_S)], network=network)
    try:
        engine.send(api.containers.start(tools))
        yield tools
    finally:
        engine.send(api.containers.remove(tools, force=True))


def _resolve_destination(engine: EngineClient, container: str, tools: str, destination: str) -> str:
    """Resolve the destination to an IP address, as the container would. Raises ClusterError."""
    with suppress(ValueError):
        return format_ip(parse_ip(destination))
    code, text = engine.exec_in_container(tools, ["getent", "hosts", destination])
    if code != 0 or not text.split():
        raise ClusterError(f'container "{container}" cannot resolve "{destination}"')
    return text.split()[0]


def _sandbox_name(engine: EngineClient, container: str) -> str:
    seen = engine.send(api.containers.inspect(container))
    mode, _, owner = seen.host_config.network_mode.partition(":")
    if mode == "container" and owner:
        return _sandbox_name(engine, owner)
    return HOST if mode == "host" else seen.name


class PacketHopCollector:
    """Collects the hops of packets from the capture streams of all nodes."""

    def __init__(self) -> None:
        self.paths = PathBuilder(HOPS_MAX)
        self.hops: list[Hop] = []
        self.wall_offsets_ns: dict[str, int] = {}
        self._reported_until: dict[str, float] = {}
        """By node: the time on its own clock up to which its capture is complete."""
        self._left_out: set[str] = set()
        self._updated = asyncio.Event()

    async def read(
        self, node: str, answers: AsyncIterator[tuple[CapturedFrames, tuple[FaultChange, ...]]]
    ) -> None:
        """Read one node's capture stream until it ends, and collect the packet hops in it."""
        with suppress(NodeUnreachable, NodeError):
            async for caught, _ in answers:
                if has_room := len(self.hops) < HOPS_MAX:
                    self.hops += self.paths.add(node, caught)
                self.wall_offsets_ns.setdefault(node, round(caught.wall_offset_s * NANOSECONDS))
                self._reported_until[node] = caught.told_until
                if caught.left_out or not has_room:
                    self._left_out.add(node)
                self._updated.set()

    async def wait_for_captures(self, moments: Mapping[str, float]) -> tuple[str, ...]:
        """Wait until the packet captures of all nodes have caught up with the given timestamps.

        ``moments`` maps each node's name to a timestamp on that node's clock. Return the names of the nodes
        that did not catch up before the timeout, or that missed packets.
        """

        def pending_nodes() -> set[str]:
            return {node for node, moment in moments.items() if self._reported_until.get(node, 0.0) < moment}

        with suppress(TimeoutError):
            async with timeouts.timeout(REPORT_TIMEOUT_S):
                while pending_nodes():
                    self._updated.clear()
                    await self._updated.wait()
        return tuple(sorted(pending_nodes() | self._left_out))


@dataclass(frozen=True, slots=True)
class ClusterCapture:
    """All hops of a cluster during some work, the faults that hit packets, and the nodes that missed some."""

    cluster: Cluster
    steps: PacketHopCollector
    faults: tuple[NodeFault, ...]
    missed: tuple[str, ...]
    dropping_links: tuple[Route, ...] = ()
    cut_off: tuple[str, ...] = ()


def _send_and_follow(cluster: Cluster, sender: ProbeSender, probe: Probe) -> PacketPath:
    capture, (code, output) = asyncio.run(capture_during(cluster, lambda: sender.send(probe)))
    return path_of_probe(capture, sender, probe, code, output)


async def capture_during[Result](
    cluster: Cluster, work: Callable[[], Result]
) -> tuple[ClusterCapture, Result]:
    """Capture on all running nodes while ``work`` runs in a thread."""
    steps = PacketHopCollector()
    async with AsyncExitStack() as stack:
        clients: dict[str, NodeClient] = {}
        readers = []
        for entry in cluster.nodes:
            if entry.why_not_running():
                continue
            config = entry.config
            client = await stack.enter_async_context(connect_node(config, CONNECT_S))
            answers = await stack.enter_async_context(
                client.capture_packets(CaptureFilter(with_decisions=True))
            )
            readers.append(asyncio.create_task(steps.read(config.name, answers)))
            clients[config.name] = client
        asked = clients.values() if cluster.topology else ()
        drops_before = count_link_drops([await client.fetch_status() for client in asked])
        before = await _active_faults(clients)
        result = await asyncio.to_thread(work)
        after = await _active_faults(clients)
        statuses = {name: await client.fetch_status() for name, client in clients.items()}
        missed = await steps.wait_for_captures({name: status.now for name, status in statuses.items()})
        for reader in readers:
            reader.cancel()
    faults = [
        (name, seen)
        for (name, identity), seen in after.items()
        if _has_acted(seen, before.get((name, identity))) and FRAME_PLANES & set(seen.fault.scope.planes)
    ]
    dropping = tuple(count_link_drops(statuses.values()) - drops_before)
    cut_off = tuple(dict.fromkeys(name for (name, _), seen in after.items() if seen.cuts_store))
    return ClusterCapture(cluster, steps, tuple(faults), missed, dropping, cut_off), result


def _has_acted(seen: ActiveFault, before: ActiveFault | None) -> bool:
    """Return whether a fault has hit a packet since ``before``, or still holds a link down."""
    if before is None or isinstance(seen.fault.kind, LinkDown):
        return seen.hits > 0
    return seen.hits > before.hits


def path_of_probe(
    capture: ClusterCapture, sender: NamedSender, probe: Probe, code: int, output: str
) -> PacketPath:
    """Return the path of a probe in a capture. ``code`` and ``output`` are those of its program."""
    cluster, steps, missed = capture.cluster, capture.steps, capture.missed
    found = [follow_connection(hop) for hop in probe.find(steps.hops, has_succeeded=code == 0)]
    connection = min(found, key=lambda one: len(one.gaps()), default=None)
    own = connection.hops_until_close() if connection else set()
    own |= address_resolution(probe, own, steps.hops, steps.paths)
    if cluster.is_remote:
        put_on_one_clock(own, steps.wall_offsets_ns)
    walk, address = in_causal_order(own), format_ip(probe.address)
    first = connection.request[0] if connection else None
    names = {entry.config.underlay_address: entry.config.name for entry in cluster.nodes}
    lacks_neighbor = bool(code and not missed and describe_unanswered_arp(walk, address))
    blame = blame_faults(capture.faults, walk, names, lacks_neighbor=lacks_neighbor) if code else Blame()
    links = blame_links(walk, names, cluster.topology, capture.dropping_links) if code else ()
    if links:
        blame = blame._replace(
            suspects=tuple(fault for fault in blame.suspects if not _is_short_delay(fault))
        )
    arp_error = describe_unanswered_arp(
        walk, address, is_free_of_faults=not blame.suspects, cut_off=capture.cut_off
    )
    return PacketPath(
        steps=tuple(walk),
        answered=code == 0,
        culprits=blame.culprits,
        suspects=blame.suspects,
        links=links,
        reasons=tuple(
            _explain(hop, names, cluster.topology) or (sender.route if hop is first else "") for hop in walk
        ),
        arp_error=arp_error if lacks_neighbor and not (blame.culprits or links) else "",
        output=_last_output_line(address, output) if code else "",
        places=(sender.container, *(connection.places() if connection else ())),
        gaps=tuple(connection.gaps()) if connection and not links else (),
        is_ambiguous=len(found) > 1,
        missed=missed,
        refused=code != 0 and os.strerror(errno.ECONNREFUSED) in output,  # nc exits with 1 on any error
    )


def _is_short_delay(fault: NodeFault) -> bool:
    kind = fault[1].fault.kind
    return isinstance(kind, Delay) and kind.delay_s + kind.jitter_s < SHORT_DELAY_S


def _explain(hop: Hop, names: Mapping[str, str], topology: Topology | None) -> str:
    """Explain a hop. At the entry of a tunnel, add the outer headers as `shoal capture` has them."""
    reason, outer = explain_hop(hop, names), hop.point.outer
    if hop.verdict in LINK_DROPS and (link := describe_crossing(hop, names, topology)):
        return f"{reason}; {link}"
    if outer is None or hop.point.stage != "encapsulate" or hop.verdict:
        return reason
    ends = f"{outer.source} > {outer.destination}"
    headers = f"{f'ESP {ends}' if outer.is_sealed else f'UDP {ends}:{outer.udp_port}'}, VNI {outer.vni}"
    return "; ".join(filter(None, (reason, describe_crossing(hop, names, topology), headers)))


def _last_output_line(address: str, output: str) -> str:
    """Return the last line that ping or nc printed, with a hint if the destination is a loopback address."""
    last = (output.strip().splitlines() or [""])[-1]
    if not is_loopback(parse_ip(address)):
        return last
    return f"{last} ({address} is the container itself; ports of hosts are at their LAN ADDRESS)"


async def _active_faults(clients: dict[str, NodeClient]) -> dict[tuple[str, str], ActiveFault]:
    """Ask each node for its active faults, and return them in a dict keyed by (node name, fault id)."""
    return {
        (node, seen.fault.id): seen
        for node, client in clients.items()
        for seen in await client.list_active_faults()
    }
