"""Writes the nftables rules that lose frames at random, and reads their counters."""

import math
import re
import struct
from collections import Counter
from collections.abc import Collection, Iterable, Iterator

from ...host_kernel import netlink_messages as netlink
from ...keeper.nftables import NftCommandRunner
from .commands import run_nft_commands_in_batches
from .counting import COUNT_AND_DROP
from .delays.queues import open_netfilter_socket
from .pairs import Effect
from .ports import TABLE
from .ways import WAYS_MAX, FastPathEntry

BULK_MS = 100
"""After a super-frame under loss, its flow takes the switchboard for this long, so that it stays in order."""
BULK_SET = (
    f"add set {TABLE} bulk {{ type iface_index . inet_service . inet_service; "
    f"flags dynamic, timeout; size {8 * WAYS_MAX}; timeout {BULK_MS}ms; }}"
)

_DRAWS = 1 << 31
_COUNTER = re.compile(rb"(matched|hits)(\d+)\0")
_GET_AND_RESET_OBJECTS, _NETDEV = 10 << 8 | 21, 5
"""NFT_MSG_GETOBJ_RESET of NFNL_SUBSYS_NFTABLES, and NFPROTO_NETDEV. The NFTA_* attributes follow."""
_TABLE_NAME, _OBJECT_NAME, _OBJECT_DATA, _PACKETS = 1, 2, 4, 2


def loss_rules(way: FastPathEntry) -> Iterator[str]:
    """Yield the nft rules that drop frames at random, for the losses of a forwarding entry.

    The rules count matched and dropped frames as the switchboard does (node/chaos/runs.py).
    """
    if not way.has_losses:
        return
    # The kernel would lose a super-frame whole, and cutting it here is slower than the switchboard.
    flow = "iif . th sport . th dport"
    yield f"meta length > {way.mtu} update @bulk {{ {flow} }}"
    yield f"meta length > {way.mtu} accept"
    yield f"{flow} @bulk accept"
    for side in _sides_with_losses(way):
        losses = [effect for effect in side if effect.loss]
        yield " ".join(f"counter name matched{loss.id}" for loss in losses)
        # The delay line counts the other frames for the delays and bandwidths.
        spared = "".join(f"counter name matched{effect.id} " for effect in side if not effect.loss)
        for loss in losses:
            last = math.ceil(loss.loss * _DRAWS) - 1  # nft refuses a number that cannot be drawn
            yield f"numgen random mod {_DRAWS} <= {last} counter name hits{loss.id} {spared}{COUNT_AND_DROP}"


def _sides_with_losses(way: FastPathEntry) -> list[tuple[Effect, ...]]:
    return [side for side in way.sides if any(effect.loss for effect in side)]


def counter_commands(effect_id: int, verb: str = "add") -> list[str]:
    """Return the nft commands that add or delete the counters of an effect."""
    return [f"{verb} counter {TABLE} {name}{effect_id}" for name in ("matched", "hits")]


def _take_counters() -> Iterator[tuple[str, int, int]]:
    """Reset all counters, and yield the kind, the effect's id and the count of each.

    The nft command would throw the counts away if a keeper changed its own table meanwhile.
    """
    header = struct.pack("!BBH", _NETDEV, 0, 0)
    request = netlink.message(_GET_AND_RESET_OBJECTS, netlink.DUMP, header, [(_TABLE_NAME, TABLE.split()[1])])
    with open_netfilter_socket() as link:
        answers = netlink.ask(link, request)
    for answer in answers:
        counter = netlink.parse_attributes(answer[len(header) :])
        if named := _COUNTER.fullmatch(counter[_OBJECT_NAME]):
            packets = netlink.parse_attributes(counter[_OBJECT_DATA])[_PACKETS]
            yield named[1].decode(), int(named[2]), int.from_bytes(packets, "big")


class LossCounters:
    """Maintains the counters that loss_rules() uses, by the ids of their effects."""

    def __init__(self, packet_filter: NftCommandRunner) -> None:
        self._filter = packet_filter
        self._counted: dict[int, Counter[str]] = {}
        """The counts that were read but not yet reported."""

    def addition_commands(self, ways: Iterable[FastPathEntry]) -> list[str]:
        """Return the commands that add the missing counters of these ways. They must then be run."""
        wanted = {effect.id for way in ways for side in _sides_with_losses(way) for effect in side}
        new = wanted - self._counted.keys()
        self._counted |= {effect_id: Counter() for effect_id in new}
        return [line for effect_id in new for line in counter_commands(effect_id)]

    def read_and_reset(self, ids: Collection[int]) -> list[tuple[int, int, int]]:
        """Return the id, the frames matched and the frames dropped of each effect, since the last call."""
        asked = [effect_id for effect_id in ids if effect_id in self._counted]
        if asked:
            for name, effect_id, frames in _take_counters():
                self._counted[effect_id][name] += frames
        return [
            (one, self._counted[one].pop("matched", 0), self._counted[one].pop("hits", 0)) for one in asked
        ]

    def remove_all_except(self, ids: Collection[int]) -> None:
        """Remove the counters of all other effects."""
        ended = [effect_id for effect_id in self._counted if effect_id not in ids]
        commands = [line for effect_id in ended for line in counter_commands(effect_id, "delete")]
        run_nft_commands_in_batches(self._filter, commands)
        for effect_id in ended:
            del self._counted[effect_id]
