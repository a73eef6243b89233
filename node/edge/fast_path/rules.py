"""Keeps the fast path's nftables table in sync with the forwarding entries that the nodes permit.

A frame that matches the map `direct` is forwarded at once, and one that matches `translated` is marked for
NAT (nat.py). A frame that matches the map `connections` or `impaired` first goes to a chain that applies its
losses (losses.py) and chooses its lane (delays/). ports.py has the frames of ports that the kernel opens.
Every other frame goes to its node's switchboard, which can handle all traffic.

Entries with NAT share their chains, because nft adds a rule much more slowly than a map element. Source:
nft(8).
"""

import socket
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count, cycle
from pathlib import Path

from ...keeper.nftables import NftCommandRunner
from .commands import interface_exists, nft_map_update_commands, run_nft_commands_in_batches
from .counting import CHAINS as COUNTING_CHAINS
from .counting import COUNT_FORWARDED, KernelFlowCounter
from .delays.manager import LaneManager
from .heartbeats import WATCHDOG_RULE, Watchdog
from .idle_times import IdleTimeReader
from .losses import BULK_SET, LossCounters, counter_commands, loss_rules
from .nat import WAY_NUMBERS, MarkedRewrite, ServiceNatManager, nat_commands
from .pairs import PAIRS_MAX, Effect, Pairs
from .ports import FIND_PORT, PortRuleManager
from .ports import SETS as PORT_SETS
from .ports import TABLE as _TABLE
from .recent_flows import REMEMBER, RecentFlowTracker
from .ways import WAYS_MAX, FastPathEntry, Flow, OpenedPort, Pair, Ways

SLOWER = "the fast path does not carry traffic to"
"""The beginning of each ForwardingRuleManager.limit."""

_ENDS = "ipv4_addr . ipv4_addr . inet_service . inet_service"
_ENDS_OF_FRAME = "ip saddr . ip daddr . tcp sport . tcp dport"
_DIRECT = f"""
add table {_TABLE}
add map {_TABLE} direct {{ type iface_index . ether_addr : iface_index; size {PAIRS_MAX}; }}
add set {_TABLE} paired {{ type iface_index . ether_addr; }}
"""
"""`paired` has the keys of `direct`: older kernels cannot only test whether a map has a key.

A map with a size gets a simpler hash table, whose lookups take half the time.
"""
_SETS = f"""
add map {_TABLE} impaired {{ type iface_index . ether_addr : verdict; }}
add map {_TABLE} translated {{ type iface_index . {_ENDS} : mark; size {WAYS_MAX}; counter; }}
add map {_TABLE} connections {{ type iface_index . {_ENDS} : verdict; }}
add map {_TABLE} marks {{ type iface_index . {_ENDS} : mark; }}
{BULK_SET}
add chain {_TABLE} marked
add rule {_TABLE} marked meta mark != 0 meta pkttype set host accept
add rule {_TABLE} marked iif . {_ENDS_OF_FRAME} vmap @connections
"""
"""`translated` has every flow with NAT. If a flow needs a chain, its mark there is 0, and `marks` has it."""
_FORWARD = (
    f"meta l4proto != tcp iif . ether daddr @paired {REMEMBER}",
    "fwd to iif . ether daddr map @direct",
)
_NAT = 0
"""A placeholder for FastPathEntry.to, which means that the chain passes its frames to the NAT of nat.py."""
_TO_NAT = (
    # A marked frame passes the packet sockets by (keeper/interfaces.py), and enters the IP stack.
    f"meta mark set iif . {_ENDS_OF_FRAME} map @marks meta pkttype set host",
    "accept",  # without this, the frame would go on to the map `impaired`
)
_ONLY_UNTAGGED_IP = "@ll,96,16 != 0x0800 @ll,96,16 != 0x86dd accept"
"""On some kernels, the delay line can queue nothing else (delays/detour.py)."""
_FIND_TRANSLATION = (
    # Hosts and balancers must see the flags that change a connection's state.
    f"tcp flags & (fin | syn | rst | ack) == ack meta mark set iif . {_ENDS_OF_FRAME} map @translated"
    " goto marked",
    *FIND_PORT,
)
_FIND_WAY = (
    "ip hdrlength 5 ip frag-off & 0x3fff == 0 ip ttl > 1 jump translate",
    "iif . ether daddr vmap @impaired",
)


class ForwardingRuleManager:
    """Maintains the fast path's nftables table, in a network namespace of its own.

    Creating it raises OSError if the kernel cannot forward frames. With ``has_watchdog``, entries apply only
    while ``watchdog`` is fed (heartbeats.py). Entries with a delay apply only after start_delay_line().
    """

    def __init__(self, *, has_watchdog: bool = False) -> None:
        self._filter = NftCommandRunner()
        self._pairs: Pairs = {}
        self._ways: Ways = {}
        self._hooked: dict[int, str] = {}
        """The interfaces that have a chain, each with the MAC address of its container."""
        self._chains: dict[FastPathEntry, int] = {}
        """The number of each chain, by _chain_key()."""
        self._next_chains = count(1)
        self._marks: dict[FastPathEntry, MarkedRewrite] = {}
        """The mark of the frames of each way with NAT, by _nat_mark_key()."""
        self._next_marks = cycle(WAY_NUMBERS)
        self.losses = LossCounters(self._filter)
        self.lanes: LaneManager | None = None
        loopback = socket.if_nametoindex("lo")
        unhook = f"delete chain {_TABLE} p{loopback}"
        self._run_commands([_DIRECT, COUNTING_CHAINS])
        self.flow_counter = KernelFlowCounter(self._filter)
        self.recent_flows = RecentFlowTracker(self._filter, _TABLE)
        self.idle_times = IdleTimeReader(self._filter, f"{_TABLE} translated")
        self.watchdog = Watchdog(self._filter, _TABLE) if has_watchdog else None
        self._forward = (WATCHDOG_RULE, *_FORWARD) if has_watchdog else _FORWARD
        self._run_commands(_ingress_hook_commands(loopback, self._forward))
        self._run_commands([unhook])
        self.has_ways = True
        """Whether the kernel has the nftables features that both effects and NAT need."""
        self.limit = ""
        """Which traffic this kernel leaves to the switchboards, and why; "" if none."""
        self._nat: ServiceNatManager | None = None
        self._ports: PortRuleManager | None = None
        trial = FastPathEntry(_NAT, ((Effect(0, loss=0.5),),), 1500)
        try:
            self._run_commands(
                [
                    _SETS,
                    PORT_SETS,
                    f"add chain {_TABLE} translate",
                    *(f"add rule {_TABLE} translate {rule}" for rule in _FIND_TRANSLATION),
                    *_ingress_hook_commands(loopback, _FIND_WAY),
                    *counter_commands(0),
                    *self._add_chain_commands(0, trial),
                ]
            )
        except OSError as error:
            self.has_ways, self.limit = False, f"{SLOWER} services and under faults: {error}"
            return
        self._run_commands([unhook, f"delete chain {_TABLE} w0", *counter_commands(0, "delete")])
        try:
            self._nat = ServiceNatManager(self._filter)
        except OSError as error:
            self.limit = f"{SLOWER} services, which needs conntrack and NAT in the kernel: {error}"
        else:
            self._ports = PortRuleManager(self._nat, self._choose_lane)

    @property
    def has_nat(self) -> bool:
        """Whether the kernel can translate connections."""
        return self._nat is not None

    def start_delay_line(self, cells: dict[int, int], directory: Path) -> None:
        """Start the delay line with the arguments of LaneManager, or else say in ``limit`` why not."""
        if not self.has_ways:
            return
        try:
            self.lanes = LaneManager(self._filter, self.flow_counter, cells, directory)
        except OSError as error:
            self.limit = self.limit or f"{SLOWER} other sites and under delays: {error.strerror or error}"

    def replace_entries(
        self, macs: Mapping[int, str], pairs: Pairs, ways: Ways, ports: Sequence[OpenedPort] = ()
    ) -> None:
        """Replace the kernel's forwarding entries. Raises OSError.

        ``pairs`` are the plain entries, and ``ways`` are the entries with effects or NAT. An entry whose
        interface no longer exists has no effect. ``macs`` has the MAC address of the container at each
        interface, and entries apply only to frames from that address.
        """
        if self._nat is not None:
            self._nat.routes.remove_stale()
        ways = {key: way for key, way in ways.items() if self._prepare(way)}
        opened = [port for port in ports if all(map(self._prepare, port.ways))]
        of_ports = [way for port in opened for way in port.ways]
        self._remove_stale_entries(pairs, ways)
        if self._ports is not None:
            self._run_commands(list(self._ports.removal_commands(opened)))
        senders = {key[0] for key in (*pairs, *ways)} | {way.to for way in of_ports}
        self._update_ingress_hooks(senders, macs)
        self._add_new_entries(pairs, ways)
        if self._ports is not None:
            self._run_commands(list(self._ports.addition_commands(opened)))
        if self.lanes is not None:
            self.lanes.keep_only([*ways.values(), *of_ports])

    def _prepare(self, way: FastPathEntry) -> bool:
        """Give an entry its route and its lane. Return False if it cannot have them."""
        if way.rewrite is not None and not (self._nat and self._nat.routes.add(way)):
            return False
        return not way.stages or (self.lanes is not None and self.lanes.add(way))

    def _choose_lane(self, way: FastPathEntry) -> str:
        """Return the nft statement that chooses the lane of a prepared entry; "" if it needs none."""
        return self.lanes.choose_lane(way) if self.lanes is not None and way.stages else ""

    def _remove_stale_entries(self, pairs: Pairs, ways: Ways) -> None:
        kept_pairs = {pair: to for pair, to in self._pairs.items() if pairs.get(pair) == to}
        kept_ways = {key: way for key, way in self._ways.items() if ways.get(key) == way}
        ended = self._ways.keys() - kept_ways.keys()
        flows = [key for key in ended if len(key) == 5]
        chained = [key for key in ended if _needs_chain(self._ways[key])]
        chains = [self._chains.pop(way) for way in self._chains.keys() - set(map(_chain_key, ways.values()))]
        marks = [self._marks.pop(way) for way in self._marks.keys() - set(map(_nat_mark_key, ways.values()))]
        self._run_commands(
            [
                *nft_map_update_commands(
                    "delete", f"{_TABLE} direct", map(_format_key, self._pairs.keys() - kept_pairs.keys())
                ),
                *nft_map_update_commands(
                    "delete", f"{_TABLE} paired", map(_format_key, self._pairs.keys() - kept_pairs.keys())
                ),
                *nft_map_update_commands("delete", f"{_TABLE} translated", map(_format_key, flows)),
                *_way_map_commands("delete", dict.fromkeys(chained, "")),
                *nft_map_update_commands(
                    "delete", f"{_TABLE} marks", (_format_key(key) for key in chained if len(key) == 5)
                ),
                *(f"delete chain {_TABLE} w{number}" for number in chains),
                *nat_commands("delete", marks),
            ]
        )
        self._pairs, self._ways = kept_pairs, kept_ways

    def _update_ingress_hooks(self, interfaces: set[int], macs: Mapping[int, str]) -> None:
        for interface in [index for index in self._hooked if not interface_exists(index)]:
            del self._hooked[interface]
            with suppress(OSError):  # older kernels have removed it with the interface
                self._run_commands([f"delete chain {_TABLE} p{interface}"])
        for interface in interfaces - self._hooked.keys():
            with suppress(OSError):  # it has just gone; its node will send a new statement
                self._run_commands(_ingress_hook_commands(interface, self._ingress_rules(macs[interface])))
                self._hooked[interface] = macs[interface]

    def _ingress_rules(self, mac: str) -> list[str]:
        # The switchboard must learn any other source address. `ether saddr` would first check the device.
        only_own = f"@ll,48,48 != 0x{mac.replace(':', '')} accept"
        *checks, forward = self._forward
        counting = [f"iif . ether daddr @paired {COUNT_FORWARDED}"] if self.flow_counter.is_on else []
        return [only_own, *checks, *counting, forward, *(_FIND_WAY if self.has_ways else ())]

    def count_frames(self, ports: frozenset[int] | None) -> None:
        """Count the forwarded frames, with these published ports; stop with None. Raises OSError."""
        was_on = self.flow_counter.is_on
        self.flow_counter.count(ports)
        if self.flow_counter.is_on == was_on:
            return
        commands = []
        for interface in filter(interface_exists, self._hooked):
            chain = f"{_TABLE} p{interface}"
            rules = (f"add rule {chain} {rule}" for rule in self._ingress_rules(self._hooked[interface]))
            commands.append("\n".join([f"flush chain {chain}", *rules]))  # one transaction has all of them
        try:
            self._run_commands(commands)
        except OSError:  # an interface has just gone, and older kernels remove its chain with it
            for command in commands:
                with suppress(OSError):
                    self._run_commands([command])

    def _add_new_entries(self, pairs: Pairs, ways: Ways) -> None:
        taken = {rewrite.zone for rewrite in self._marks.values()}
        free = (mark for mark in self._next_marks if mark not in taken)
        new = {key: ways[key] for key in ways.keys() - self._ways.keys()}
        with_nat = {key: _nat_mark_key(way) for key, way in new.items() if way.rewrite is not None}
        marks = {}
        for way in set(with_nat.values()) - self._marks.keys():
            assert self._nat is not None, "without it, no way has NAT"
            zone = next(free)
            marks[way] = self._nat.mark(way, zone, zone)
        chained = {key: way for key, way in new.items() if _needs_chain(way)}
        lacking = set(map(_chain_key, chained.values())) - self._chains.keys()
        chains = {way: next(self._next_chains) for way in lacking}
        self._marks |= marks
        self._chains |= chains
        new_pairs = (f"{_format_key(pair)} : {pairs[pair]}" for pair in pairs.keys() - self._pairs.keys())
        flows = {key: self._marks[way].mark for key, way in with_nat.items()}
        new_marks = (f"{_format_key(key)} : {mark}" for key, mark in flows.items() if key in chained)
        new_flows = (f"{_format_key(key)} : {0 if key in chained else mark}" for key, mark in flows.items())
        new_ways = {key: f" : goto w{self._chains[_chain_key(way)]}" for key, way in chained.items()}
        self._run_commands(
            [
                *self.losses.addition_commands(chains),
                *nat_commands("add", marks.values()),
                *(line for way, number in chains.items() for line in self._add_chain_commands(number, way)),
                *nft_map_update_commands("add", f"{_TABLE} marks", new_marks),
                *nft_map_update_commands(
                    "add", f"{_TABLE} paired", map(_format_key, pairs.keys() - self._pairs.keys())
                ),
                *nft_map_update_commands("add", f"{_TABLE} direct", new_pairs),
                *_way_map_commands("add", new_ways),
                *nft_map_update_commands("add", f"{_TABLE} translated", new_flows),
            ]
        )
        self._pairs, self._ways = pairs, ways

    def _add_chain_commands(self, number: int, way: FastPathEntry) -> list[str]:
        lane = self._choose_lane(way)
        if way.to == _NAT:
            rules = [*loss_rules(way), lane, *_TO_NAT]
        else:  # a frame that is left to the switchboard must not meet the effects here, too
            only_ip = _ONLY_UNTAGGED_IP if lane else ""
            last = lane or COUNT_FORWARDED, f"fwd to {way.to}"
            rules = [only_ip, f"meta l4proto != tcp {REMEMBER}", *loss_rules(way), *last]
        chain = f"{_TABLE} w{number}"
        return [f"add chain {chain}", *(f"add rule {chain} {rule}" for rule in rules if rule)]

    def _run_commands(self, commands: list[str]) -> None:
        run_nft_commands_in_batches(self._filter, commands)


def _format_key(key: Pair | Flow) -> str:
    return " . ".join(map(str, key))


def _needs_chain(way: FastPathEntry) -> bool:
    """Return whether an entry does more than NAT."""
    return _chain_key(way) != FastPathEntry(_NAT)


def _chain_key(way: FastPathEntry) -> FastPathEntry:
    """Return the key under which the nftables chain of a forwarding entry is stored.

    The key omits NAT details, so that NAT entries with the same effects share one chain.
    """
    return way if way.rewrite is None else FastPathEntry(_NAT, way.sides, way.mtu)


def _nat_mark_key(way: FastPathEntry) -> FastPathEntry:
    """Return the key under which the packet mark of a forwarding entry with NAT is stored.

    The key omits the effects and the MTU, so that entries with the same NAT share one mark.
    """
    return FastPathEntry(way.to, (), 0, way.rewrite, way.replaced)


def _way_map_commands(verb: str, values: Mapping[Pair | Flow, str]) -> Iterator[str]:
    for name, fields in (("impaired", 2), ("connections", 5)):
        listed = (_format_key(key) + value for key, value in values.items() if len(key) == fields)
        yield from nft_map_update_commands(verb, f"{_TABLE} {name}", listed)


def _ingress_hook_commands(interface: int, rules: Iterable[str]) -> list[str]:
    """Return the nft commands that attach ``rules`` to an interface's ingress hook.

    Raises OSError if the interface no longer exists.
    """
    name, chain = socket.if_indextoname(interface), f"{_TABLE} p{interface}"
    added = f'add chain {chain} {{ type filter hook ingress device "{name}" priority 0; }}'
    return [added, *(f"add rule {chain} {rule}" for rule in rules)]
