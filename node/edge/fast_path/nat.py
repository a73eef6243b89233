"""Applies the NAT of hosts and balancers, in the kernel's IP stack of the fast path.

rules.py marks each frame with the number of its forwarding entry, which covers one direction of a connection.
Here the mark selects a conntrack zone and the new addresses for DNAT and SNAT. Its upper half selects a
routing table (routes.py).

Each mark has its own zone. So a stale conntrack entry can neither misdirect a later connection that goes to
another task, nor force NAT to change that connection's port. Conntrack's TCP checks are off, because it sees
only part of a connection: any packet may go through the switchboard instead.

Setting the fields of a packet directly would be simpler, but newer kernels refuse that in a user namespace.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from ...keeper.nftables import NftCommandRunner
from .commands import nft_map_update_commands
from .routes import ReceiverRoutes
from .ways import SERVERS_MAX, WAYS_MAX, FastPathEntry, NatRewrite

WAY_NUMBERS, PORT_NUMBERS = range(1, 1 << 15), range(1 << 15, 1 << 16)
"""The lower halves of the marks of connections, and of opened ports. They are also 16-bit conntrack zones."""

_TABLE = "ip shoal_services"
_RULES = f"""
table {_TABLE} {{
    map zones {{ typeof meta mark : ct zone; size {WAYS_MAX + 2 * SERVERS_MAX}; }}
    map destinations {{ type mark : ipv4_addr; }}
    map destinations_with_port {{ type mark : ipv4_addr . inet_service; }}
    map sources {{ type mark : ipv4_addr; }}
    map sources_with_port {{ type mark : ipv4_addr . inet_service; }}
    chain admit {{
        type filter hook prerouting priority -450;
        ct zone set meta mark map @zones accept
        iif != lo drop
    }}
    chain arrive {{
        type nat hook prerouting priority -100;
        dnat to meta mark map @destinations
        meta l4proto tcp dnat ip addr . port to meta mark map @destinations_with_port
    }}
    chain untranslated {{
        type filter hook forward priority 0;
        ct state invalid drop
    }}
    chain leave {{
        type nat hook postrouting priority 100;
        snat to meta mark map @sources
        meta l4proto tcp snat ip addr . port to meta mark map @sources_with_port
    }}
}}
"""
"""`admit` comes before conntrack (priority -200), because a packet needs its zone before the lookup."""
_SETTINGS = {
    "netfilter/nf_conntrack_tcp_loose": 1,
    "netfilter/nf_conntrack_tcp_be_liberal": 1,
    "netfilter/nf_conntrack_checksum": 0,
    # Entries never see a FIN, and all namespaces share the machine's table. The next packet renews one.
    "netfilter/nf_conntrack_tcp_timeout_established": 10,
    "netfilter/nf_conntrack_tcp_timeout_time_wait": 10,
    **{f"ipv4/conf/{which}/{name}": 0 for which in ("all", "default") for name in ("rp_filter", "proxy_arp")},
    **{f"ipv4/conf/{which}/send_redirects": 0 for which in ("all", "default")},
    "ipv4/conf/all/accept_local": 1,  # this saves a route lookup for the source of each packet
    "ipv4/ip_early_demux": 0,  # and this a search for its socket
    "ipv4/ip_forward": 1,
}


class MarkedRewrite(NamedTuple):
    """The NAT of the frames that have a mark."""

    mark: int
    zone: int
    rewrite: NatRewrite


class ServiceNatManager:
    """Maintains the kernel's NAT table and routes for the fast path.

    Creating it raises OSError if the kernel lacks a feature such as conntrack or NAT.
    """

    def __init__(self, packet_filter: NftCommandRunner) -> None:
        packet_filter.run_commands(_RULES)
        for name, value in _SETTINGS.items():
            Path("/proc/sys/net", name).write_text(str(value))
        self.routes = ReceiverRoutes()

    def mark(self, way: FastPathEntry, number: int, zone: int) -> MarkedRewrite:
        """Return the mark of an entry whose route has been added."""
        assert way.rewrite is not None, "only ways with NAT have marks"
        return MarkedRewrite(self.routes.mark_of(way) | number, zone, way.rewrite)


def nat_commands(verb: str, rewrites: Iterable[MarkedRewrite]) -> Iterator[str]:
    """Yield the nft commands that add or delete address translations. ``verb`` is "add" or "delete"."""
    maps: dict[str, list[str]] = {}
    for mark, zone, new in rewrites:
        values = {"zones": str(zone)}
        for name, address, port in (
            ("sources", new.source, new.source_port),
            ("destinations", new.destination, new.destination_port),
        ):
            values |= {f"{name}_with_port": f"{address} . {port}"} if port else {name: address}
        for name, value in values.items():
            maps.setdefault(name, []).append(f"{mark} : {value}" if verb == "add" else str(mark))
    for name, listed in maps.items():
        yield from nft_map_update_commands(verb, f"{_TABLE} {name}", listed)
