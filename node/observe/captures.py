"""Captures the frames that pass a node's bridge ports and tunnels, and buffers them for a client.

A frame that matches the filter is buffered, or only counted if the buffer is full. The client reads the
buffer in batches (node/model/capture.py). Interface names are looked up only then, to keep forwarding fast.
"""

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from itertools import compress
from operator import is_, not_

from ..config import NodeConfig
from ..containers.container_records import ContainerRecordStore
from ..datapath import hop
from ..datapath.encryption import FrameWithEspPacket
from ..datapath.ipvlan import source_and_destination_ips
from ..datapath.segment import Segment
from ..datapath.switchboard import Switchboard
from ..errors import InvalidParameter, NotFound
from ..interfaces import Channel, Clock
from ..model.address import format_mac, parse_ip, parse_mac
from ..model.capture import (
    CapturedFrames,
    CaptureFilter,
    CaptureInterface,
    CapturePoint,
    EspKey,
    FlowDecision,
    Outer,
)
from ..model.ids import short
from ..model.network import EndpointRecord
from ..state.store_cache import StoreCache
from ..swarm.address_book import LAN
from .capture_expression import ExpressionError, Test, parse, summarize_frame
from .capture_room import CaptureRoom
from .sealed_frames import convert_to_esp_or_plaintext

FRAMES_WAITING_MAX = 16_384
"""The size of the buffer, in frames, for a reader that falls behind."""
PASSIVE_WAITING_MAX = 512
"""The buffer size of a passive capture, in frames. It must cost little time and memory under any load."""
BATCH_FRAMES = PASSIVE_WAITING_MAX // 2
"""So many frames are sent without waiting for the end of a filter's ``batch_s``."""
TAKEN_BYTES_MAX = 120_000
"""The target size of one batch from take_frames(), unless that would be fewer than TAKEN_MIN frames."""
FRESH_S = 0.5
"""How long cached names and a container's addresses stay valid."""
TAKEN_MIN = 32
"""The minimum batch size in frames, however long they are."""
CLOCK_READINGS = 5


@dataclass(eq=False, repr=False)
class PacketCaptureManager:
    """Starts packet captures on a node, and resolves the container and network names in their filters.

    ``lead()`` returns how many seconds the node's clock runs ahead, so that the timestamps of captured frames
    can be corrected.
    """

    config: NodeConfig
    _switchboard: Switchboard
    _container_records: ContainerRecordStore
    _caches: Collection[StoreCache]
    clock: Clock
    lead: Callable[[], float] = lambda: 0.0

    def __post_init__(self) -> None:
        self.observers = self._switchboard.observers

    @property
    def data_port(self) -> int:
        """The UDP port that overlay networks currently use."""
        return self._switchboard.data_port

    async def start_capture(self, wanted: CaptureFilter) -> Capture:
        """Start a capture that runs until it is closed. Raises InvalidParameter, NotFound."""
        try:
            test = parse(wanted.expression, self._resolve_filter_host) if wanted.expression else None
        except ExpressionError as error:
            raise InvalidParameter(f'"{wanted.expression}" is not a valid filter: {error}') from None
        if wanted.container and not (
            self.container_mac_addresses(wanted.container)
            or self.container_ipvlan_addresses(wanted.container)
        ):
            raise NotFound(f"host {self.config.name} knows no running container {wanted.container}")
        if wanted.network and not self._network_exists(wanted.network):
            raise NotFound(f"host {self.config.name} knows no network {wanted.network}")
        return Capture(self, wanted, test)

    def container_mac_addresses(self, container: str) -> frozenset[bytes]:
        """Return the MAC addresses of a container on any node, given its name or an id prefix."""
        return frozenset(
            parse_mac(endpoint.mac) for endpoint in self._container_endpoints(container) if endpoint.mac
        )

    def container_ipvlan_addresses(self, container: str) -> frozenset[bytes]:
        """Return a container's IP addresses on ipvlan networks, where it has no MAC address of its own."""
        return frozenset(
            parse_ip(ip)
            for endpoint in self._container_endpoints(container)
            if not endpoint.mac
            for ip in endpoint.ip_addresses
        )

    def network_segment_names(self, network: str) -> frozenset[str]:
        """Return the names of this node's layer 2 segments (bridges) that carry the named network."""
        return frozenset(
            segment.name
            for segment in self._switchboard.segments.values()
            if network in (segment.name.partition("/")[0], *segment.networks)
        )

    def list_capture_interfaces(self) -> tuple[CaptureInterface, ...]:
        """Return the node's current capture interfaces: every bridge port and tunnel."""
        names = self.container_names()
        return tuple(
            interface
            for segment in self._switchboard.segments.values()
            for interface in self._segment_interfaces(segment, names)
        )

    def container_names(self) -> dict[str, str]:
        """Map short container ids to container names, for labelling the interfaces in a packet capture.

        The node's own name is mapped to "host", which gives labels such as "host docker0".
        """
        names = {
            short(container.id): container.name for container in self._container_records.all_newest_first()
        }
        return names | {self.config.name: "host"}

    def _segment_interfaces(self, segment: Segment, names: dict[str, str]) -> Iterable[CaptureInterface]:
        for port in segment.bridge.ports.values():
            sandbox, _, interface = port.name.rpartition("/")
            whose = f"container {names[sandbox]}" if sandbox in names else sandbox
            if sandbox == self.config.name:
                whose = "the host"
            description = f"{interface} of {whose} in network {segment.name}"
            yield CaptureInterface(name=interface_name(port.sends, names), description=description)
        if segment.vtep is not None:
            description = (
                f"VXLAN tunnel of network {segment.name}, VNI {segment.vtep.vni}, with outer headers"
            )
            if segment.vtep.is_encrypted:
                description += ", in ESP"
            tunnel = hop.ObservationPoint("", segment.name, channel=segment.channel)
            if segment.channel is Channel.CABLE:
                description = "the cable between the host and the switch that joins all hosts"
            yield CaptureInterface(name=interface_name(tunnel, names), description=description)

    def _container_endpoints(self, term: str) -> list[EndpointRecord]:
        endpoints = (endpoint for cache in self._caches for endpoint in cache.view.all_endpoints())
        return [
            endpoint for endpoint in endpoints if _matches_name_or_id(term, endpoint.name, endpoint.container)
        ]

    def _network_exists(self, network: str) -> bool:
        return network == LAN or any(cache.view.index.named.get(network) for cache in self._caches)

    def _resolve_filter_host(self, host: str) -> str:
        """Resolve the argument of a capture filter's `host` keyword to IP addresses, separated by spaces.

        The argument is an IP address or a container's name.
        """
        try:
            parse_ip(host)
        except ValueError:
            for endpoint in self._container_endpoints(host):
                if endpoint.ip_addresses:
                    return " ".join(endpoint.ip_addresses)
            raise ExpressionError(f"unknown host '{host}'") from None
        return host


class Capture:
    """One running packet capture on a node: it filters frames, and buffers them until they are read.

    The forwarding code calls it for every hop of every frame, so filtering and buffering must be cheap.
    """

    def __init__(self, captures: PacketCaptureManager, wanted: CaptureFilter, test: Test | None) -> None:
        self._captures = captures
        self._wanted = wanted
        self._test = test
        self._at: list[float] = []
        self._points: list[hop.ObservationPoint] = []
        self._frames: list[bytes] = []
        """The buffered hops, as three parallel lists."""
        self._left_out: Counter[tuple[str, str, Channel]] = Counter()
        """Frames that did not fit in the buffer, counted by segment, port and channel."""
        self._sent_interfaces: frozenset[CaptureInterface] = frozenset()
        self._capture_points: dict[hop.ObservationPoint, CapturePoint] = {}
        self._stale_at = -math.inf
        self._wall_offset_s = 0.0
        self.on_frame: Callable[[], None] = lambda: None
        """Called when a frame enters the empty buffer, or misses a filter that may be out of date."""
        self.on_batch: Callable[[], None] = lambda: None
        """Called when the buffer reaches BATCH_FRAMES."""
        self.refresh_filter()
        share = PASSIVE_WAITING_MAX if wanted.passive else FRAMES_WAITING_MAX
        self._room = CaptureRoom(share, is_shared=wanted.with_decisions)
        takes_all = not (wanted.container or wanted.network or wanted.expression or wanted.drops_only)
        self._stop_frames = captures.observers.add(
            self._buffer_frame if takes_all else self._buffer_frame_if_matching, is_passive=wanted.passive
        )
        self._decisions: dict[FlowDecision, None] = {}
        if wanted.with_decisions:
            captures.observers.of_decisions.append(self._buffer_decision)

    def close(self) -> None:
        """Stop the capture."""
        self._stop_frames()
        if self._wanted.with_decisions:
            self._captures.observers.of_decisions.remove(self._buffer_decision)

    def _buffer_decision(self, decision: FlowDecision) -> None:
        if len(self._decisions) < self._room.size:
            self._decisions[decision] = None
        else:
            self._left_out[LAN, "", Channel.CABLE] += 1  # any count tells the reader of the gap
            self._room.overflowed.add("")

    def _buffer_frame_if_matching(self, at: float, point: hop.ObservationPoint, frame: bytes) -> None:
        if self._matches_filter(point, frame):
            self._buffer_frame(at, point, frame)
        elif at >= self._stale_at:
            self.on_frame()

    def _buffer_frame(self, at: float, point: hop.ObservationPoint, frame: bytes) -> None:
        """Append a frame to the capture buffer or, if that is full, count it as missed. Never blocks."""
        if not self._at:
            self.on_frame()
        elif len(self._at) == BATCH_FRAMES - 1:
            self.on_batch()
        if self._room.reserve(point.segment):
            self._at.append(at)
            self._points.append(point)
            self._frames.append(frame)
        else:
            self._left_out[point.segment, point.port, point.channel] += 1

    @property
    def has_unread_frames(self) -> bool:
        """Whether the capture buffer has frames that have not been read yet."""
        return bool(self._at)

    @property
    def has_full_batch(self) -> bool:
        """Whether the capture buffer has at least BATCH_FRAMES."""
        return len(self._at) >= BATCH_FRAMES

    def take_frames(self) -> CapturedFrames:
        """Remove and return the next batch of buffered frames; it is empty if there are none."""
        clock = self._captures.clock
        now, new_interfaces = clock.now(), tuple[CaptureInterface, ...]()
        if now >= self._stale_at:
            self._stale_at = now + FRESH_S
            self._wall_offset_s = measure_wall_clock_offset_s(clock)
            self.refresh_filter()
            new_interfaces = self._new_interfaces_since_last_call()
        at, places, moved = self._pop_batch()
        self._room.release(places)
        if lead := self._captures.lead():
            at = [timestamp - lead for timestamp in at]
        points: dict[CapturePoint, int] = {}
        numbers = {
            point: points.setdefault(self._cached_capture_point(point), len(points))
            for point in dict.fromkeys(places)
        }
        where, keys = list(map(numbers.__getitem__, places)), tuple[EspKey, ...]()
        if FrameWithEspPacket in set(map(type, moved)):
            keys = convert_to_esp_or_plaintext(self._wanted, points, where, moved)
        again = list(map(is_, moved, [None, *moved], strict=False))
        frames = list(compress(moved, map(not_, again)))
        cut = self._wanted.frame_bytes_max
        decisions, self._decisions = tuple(self._decisions), {}
        return CapturedFrames(
            decisions=decisions,
            interfaces=new_interfaces,
            points=tuple(points),
            where=where,
            at=at,
            again=again,
            lengths=list(map(len, frames)) if cut else [],
            frames=[frame[:cut] for frame in frames] if cut else frames,
            wall_offset_s=self._wall_offset_s,
            left_out=self._count_omitted_frames(),
            overflowed=self._room.take_overflowed(),
            keys=keys,
        )

    def _pop_batch(self) -> tuple[list[float], list[hop.ObservationPoint], list[bytes]]:
        at, places, frames = self._at, self._points, self._frames
        count = TAKEN_BYTES_MAX // (len(frames[0]) or 1) if frames else 0
        while count > TAKEN_MIN and sum(map(len, frames[:count])) > 2 * TAKEN_BYTES_MAX:
            count //= 2  # later frames are longer than the first
        count = len(frames) if self._wanted.passive else max(TAKEN_MIN, count)
        some = at[:count], places[:count], frames[:count]
        del at[:count], places[:count], frames[:count]
        return some

    def refresh_filter(self) -> None:
        """Look up the container and network named in the capture filter again, in case they have changed."""
        wanted, captures = self._wanted, self._captures
        self._capture_points.clear()
        self._macs = captures.container_mac_addresses(wanted.container) if wanted.container else frozenset()
        self._ips = captures.container_ipvlan_addresses(wanted.container) if wanted.container else frozenset()
        names = captures.container_names() if wanted.container else {}
        self._sandboxes = frozenset(sandbox for sandbox, name in names.items() if name == wanted.container)
        self._segments = captures.network_segment_names(wanted.network) if wanted.network else frozenset()

    def _new_interfaces_since_last_call(self) -> tuple[CaptureInterface, ...]:
        """Return the network interfaces that have appeared since the previous call, to tell the client."""
        now = self._captures.list_capture_interfaces()
        new_interfaces = tuple(interface for interface in now if interface not in self._sent_interfaces)
        self._sent_interfaces = frozenset(now)
        return new_interfaces

    def _count_omitted_frames(self) -> dict[str, int]:
        """Return, for each interface, how many frames were missed because the capture buffer was full."""
        if not self._left_out:
            return {}
        names, missing = self._captures.container_names(), Counter[str]()
        for (segment, port, channel), count in self._left_out.items():
            missing[interface_name(hop.ObservationPoint("", segment, port, channel=channel), names)] += count
        return missing

    def _matches_filter(self, point: hop.ObservationPoint, frame: bytes) -> bool:
        wanted = self._wanted
        return (
            (point.drop is not None or not wanted.drops_only)
            and (not wanted.network or point.segment in self._segments)
            and (
                not wanted.container
                or frame[6:12] in self._macs
                or frame[0:6] in self._macs
                or (bool(self._ips) and not self._ips.isdisjoint(source_and_destination_ips(frame)))
                or point.port.partition("/")[0] in self._sandboxes
            )
            and (self._test is None or self._test(summarize_frame(frame)))
        )

    def _cached_capture_point(self, moved: hop.ObservationPoint) -> CapturePoint:
        known = self._capture_points.get(moved)
        if known is None:
            known = self._build_capture_point(moved)
            if moved.drop is None:  # not cached: each drop creates a new point
                self._capture_points[moved] = known
        return known

    def _build_capture_point(self, moved: hop.ObservationPoint) -> CapturePoint:
        config = self._captures.config
        outer = None
        if moved.peer and moved.channel is Channel.DATA:
            ends = config.underlay_address, moved.peer
            source, destination = ends if moved.is_outgoing else reversed(ends)
            outer = Outer(
                source=source, destination=destination, vni=moved.vni, udp_port=self._captures.data_port
            )
        return CapturePoint(
            interface=interface_name(moved, self._captures.container_names()),
            stage=moved.stage,
            is_outgoing=moved.is_outgoing,
            outer=outer,
            vlan=moved.vlan,
            verdict=moved.drop.value if moved.drop is not None else "",
            segment=moved.segment,
            port_mac=format_mac(moved.port_mac) if moved.port_mac else "",
            is_ipvlan=moved.is_ipvlan,
        )


def measure_wall_clock_offset_s(clock: Clock) -> float:
    """Return the offset in seconds from a clock's monotonic time to its wall-clock time.

    The offset is used to order the frames of different nodes, so its error must be below the network latency.
    The clocks are therefore read several times, and the reading that took least time is used.
    """
    readings = []
    for _ in range(CLOCK_READINGS):
        before, wall, after = clock.now(), clock.wall(), clock.now()
        readings.append((after - before, wall - (before + after) / 2))
    return min(readings)[1]


def interface_name(moved: hop.ObservationPoint, names: dict[str, str]) -> str:
    """Return a display name for the place where a frame was captured.

    Examples are "web eth0", "host docker0", "tunnel app" and "lan".
    """
    if not moved.port:
        is_lan = moved.channel is Channel.CABLE
        return (moved.segment or LAN) if is_lan else f"tunnel {moved.segment}".rstrip()
    sandbox, _, interface = moved.port.rpartition("/")
    return f"{names.get(sandbox, sandbox)} {interface}"


def _matches_name_or_id(term: str, name: str, identity: str) -> bool:
    return term == name or (len(term) >= 3 and bool(identity) and identity.startswith(term))
