"""Captures the packets of all nodes of a live cluster into one file.

Each node's frames are converted to packets, merged by timestamp, encoded as pcapng and written periodically.
If too many packets are waiting, reading pauses; the nodes then leave packets out, and count them.

If a node dies, its packets are missing until it is back. The file is always complete and readable.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from shoal.cluster.capture.esp_keys import EspKeyFileWriter
from shoal.cluster.capture.packets import FrameToPacketConverter, Packet, PacketSorter
from shoal.cluster.capture.recording import CaptureFileEncoder, node_event_packet
from shoal.cluster.capture.sink import CaptureOutputWriter
from shoal.cluster.connections import connect_node
from shoal.cluster.record import ClusterError, NodeEntry, load, require_running_cluster
from shoal.node.chaos.changes import FaultChange
from shoal.node.chaos.table import ActiveFault
from shoal.node.config import NodeConfig
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError, Unavailable
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.capture import CapturedFrames, CaptureFilter

ROUND_S = 0.15
"""The flush interval. It is longer than nodes buffer packets, so two rounds are enough to sort them."""
RETRY_S = 0.3
"""The delay before reconnecting to a node."""
HELD_MAX = 100_000
"""Reading from the nodes pauses while more packets than this are buffered."""
CHUNK = 1000
"""Packets to write at a time."""


@dataclass(frozen=True, slots=True)
class CaptureLimits:
    """Stop a capture after this many packets, seconds or bytes written; 0 means no limit."""

    packets: int = 0
    seconds: float = 0.0
    bytes: int = 0


@dataclass(frozen=True, slots=True)
class CaptureProgress:
    """The packets and bytes written so far, and the packets that the capture has missed."""

    packets: int
    bytes: int
    left_out: int


class CaptureListener(Protocol):
    """Receives messages and progress of a capture, to show them to the user."""

    def emit(self, message: str) -> None:
        """Show a message."""

    def show_progress(self, progress: CaptureProgress) -> None:
        """Show the capture's packet and byte counts. It is called several times per second."""


@dataclass(eq=False, repr=False)
class Capture:
    """Captures packets from a cluster's nodes, sorts them by time, and writes them as a pcapng file.

    The file also gets a text entry whenever a fault starts or ends. The callback ``_describe`` supplies the
    fault's description for that entry.
    """

    _cluster: str
    _sink: CaptureOutputWriter
    _listener: CaptureListener
    _describe: Callable[[ActiveFault], str]
    _keys: EspKeyFileWriter | None = None

    def __post_init__(self) -> None:
        self._sorter = PacketSorter()
        self._recording = CaptureFileEncoder()
        self._waiting = b""
        """Header and interface blocks that must be written before the next packets."""
        self._capturing: set[str] = set()
        """The nodes that are capturing."""
        self._errors: dict[str, Exception] = {}
        """The last error of each node that is not capturing."""
        self._room = asyncio.Event()

    async def run(
        self, entries: list[NodeEntry], wanted: CaptureFilter, limits: CaptureLimits
    ) -> CaptureProgress:
        """Capture packets on the nodes ``entries`` until a limit is reached or the capture is told to end.

        Return the final counts. Raises ClusterError if all nodes refuse to capture.
        """
        readers = [asyncio.create_task(self._capture_from_node(entry, wanted)) for entry in entries]
        try:
            self._waiting = self._recording.encode_header("packets at every place that they passed")
            await self._flush_periodically(readers, limits)
            await asyncio.sleep(ROUND_S)  # let packets in flight arrive
            for name in sorted({entry.config.name for entry in entries} - self._capturing - {*self._errors}):
                self._report_node_event(name, "has not begun to capture in time. Its packets are missing")
            await _cancel_readers(readers)
            await self._write_packets(self._sorter.pop_remaining(), limits)
            await self._sink.write(self._recording.encode_final_statistics(time.time_ns()))
        except BrokenPipeError:
            self._listener.emit("the program that reads the capture has ended")
        finally:
            await _cancel_readers(readers)
        return self._current_progress()

    async def _flush_periodically(self, readers: list[asyncio.Task[None]], limits: CaptureLimits) -> None:
        ending, begun = self._sink.ending, time.monotonic()
        while not ending.is_set():
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(ending.wait(), ROUND_S)
            for reader in readers:
                if reader.done():
                    reader.result()  # a reader only exits on a bug: re-raise it
            refusals = [error for error in self._errors.values() if isinstance(error, NodeError)]
            if refusals and len(self._errors) == len(readers):
                raise ClusterError(str(refusals[0]))
            if self._capturing or self._sink.written:  # write nothing while all nodes may still refuse
                await self._write_packets(self._sorter.pop_ready(), limits)
            self._room.set()
            self._listener.show_progress(self._current_progress())
            if limits.seconds and time.monotonic() - begun >= limits.seconds:
                ending.set()

    async def _write_packets(self, packets: list[Packet], limits: CaptureLimits) -> None:
        """Write as many packets as the limits allow, and stop the capture if one is reached."""
        if limits.packets:
            packets = packets[: limits.packets - self._recording.packets]
        for begin in range(0, len(packets) or 1, CHUNK):
            if limits.bytes and self._sink.written >= limits.bytes:
                break
            declared, self._waiting = self._waiting, b""
            await self._sink.write(declared + self._recording.write(packets[begin : begin + CHUNK]))
        full = limits.packets and self._recording.packets >= limits.packets
        if full or (limits.bytes and self._sink.written >= limits.bytes):
            self._sink.ending.set()

    def _current_progress(self) -> CaptureProgress:
        return CaptureProgress(self._recording.packets, self._sink.written, self._recording.left_out)

    # -- one node ---------------------------------------------------------------------------------

    async def _capture_from_node(self, entry: NodeEntry, wanted: CaptureFilter) -> None:
        """Capture packets from one node until cancelled, reconnecting whenever the connection fails."""
        name = entry.config.name
        while True:
            try:
                async with connect_node(await self._current_config(entry)) as client:
                    await self._read_capture_stream(name, client, wanted)
            except (NodeUnreachable, NodeError) as error:
                if name in self._capturing:
                    self._report_node_event(name, "has stopped. Its packets are missing until it is back")
                elif name not in self._errors and isinstance(error, NodeUnreachable):
                    self._listener.emit(f"{name} does not answer. Its packets are missing until it does")
                elif isinstance(error, Unavailable) and str(error) != str(self._errors.get(name)):
                    self._report_node_event(name, f"does not capture, so its packets are missing: {error}")
                self._errors[name] = error
            self._capturing.discard(name)
            if (cluster := load(self._cluster)) is None or cluster.is_stopped:
                self._sink.ending.set()
            await asyncio.sleep(RETRY_S)

    async def _current_config(self, entry: NodeEntry) -> NodeConfig:
        """Return a node's settings; on another machine, its address can change. Raises NodeUnreachable."""
        if entry.is_remote:
            try:
                cluster = await asyncio.to_thread(require_running_cluster, self._cluster)
                entry = cluster.node_by_name(entry.config.name)
            except ClusterError as error:
                raise NodeUnreachable(str(error)) from None
            if reason := entry.why_not_running():
                raise NodeUnreachable(reason)
        return entry.config

    async def _read_capture_stream(self, node: str, client: NodeClient, wanted: CaptureFilter) -> None:
        packets, left_out = FrameToPacketConverter(node), dict[str, int]()
        async with client.capture_packets(wanted) as answers:
            self._errors.pop(node, None)
            self._capturing.add(node)
            self._listener.emit(f"capturing on {node}")
            async for caught, changes in answers:
                self._declare_interfaces(node, caught)
                if self._keys is not None:
                    self._keys.append_new_keys(caught.keys)
                for interface, count in caught.left_out.items():
                    more = count - left_out.get(interface, 0)
                    self._waiting += self._recording.count_missed_packets(f"{node} {interface}", more)
                left_out = caught.left_out
                self._sorter.buffer_packets(packets.convert_frames(caught))
                self._sorter.buffer_packets(
                    [
                        self._fault_event_packet(node, change, packets.monotonic_to_unix_ns(change.at))
                        for change in changes
                    ]
                )
                if len(self._sorter) > HELD_MAX:
                    self._room.clear()
                    await self._room.wait()

    def _declare_interfaces(self, node: str, caught: CapturedFrames) -> None:
        for interface in caught.interfaces:
            self._waiting += self._recording.declare_interface(
                f"{node} {interface.name}", interface.description
            )

    def _fault_event_packet(self, node: str, change: FaultChange, at_ns: int) -> Packet:
        what = "ended" if change.is_over else "began"
        text = f"fault {change.seen.fault.id} {what}: {self._describe(change.seen)}"
        return node_event_packet(node, at_ns, text)

    def _report_node_event(self, node: str, text: str) -> None:
        self._listener.emit(f"{node} {text}")
        self._sorter.buffer_packets([node_event_packet(node, time.time_ns(), text)])


async def _cancel_readers(readers: list[asyncio.Task[None]]) -> None:
    for reader in readers:
        reader.cancel()
    await asyncio.gather(*readers, return_exceptions=True)
