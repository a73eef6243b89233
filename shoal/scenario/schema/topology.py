"""Builds the topology that nodes get from the sites and links of a scenario."""

from collections.abc import Callable, Collection, Iterator
from difflib import get_close_matches
from itertools import permutations
from typing import Any

import msgspec

from shoal.node.chaos.durations import span
from shoal.node.errors import InvalidParameter
from shoal.node.settings import parse_size_in_bytes
from shoal.node.sites.links import build_impairments
from shoal.node.topology import DELAY_S_MAX, SITE_NAME, SITES_MAX, Link, Topology
from shoal.scenario.schema import values
from shoal.scenario.schema.model import NODES_MAX, Scenario
from shoal.scenario.schema.sites import SITE_KEYS, ScenarioLink, hosts_of

SETTING = "topology"
type Key = tuple[str | int, ...]
type Route = tuple[str, str]
"""One direction of a link: the site that it leaves, and the site to which it leads."""


class InvalidSites(ValueError):
    """The sites or links are wrong. ``key`` is the path to the wrong value."""

    def __init__(self, key: Key, reason: str) -> None:
        super().__init__(reason)
        self.key = key


def node_settings_of(scenario: Scenario) -> dict[str, str]:
    """Return the settings of a valid scenario's hosts, including their topology."""
    return scenario.settings | settings_for(topology_of(scenario))


def settings_for(topology: Topology | None) -> dict[str, str]:
    """Return the node settings that give a cluster this topology."""
    return {} if topology is None else {SETTING: msgspec.json.encode(topology).decode()}


def topology_of(scenario: Scenario) -> Topology | None:
    """Return the topology of a scenario; None if it has no sites. Raises InvalidSites.

    Its table of round trips must have become links (files/round_trips.py).
    """
    if not scenario.sites:
        for name in SITE_KEYS:
            if getattr(scenario, name):
                raise InvalidSites((name,), f'"{name}" needs sites: add them, as in sites: {{eu: 2, us: 1}}')
        return None
    if SETTING in scenario.settings:
        raise InvalidSites(("settings", SETTING), "the sites set the topology: leave out this setting")
    sites = hosts_by_site(scenario)
    first = next(iter(sites))
    topology = Topology(
        sites=sites,
        links=tuple(_build_links(scenario)),
        machine_site=_known_site(scenario.machine_site or first, sites, ("machine_site",)),
        store_site=_known_site(scenario.etcd_site or first, sites, ("etcd_site",)),
    )
    try:
        for link in topology.links:
            build_impairments(link, topology)
    except InvalidParameter as error:
        raise InvalidSites(("links",), str(error)) from None
    return topology


def hosts_by_site(scenario: Scenario) -> dict[str, tuple[str, ...]]:
    """Return the hosts of each site. A number takes the first hosts that no site names.

    Raises InvalidSites.
    """
    given = {name: hosts_of(site) for name, site in scenario.sites.items()}
    if len(given) > SITES_MAX:
        raise InvalidSites(("sites",), f"a cluster has at most {SITES_MAX} sites, not {len(given)}")
    for site, hosts in given.items():
        if isinstance(hosts, int) and hosts < 0:
            raise InvalidSites(("sites", site), f"a site has 0 or more hosts, not {hosts}")
    total = sum(hosts if isinstance(hosts, int) else len(hosts) for hosts in given.values())
    if not 1 <= total <= NODES_MAX:
        raise InvalidSites(("sites",), f"the sites need 1 to {NODES_MAX} hosts in all, not {total}")
    everyone = [f"node-{number}" for number in range(1, total + 1)]
    named: dict[str, str] = {}
    for site, hosts in given.items():
        _check_site_name(site, everyone)
        if isinstance(hosts, int):
            continue
        for host in hosts:
            if host in named:
                raise InvalidSites(("sites", site), f"{host} lies in {named[host]} already: name it once")
            if host not in everyone:
                reason = f'there is no host "{host}": these sites have {total}, node-1 to node-{total}'
                raise InvalidSites(("sites", site), reason)
            named[host] = site
    free = (host for host in everyone if host not in named)
    return {
        site: tuple(next(free) for _ in range(hosts)) if isinstance(hosts, int) else hosts
        for site, hosts in given.items()
    }


def _check_site_name(site: str, hosts: Collection[str]) -> None:
    if not SITE_NAME.fullmatch(site):
        raise InvalidSites(
            ("sites", site),
            f'"{site}" cannot name a site: use at most 63 letters, digits and . _ -. '
            f"For a row of a table, write NAME: {{hosts: 1, region: {site}}}",
        )
    if site in hosts:
        raise InvalidSites(("sites", site), f'"{site}" names a host: give the site another name')


def _known_site(name: str, sites: Collection[str], key: Key) -> str:
    if name in sites:
        return name
    near = get_close_matches(name.lower(), sites, n=1)
    advice = f'did you mean "{near[0]}"?' if near else f"write one of {', '.join(sites)}"
    raise InvalidSites(key, f'there is no site "{name}": {advice}')


def routes_with_delay(scenario: Scenario) -> set[Route]:
    """Return the directions to which the scenario's `links` give a delay. Raises InvalidSites."""
    return {route for route, fields in _link_fields_by_route(scenario).items() if "delay_s" in fields}


def _build_links(scenario: Scenario) -> Iterator[Link]:
    by_route = _link_fields_by_route(scenario)
    for (source, destination), fields in by_route.items():
        if "delay_s" not in fields:
            reason = (
                f"there is no round trip between {source} and {destination}: "
                f"add {{between: [{source}, {destination}], round_trip: 80ms}} to links"
            )
            if "delay_s" in by_route[destination, source]:
                reason = (
                    f"there is no delay from {source} to {destination}: "
                    f"add {{from: {source}, to: {destination}, delay: 40ms}} to links"
                )
            raise InvalidSites(("links",) if scenario.links else ("sites",), reason)
        try:
            yield Link(source=source, destination=destination, **fields)
        except ValueError as error:
            raise InvalidSites(("links",), str(error)) from None


def _link_fields_by_route(scenario: Scenario) -> dict[Route, dict[str, Any]]:
    by_route: dict[Route, dict[str, Any]] = {(a, b): {} for a, b in permutations(scenario.sites, 2)}
    for number, entry in enumerate(scenario.links):
        routes = _routes_of(entry, scenario.sites, ("links", number))
        fields = _link_fields_of(entry, ("links", number))
        for route in routes:
            by_route[route] |= fields
    return by_route


def _routes_of(entry: ScenarioLink, sites: Collection[str], key: Key) -> list[Route]:
    if entry.between and (entry.source or entry.to):
        raise InvalidSites(key, "write either between, for both directions, or from and to")
    if entry.between:
        if len(entry.between) != 2 or entry.between[0] == entry.between[1]:
            raise InvalidSites((*key, "between"), "a link joins two different sites, as in [eu, us]")
        one, other = (_known_site(name, sites, (*key, "between")) for name in entry.between)
        return [(one, other), (other, one)]
    sources = [_known_site(entry.source, sites, (*key, "from"))] if entry.source else sites
    destinations = [_known_site(entry.to, sites, (*key, "to"))] if entry.to else sites
    if entry.source and entry.source == entry.to:
        raise InvalidSites(key, "a link joins two different sites: there is none within a site")
    if (entry.source or entry.to) and entry.round_trip is not None:
        raise InvalidSites((*key, "round_trip"), "one direction has no round trip: write delay, or between")
    return [(source, other) for source in sources for other in destinations if source != other]


def _link_fields_of(entry: ScenarioLink, key: Key) -> dict[str, Any]:
    """Return the fields of Link that an entry sets."""
    if entry.round_trip is not None and entry.delay is not None:
        raise InvalidSites(key, "write either round_trip, or the delay of one direction")

    def read(name: str, parse: Callable[[str], float], hint: str) -> float | None:
        value: str | float | None = getattr(entry, name)
        try:
            return parse(value) if isinstance(value, str) else value
        except ValueError:
            raise InvalidSites((*key, name), f'"{value}" is no {name}: {hint}') from None

    for name, most_s in (("round_trip", 2 * DELAY_S_MAX), ("delay", DELAY_S_MAX), ("jitter", DELAY_S_MAX)):
        if (time := getattr(entry, name)) is not None and not 0 <= time <= most_s:
            raise InvalidSites((*key, name), f'"{name}" is 0ms to {span(most_s)}, not {span(time)}')
    queue = read("queue", parse_size_in_bytes, values.BYTES_HINT)
    fields = {
        "delay_s": entry.delay if entry.round_trip is None else entry.round_trip / 2,
        "jitter_s": entry.jitter,
        "loss": read("loss", values.parse_fraction, "write 0.1% or 0.001, at most 100%"),
        "bits_per_s": read("bandwidth", values.parse_bandwidth, values.BANDWIDTH_HINT),
    }
    given: dict[str, Any] = {name: float(value) for name, value in fields.items() if value is not None}
    given |= {
        name: int(size) for name, size in (("queue_bytes", queue), ("mtu", entry.mtu)) if size is not None
    }
    if given.get("bits_per_s") == 0:
        given.setdefault("queue_bytes", 0)
    if not given:
        raise InvalidSites(
            key, "it does nothing: add round_trip, delay, jitter, loss, bandwidth, queue or mtu"
        )
    return given
