"""Completes the sites of a scenario that has just been read, so that it depends on no other file."""

from collections.abc import Callable, Iterator
from itertools import combinations
from pathlib import Path

from msgspec.structs import replace

from shoal.node.errors import InvalidParameter
from shoal.node.text import TextDecodeError, decode_text
from shoal.node.topology import Topology
from shoal.scenario.files.round_trips import RoundTripTable, TableError
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.site_members import hosts_named, steps_for_hosts
from shoal.scenario.schema.sites import ScenarioLink, ScenarioSite, hosts_of
from shoal.scenario.schema.topology import InvalidSites, Key, hosts_by_site, routes_with_delay, topology_of
from shoal.scenario.schema.values import Seconds

TABLE_BYTES_MAX = 4 << 20
"""Far more than the round trips between all regions of a cloud. A larger file is refused."""
type ReadTable = Callable[[str], str]
"""Returns the text of the table that `round_trips` names. Raises TableError."""


def read_table_in(folder: Path, name: str) -> str:
    """Return the text of a table whose path is relative to ``folder``. Raises TableError."""
    path = folder / name
    try:
        if not path.is_file():
            raise TableError(f'there is no file "{path}"')
        with path.open("rb") as file:
            content = file.read(TABLE_BYTES_MAX + 1)
        if len(content) > TABLE_BYTES_MAX:
            raise TableError(f"{name} is too large: a table has at most {TABLE_BYTES_MAX >> 20} MiB")
        if content.startswith(b"PK\x03\x04"):
            raise TableError(f"{name} is a spreadsheet's own file: save the table as CSV")
        return decode_text(content)
    except OSError as error:
        raise TableError(f"{path} cannot be read: {error.strerror}") from None
    except TextDecodeError as error:
        raise TableError(f"{name}: {error}") from None


def complete_sites(scenario: Scenario, read_table: ReadTable, *, has_nodes: bool) -> Scenario:
    """Return the scenario with as many hosts as its sites have, and with links in place of its table.

    ``has_nodes`` says that the user has given the number of hosts, too. Raises InvalidSites.
    """
    if scenario.sites:
        count = sum(map(len, hosts_by_site(scenario).values()))
        if has_nodes and scenario.nodes != count:
            raise InvalidSites(
                ("nodes",), f"the sites have {count} hosts, not {scenario.nodes}: leave out nodes"
            )
        from_table = tuple(_links_from_table(scenario, read_table))
        own_links, sites = scenario.links, {name: hosts_of(site) for name, site in scenario.sites.items()}
        scenario = replace(scenario, nodes=count, sites=sites, round_trips="", links=from_table + own_links)
    topology = topology_of(scenario)
    return scenario if topology is None else _with_hosts_as_targets(scenario, topology)


def _with_hosts_as_targets(scenario: Scenario, topology: Topology) -> Scenario:
    """Replace the sites that random faults, kills and the like name by their hosts."""
    chaos, timeline = [], []
    key: Key = ()
    try:
        for number, entry in enumerate(scenario.chaos):
            key = ("chaos", number, "nodes")
            chaos.append(replace(entry, nodes=hosts_named(entry.nodes, topology)))
        for number, step in enumerate(scenario.timeline):
            key = ("timeline", number)
            timeline += steps_for_hosts(step, topology)
    except InvalidParameter as error:
        raise InvalidSites(key, str(error)) from None
    return replace(scenario, chaos=tuple(chaos), timeline=tuple(timeline))


def original_step_numbers(read: Scenario, completed: Scenario) -> list[int]:
    """Return, for each step of a completed scenario, the number of the step that the user has written."""
    topology = topology_of(completed)
    return [number for number, step in enumerate(read.timeline) for _ in steps_for_hosts(step, topology)]


def _links_from_table(scenario: Scenario, read_table: ReadTable) -> Iterator[ScenarioLink]:
    """Yield a link for each pair of sites whose round trip the scenario's own links leave open."""
    given = routes_with_delay(scenario)
    regions = {name: site.region for name, site in scenario.sites.items() if isinstance(site, ScenarioSite)}
    if not scenario.round_trips:
        for name, region in regions.items():
            if region:
                raise InvalidSites(("sites", name, "region"), "a region is a row of a table: add round_trips")
        return
    try:
        table = RoundTripTable(scenario.round_trips, read_table(scenario.round_trips))
        for one, other in combinations(scenario.sites, 2):
            if not {(one, other), (other, one)} <= given:
                ends = [_region_in(table, site, regions.get(site, "")) for site in (one, other)]
                yield ScenarioLink(between=(one, other), round_trip=Seconds(table.round_trip_s(*ends)))
    except TableError as error:
        raise InvalidSites(("round_trips",), str(error)) from None


def _region_in(table: RoundTripTable, site: str, region: str) -> str:
    try:
        table.require_region(region or site)
    except TableError as error:
        advice = "" if region else f" Name the row of this site, as in {site}: {{hosts: 1, region: NAME}}"
        raise InvalidSites(("sites", site), f"{error}{advice}") from None
    return region or site
