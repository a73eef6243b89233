"""The fast path's side of the delay line: gives lanes to ways, and leads their frames through the detour.

The chain of a way writes the number of its lane into a frame's priority, which NAT leaves alone. On its way
out to the receiver, the frame then gets its mark, and turns off.
"""

import os
import socket
from collections.abc import Iterable
from contextlib import suppress
from itertools import cycle
from pathlib import Path

import msgspec

from ....chaos.impairments.link import BURST_S
from ....keeper import interfaces, messages
from ....keeper.netns_switch import create_netns, inside_netns
from ....keeper.nftables import NftCommandRunner
from ..commands import interface_exists, nft_map_update_commands, run_nft_commands_in_batches
from ..counting import COUNT_AND_DROP_DELAYED, COUNT_DELAYED, KernelFlowCounter
from ..pairs import CELL_BITS, Effect
from ..ports import TABLE
from ..ways import FastPathEntry
from .detour import ENTRANCE, EXIT, QueueRules, create_entrance
from .marks import LANE_SHIFT, LANES_MAX, LOST, RECEIVER_MASK
from .process import CloseLane, OpenLane, ReceiversGone, Request, start_process
from .queues import bind_queue

SUPER_FRAME_BYTES = 1 << 16

type _LaneKey = tuple[tuple[Effect, ...], int]

_KEEP_RECEIVER = f"meta mark set meta mark & {RECEIVER_MASK}"
_RULES = f"""
add map {TABLE} lanes {{ typeof meta priority : meta mark; size {LANES_MAX}; }}
add map {TABLE} receivers {{ type mark : iface_index; size {RECEIVER_MASK}; }}
add chain {TABLE} back {{ type filter hook egress device "{EXIT}" priority 0; }}
add rule {TABLE} back meta mark >= {LOST} {_KEEP_RECEIVER} {COUNT_AND_DROP_DELAYED}
add rule {TABLE} back {_KEEP_RECEIVER} {COUNT_DELAYED}
add rule {TABLE} back fwd to meta mark map @receivers
add rule {TABLE} back drop
"""
_SO_TIMESTAMP, _LINK_CHANGES = 29, 1


class LaneManager:
    """Opens and closes lanes. Creating it starts the delay line, and raises OSError if the kernel has none.

    ``cells`` has the file descriptor of each node's cells, by the node's number.
    """

    def __init__(
        self,
        packet_filter: NftCommandRunner,
        counter: KernelFlowCounter,
        cells: dict[int, int],
        directory: Path,
    ) -> None:
        self._filter, self._cells = packet_filter, cells
        self._lanes: dict[_LaneKey, int] = {}
        self._receivers: dict[int, int] = {}
        """The number of each receiver, by its interface."""
        self._next_receivers = cycle(range(1, RECEIVER_MASK + 1))
        self._hooked: set[int] = set()
        self._stamping: socket.socket | None = None
        counter.receivers = self._receivers
        bind_queue(0, keeps_super_frames=True).close()  # the cheapest test comes first
        self._namespace = create_netns()
        try:
            create_entrance(self._namespace)
            with inside_netns(self._namespace):
                self._queue_rules = QueueRules()
            packet_filter.run_commands(_RULES)
        except OSError:
            os.close(self._namespace)
            raise
        interfaces.write_sysctls({"ipv4/ip_forward_update_priority": "0"})
        self.connection = start_process(directory)
        """Becomes readable only if the delay line's process has ended."""
        self.links = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK)
        """Becomes readable when an interface changes."""
        self.links.bind((0, _LINK_CHANGES))

    def add(self, way: FastPathEntry) -> bool:
        """Prepare the lane and the receiver of a way with a delay. Return False if that is not possible."""
        with suppress(OSError):  # the interface has just gone; its node will send a new statement
            if way.to not in self._hooked:
                self._hook(way.to)
            return (way.stages, way.mtu) in self._lanes or self._open_lane(way.stages, way.mtu)
        return False

    def choose_lane(self, way: FastPathEntry) -> str:
        """Return the nft statement that sends a frame of an added way through its lane."""
        return f"meta priority set {_priority(self._lanes[way.stages, way.mtu])}"

    def _hook(self, interface: int) -> None:
        name, chain = socket.if_indextoname(interface), f"{TABLE} e{interface}"
        taken = set(self._receivers.values())
        number = self._receivers.get(interface) or next(
            one for one in self._next_receivers if one not in taken
        )
        mark = f"meta mark set meta priority map @lanes meta mark set meta mark | {number}"
        self._filter.run_commands(
            f"add element {TABLE} receivers {{ {number} : {interface} }}\n"
            f'add chain {chain} {{ type filter hook egress device "{name}" priority 0; }}\n'
            # A copy belongs to no socket. TCP would send little more while its own frames wait.
            f'add rule {chain} {mark} dup to "{ENTRANCE}" drop'
        )
        self._receivers[interface] = number
        self._hooked.add(interface)

    def _open_lane(self, effects: tuple[Effect, ...], mtu: int) -> bool:
        if self._stamping is None:
            # While any socket asks for it, the kernel notes the time of all packets.
            self._stamping = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            self._stamping.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMP, 1)
        taken = set(self._lanes.values())
        nodes = tuple({effect.id >> CELL_BITS for effect in effects})
        for number in range(1, LANES_MAX + 1):
            if number in taken:
                continue
            with inside_netns(self._namespace):
                try:
                    queue = bind_queue(number, keeps_super_frames=all(map(_takes_super_frames, effects)))
                except PermissionError:  # an earlier lane with this number still has frames
                    continue
                with queue:
                    self._queue_rules.add(number)
                    opened = [queue.fileno(), *(self._cells[node] for node in nodes)]
                    self._send(OpenLane(number, effects, mtu, nodes), opened)
            self._lanes[effects, mtu] = number
            element = f"{_priority(number)} : {number << LANE_SHIFT}"
            self._filter.run_commands(f"add element {TABLE} lanes {{ {element} }}")
            return True
        return False

    def keep_only(self, ways: Iterable[FastPathEntry]) -> None:
        """Close the lanes and remove the hooks that none of these ways needs. Their frames still arrive."""
        delayed = [way for way in ways if way.stages]
        for key in self._lanes.keys() - {(way.stages, way.mtu) for way in delayed}:
            self._send(CloseLane(self._lanes.pop(key)))
        if unused := self._hooked - {way.to for way in delayed}:
            self._hooked -= unused
            self._delete_hooks(unused)
        if not self._lanes and self._stamping is not None:
            self._stamping.close()
            self._stamping = None

    def forget_gone_receivers(self) -> None:
        """Have the frames counted that wait for a removed interface. Call this when ``links`` is readable."""
        with suppress(OSError):  # until it is empty; what the messages say does not matter
            while self.links.recv(1):
                pass
        if gone := [interface for interface in self._receivers if not interface_exists(interface)]:
            numbers = frozenset(map(self._receivers.pop, gone))
            self._send(ReceiversGone(numbers))
            commands = nft_map_update_commands("delete", f"{TABLE} receivers", map(str, numbers))
            run_nft_commands_in_batches(self._filter, commands)

    def _delete_hooks(self, unused: set[int]) -> None:
        # Older kernels remove a chain with its interface. Adding it first makes that no error.
        run_nft_commands_in_batches(
            self._filter, (f"add chain {TABLE} e{one}\ndelete chain {TABLE} e{one}" for one in unused)
        )

    def _send(self, request: Request, opened: Iterable[int] = ()) -> None:
        messages.send(self.connection, msgspec.to_builtins(request), list(opened))


def _priority(lane: int) -> str:
    return f"1:{lane:x}"


def _takes_super_frames(effect: Effect) -> bool:
    """Return whether a super-frame may pass an effect whole. Otherwise the kernel cuts it for the queue."""
    if not effect.bits_per_s:
        return True
    is_brief = 8 * SUPER_FRAME_BYTES / effect.bits_per_s <= BURST_S
    return is_brief and effect.queue_bytes >= 4 * SUPER_FRAME_BYTES
