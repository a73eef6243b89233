"""The neighbour table (ARP cache) of one stack: maps IP addresses to MAC addresses.

Entries have the states of Linux (net/core/neighbour.c), as `ip neigh` shows them. A new entry is INCOMPLETE.
A reply makes it REACHABLE, and after 30 s it counts as STALE, which needs no timer. Using a stale entry moves
it to DELAY, and 5 s later to PROBE. In INCOMPLETE and PROBE, three unanswered requests, 1 s apart, make it
FAILED.

The table sends nothing itself; it tells the stack which requests to send.
"""

from collections import deque
from dataclasses import dataclass, field
from enum import StrEnum

REACHABLE_S = 30.0
DELAY_S = 5.0
RETRY_S = 1.0
REQUESTS_MAX = 3
NEIGHBORS_MAX = 1024
"""The most entries in the table (Linux's gc_thresh3)."""
WAITING_PER_NEIGHBOR_MAX = 101
"""Linux's unres_qlen. A datagram of 64 KiB has 45 fragments, which may all wait for ARP."""
WAITING_MAX = 1024
"""The most packets queued for ARP resolution in one stack, over all neighbours (1.5 MB)."""

Key = tuple[str, bytes]
"""Interface name and IP address."""


class NeighborState(StrEnum):
    """The states of Linux's neighbour table."""

    INCOMPLETE = "INCOMPLETE"
    REACHABLE = "REACHABLE"
    STALE = "STALE"
    DELAY = "DELAY"
    PROBE = "PROBE"
    FAILED = "FAILED"


_TIMED = (NeighborState.INCOMPLETE, NeighborState.DELAY, NeighborState.PROBE)


@dataclass(frozen=True, slots=True)
class Neighbor:
    """A snapshot of one table entry; ``mac`` is None while unresolved."""

    interface: str
    address: bytes
    mac: bytes | None
    state: NeighborState


@dataclass(frozen=True, slots=True)
class ArpRequest:
    """Tells the IP stack to send an ARP request for ``address``.

    The request is unicast to ``mac``, or broadcast if ``mac`` is None.
    """

    interface: str
    address: bytes
    mac: bytes | None


@dataclass(frozen=True, slots=True)
class GratuitousArpSchedule:
    """How many gratuitous ARPs to send for a new address, and the seconds between them.

    Docker sends three by default, in case one is lost. Shoal sends one, unless the network's options ask for
    more, because each container's announcement must be delivered to every other container on the bridge.
    """

    times: int = 1
    interval_s: float = 1.0


ONCE = GratuitousArpSchedule()


@dataclass(frozen=True, slots=True)
class ArpAnnouncement:
    """Tells the stack to broadcast a gratuitous ARP for one of its own addresses."""

    interface: str
    address: bytes


@dataclass(frozen=True, slots=True)
class NeighborResolutionFailure:
    """A neighbour did not answer ARP; ``packets`` were queued for it and are lost."""

    interface: str
    address: bytes
    packets: tuple[bytes, ...]


@dataclass(slots=True)
class _NeighborEntry:
    state: NeighborState
    mac: bytes | None = None
    since: float = 0.0
    """When the neighbour was last confirmed."""
    deadline: float = 0.0
    requests: int = 0
    waiting: deque[bytes] = field(default_factory=deque)


class NeighborTable:
    """The ARP and IPv6 neighbour cache of one stack, with the packets that wait for a MAC address."""

    def __init__(self) -> None:
        self._entries: dict[Key, _NeighborEntry] = {}
        self._announcements: list[tuple[float, ArpAnnouncement]] = []
        """Announcements still to send, with their times."""
        self._waiting = 0
        self.wake_at: float | None = None
        """When the next timer may be due, in seconds; None for never."""

    def find_mac_address(self, interface: str, address: bytes, now: float) -> bytes | None:
        """Return a neighbour's MAC address; None if it is unresolved, so that the packet must be queued."""
        entry = self._entries.get((interface, address))
        if entry is None:
            return None
        if entry.state is NeighborState.REACHABLE and now - entry.since >= REACHABLE_S:
            entry.state = NeighborState.STALE
        if entry.state is NeighborState.STALE:
            # The address is still used, but the neighbour must confirm it soon.
            entry.state = NeighborState.DELAY
            self._set_deadline(entry, now + DELAY_S)
        return entry.mac

    def queue_packet(self, interface: str, address: bytes, packet: bytes, now: float) -> tuple[bool, int]:
        """Queue a packet until its next hop's MAC address is resolved.

        Return whether the caller must send an ARP request, and how many packets were dropped for lack of
        space. A full per-neighbour queue drops its oldest packet; a full table drops the new packet.
        """
        key = (interface, address)
        entry = self._entries.get(key)
        is_new = entry is None or entry.state is NeighborState.FAILED
        if entry is None:
            if len(self._entries) >= NEIGHBORS_MAX and not self._evict_one_entry():
                return False, 1
            entry = self._entries[key] = _NeighborEntry(NeighborState.INCOMPLETE)
        if is_new:
            entry.state, entry.mac, entry.requests = NeighborState.INCOMPLETE, None, 1
            self._set_deadline(entry, now + RETRY_S)
        given_up = 0
        if len(entry.waiting) >= WAITING_PER_NEIGHBOR_MAX:
            entry.waiting.popleft()
            self._waiting -= 1
            given_up = 1
        if self._waiting >= WAITING_MAX:
            return is_new, given_up + 1
        entry.waiting.append(packet)
        self._waiting += 1
        return is_new, given_up

    def update_if_known(
        self, interface: str, address: bytes, mac: bytes, now: float, *, is_reply: bool
    ) -> tuple[bytes, ...]:
        """Update the MAC address of a known neighbour; return the queued packets that can now be sent.

        Set ``is_reply`` if the neighbour has answered our request. Only a reply marks the neighbour as
        reachable (RFC 4861 section 7.3.1).
        """
        key = (interface, address)
        entry = self._entries.get(key)
        if entry is None:
            return ()
        if is_reply:
            entry.state, entry.since = NeighborState.REACHABLE, now
        elif mac != entry.mac:
            entry.state = NeighborState.STALE
        entry.mac = mac
        return self._take_queued_packets(entry)

    def cache_mac_address(self, interface: str, address: bytes, mac: bytes, now: float) -> tuple[bytes, ...]:
        """Cache the MAC address of a neighbour that has sent us an ARP request (RFC 826).

        Return the queued packets that can now be sent to that neighbour.
        """
        key = (interface, address)
        if key not in self._entries and (len(self._entries) < NEIGHBORS_MAX or self._evict_one_entry()):
            self._entries[key] = _NeighborEntry(NeighborState.STALE, mac)
        return self.update_if_known(interface, address, mac, now, is_reply=False)

    def schedule_gratuitous_arps(
        self, interface: str, address: bytes, how: GratuitousArpSchedule, now: float
    ) -> None:
        """Schedule the gratuitous ARPs that announce a local IP address, starting immediately.

        ``how`` gives the number of announcements, and the interval between them.
        """
        announcement = ArpAnnouncement(interface, address)
        self._announcements += [(now + n * how.interval_s, announcement) for n in range(how.times)]
        if how.times and (self.wake_at is None or now < self.wake_at):
            self.wake_at = now

    def process_expired_timers(
        self, now: float
    ) -> list[ArpRequest | NeighborResolutionFailure | ArpAnnouncement]:
        """Process expired timers; return the ARP packets to send and the resolutions that have failed."""
        actions: list[ArpRequest | NeighborResolutionFailure | ArpAnnouncement] = []
        if self._announcements:
            actions += [announcement for at, announcement in self._announcements if at <= now]
            self._announcements = [later for later in self._announcements if later[0] > now]
        for key, entry in self._entries.items():
            if entry.state not in _TIMED or entry.deadline > now:
                continue
            if entry.state is NeighborState.DELAY:
                entry.state, entry.requests = NeighborState.PROBE, 0
            if entry.requests < REQUESTS_MAX:
                entry.requests += 1
                self._set_deadline(entry, now + RETRY_S)
                actions.append(ArpRequest(*key, entry.mac))
            else:
                entry.state, entry.mac = NeighborState.FAILED, None
                actions.append(NeighborResolutionFailure(*key, self._take_queued_packets(entry)))
        deadlines = [entry.deadline for entry in self._entries.values() if entry.state in _TIMED]
        deadlines += [at for at, _ in self._announcements]
        self.wake_at = min(deadlines, default=None)
        return actions

    def remove_neighbors(self, interface: str, address: bytes | None = None) -> int:
        """Remove the neighbour ``address``, or all neighbours on the interface if ``address`` is None.

        Return how many packets were dropped because they were queued for those neighbours.
        """
        if address is None:
            self._announcements = [later for later in self._announcements if later[1].interface != interface]
        keys = [
            key for key in self._entries if key[0] == interface and (address is None or key[1] == address)
        ]
        return sum(len(self._take_queued_packets(self._entries.pop(key))) for key in keys)

    def list_neighbors(self, now: float) -> tuple[Neighbor, ...]:
        """Return all entries, oldest first."""
        return tuple(
            Neighbor(*key, entry.mac, _neighbor_state_at_time(entry, now))
            for key, entry in self._entries.items()
        )

    def _set_deadline(self, entry: _NeighborEntry, deadline: float) -> None:
        entry.deadline = deadline
        if self.wake_at is None or deadline < self.wake_at:
            self.wake_at = deadline

    def _take_queued_packets(self, entry: _NeighborEntry) -> tuple[bytes, ...]:
        packets = tuple(entry.waiting)
        entry.waiting.clear()
        self._waiting -= len(packets)
        return packets

    def _evict_one_entry(self) -> bool:
        """Evict one neighbour to make room in the table; return False if none can be evicted.

        FAILED entries go first, then STALE, then REACHABLE. Within a state, the oldest entry goes first.
        """
        for state in (NeighborState.FAILED, NeighborState.STALE, NeighborState.REACHABLE):
            for key, entry in self._entries.items():
                if entry.state is state:
                    del self._entries[key]
                    return True
        return False


def _neighbor_state_at_time(entry: _NeighborEntry, now: float) -> NeighborState:
    if entry.state is NeighborState.REACHABLE and now - entry.since >= REACHABLE_S:
        return NeighborState.STALE
    return entry.state
