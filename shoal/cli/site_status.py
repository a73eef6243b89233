"""Shows the sites and links of a cluster in `shoal status`, and says when delayed packets arrive late."""

from collections.abc import Callable, Iterable, Iterator
from itertools import combinations
from typing import Any

import msgspec

from shoal.node.model.delays import DelayTotals, LinkTraffic
from shoal.node.model.status import NodeStatus
from shoal.node.topology import REAL_MACHINE, Topology

_FIGURES: dict[str, tuple[str, Callable[[float], str]]] = {
    "JITTER": ("jitter_s", lambda seconds: f"{1000 * seconds:g} ms"),
    "LOSS": ("loss", lambda fraction: f"{100 * fraction:g}%"),
    "BANDWIDTH": ("bits_per_s", lambda rate: f"{rate / 1e6:g} Mbit/s"),
    "MTU": ("mtu", str),
}
"""The columns that appear if a link has such a value, with the value's key and its format."""


def sites_json(topology: Topology | None, statuses: Iterable[NodeStatus]) -> dict[str, Any]:
    """Return the keys "sites", "links" and "lateness" of `shoal status --json`."""
    delays, traffic = DelayTotals(), list[LinkTraffic]()
    for status in statuses:
        delays += status.recent_delays
        traffic += status.links
    lateness = {
        "packets": delays.delivered,
        "mean_delay_s": round(delays.mean_delay_s, 6),
        "mean_late_s": round(delays.mean_late_s, 6),
        "lost": delays.lost,
        "message": delays.describe_lateness(),
    }
    if topology is None:
        return {"sites": [], "links": [], "lateness": lateness if delays.is_late else None}
    sites = [
        {
            "name": site,
            "hosts": list(hosts),
            "has_machine": site == topology.machine_site,
            "has_etcd": site == topology.store_site,
        }
        for site, hosts in topology.sites.items()
    ]
    links = [
        msgspec.structs.asdict(link) | _sum_traffic(link.source, link.destination, traffic)
        for link in topology.links
    ]
    return {"sites": sites, "links": links, "lateness": lateness if delays.is_late else None}


def _sum_traffic(source: str, destination: str, traffic: Iterable[LinkTraffic]) -> dict[str, int]:
    shares = [share for share in traffic if (share.source, share.destination) == (source, destination)]
    return {key: sum(getattr(share, key) for share in shares) for key in ("packets", "bytes", "drops")}


def site_tables(gathered: dict[str, Any]) -> Iterator[tuple[tuple[str, ...], list[tuple[object, ...]]]]:
    """Yield the columns and rows of the table of sites and of the table of links, if there are any."""
    if gathered.get("sites"):
        yield ("SITE", "MEMBERS"), [(site["name"], _list_members(site)) for site in gathered["sites"]]
    if not gathered.get("links"):
        return
    links = {(link["source"], link["destination"]): link for link in gathered["links"]}
    figures = {
        column: figure
        for column, figure in _FIGURES.items()
        if any(link[figure[0]] for link in links.values())
    }
    rows: list[tuple[object, ...]] = []
    for site, other in combinations((site["name"] for site in gathered["sites"]), 2):
        both = links[site, other], links[other, site]
        round_trip_ms = 1000 * sum(link["delay_s"] for link in both)
        cells = [_format_directions([link[key] for link in both], form) for key, form in figures.values()]
        rows.append((f"{site} - {other}", f"{round_trip_ms:g} ms", *cells))
    yield ("LINK", "ROUND TRIP", *figures), rows


def _list_members(site: dict[str, Any]) -> str:
    members = list(site["hosts"])
    if site["has_etcd"]:
        members.append("etcd")
    if site["has_machine"]:
        members.append(REAL_MACHINE)
    return ", ".join(members) or "-"


def _format_directions(values: list[float], form: Callable[[float], str]) -> str:
    """Format a value of both directions of a link, as in "100 Mbit/s, back 10 Mbit/s" if they differ."""
    there, back = (form(value) if value else "-" for value in values)
    return there if there == back else f"{there}, back {back}"


def describe_lateness(gathered: dict[str, Any]) -> Iterator[str]:
    """Yield a warning if the delayed packets of the last minute were late."""
    if (lateness := gathered.get("lateness")) is not None:
        yield f"Warning: in the last minute, {lateness['message']}."
        yield "  Times that you have measured are too long. Lower the load, or free a core."
