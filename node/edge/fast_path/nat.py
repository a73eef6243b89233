"""Applies the balancers' NAT to connections to services, in the kernel's IP stack of the fast path.

rules.py marks each frame with the number of its forwarding entry, which covers one direction of a connection.
Here the mark selects a conntrack zone and the new addresses for DNAT and SNAT. A host route then leads to the
receiver's interface.

Each mark has its own zone. So a stale conntrack entry can neither misdirect a later connection that goes to
another task, nor force NAT to change that connection's port. Conntrack's TCP checks are off, because it sees
only part of a connection: any packet may go through the switchboard instead.

Setting the fields of a packet directly would be simpler, but newer kernels refuse that in a user namespace.
"""

from __future__ import annotations

import socket
from collections.abc import Iterator, Mapping
from pathlib import Path

from ..keeper import interfaces
from ..keeper.nftables import NftCommandRunner
from .commands import interface_exists, nft_map_update_commands
from .ways import FastPathEntry, Ways

MARKS = 1 << 16
"""The exclusive upper limit of packet marks, which start at 1. A mark is also a 16-bit conntrack zone."""

_TABLE = "ip shoal_services"
_RULES = f"""
table {_TABLE} {{
    map zones {{ typeof meta mark : ct zone; }}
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
    chain leave {{
        type nat hook postrouting priority 100;
        snat to meta mark map @sources
        meta l4proto tcp snat ip addr . port to meta mark map @sources_with_port
    }}
}}
"""
_SETTINGS = {
    "netfilter/nf_conntrack_tcp_loose": 1,
    "netfilter/nf_conntrack_tcp_be_liberal": 1,
    "netfilter/nf_conntrack_checksum": 0,
    # Entries never see a FIN, and all namespaces share the machine's table. The next packet renews one.
    "netfilter/nf_conntrack_tcp_timeout_established": 10,
    **{f"ipv4/conf/{which}/{name}": 0 for which in ("all", "default") for name in ("rp_filter", "proxy_arp")},
    **{f"ipv4/conf/{which}/send_redirects": 0 for which in ("all", "default")},
    "ipv4/ip_forward": 1,
}


class ServiceNatManager:
    """Maintains the kernel's NAT table and routes for fast path traffic to services.

    Creating it raises OSError if the kernel lacks a feature such as conntrack or NAT.
    """

    def __init__(self, packet_filter: NftCommandRunner) -> None:
        packet_filter.run_commands(_RULES)
        for name, value in _SETTINGS.items():
            Path("/proc/sys/net", name).write_text(str(value))
        self._routes: dict[str, tuple[int, str]] = {}
        """Maps each routed IP address to its interface and its MAC address."""

    def add_routes(self, ways: Ways) -> Ways:
        """Add the kernel routes that the fast path needs to deliver packets after NAT.

        Returns the forwarding entries in ``ways``, except those whose route could not be added. This happens,
        for example, if two Docker networks use the same IP address, since all share one routing table.
        """
        self._routes = {address: hop for address, hop in self._routes.items() if interface_exists(hop[0])}
        hops: dict[str, set[tuple[int, str]]] = {}
        for way in ways.values():
            if way.rewrite is not None:
                hops.setdefault(way.rewrite.destination, set()).add((way.to, way.rewrite.mac))
        for address, wanted in hops.items():
            if self._routes.get(address) not in wanted:
                self._add_route(address, *min(wanted))
        return {
            key: way
            for key, way in ways.items()
            if way.rewrite is None or self._routes.get(way.rewrite.destination) == (way.to, way.rewrite.mac)
        }

    def _add_route(self, address: str, interface: int, mac: str) -> None:
        self._routes.pop(address, None)
        try:
            place = f"{address} dev {socket.if_indextoname(interface)}"
            interfaces.run_ip_batch(
                [f"neigh replace {place} lladdr {mac} nud permanent", f"route replace {place}"]
            )
        except OSError:
            return  # the interface has just gone; its node will send a new statement
        self._routes[address] = interface, mac


def nat_commands(verb: str, marks: Mapping[FastPathEntry, int]) -> Iterator[str]:
    """Yield the nft commands that add or delete the address translations of fast path forwarding entries.

    ``verb`` is "add" or "delete". ``marks`` maps each entry to the packet mark (fwmark) by which the kernel
    looks up its translation.
    """
    maps: dict[str, list[str]] = {}
    for way, mark in marks.items():
        new = way.rewrite
        assert new is not None, "only ways with NAT have marks"
        values = {"zones": str(mark)}
        for name, address, port in (
            ("sources", new.source, new.source_port),
            ("destinations", new.destination, new.destination_port),
        ):
            values |= {f"{name}_with_port": f"{address} . {port}"} if port else {name: address}
        for name, value in values.items():
            maps.setdefault(name, []).append(f"{mark} : {value}" if verb == "add" else str(mark))
    for name, listed in maps.items():
        yield from nft_map_update_commands(verb, f"{_TABLE} {name}", listed)
