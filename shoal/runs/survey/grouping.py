"""Sorts the servers of a project into stores, by who has talked to whom.

Every system and every image names its peers in another way, but all members of a cluster connect to some of
the others. The calls also keep two clusters of one system apart.
"""

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from shoal.databases.catalog import SYSTEMS, are_related
from shoal.runs.survey.handshakes import Answer
from shoal.scenario.results.survey import FoundStore


def group_servers(servers: Mapping[str, Answer], calls: Collection[tuple[str, str]]) -> list[FoundStore]:
    """Return the stores that these servers form, without proxies. ``calls`` has each (caller, callee)."""
    inner = {name: answer for name, answer in servers.items() if answer.part not in ("proxy", "no store")}
    stores = [_store_of(names, inner) for names in _clusters(inner, calls)]
    stores = [store for store in stores if store.members]
    data_stores = [store for store in stores if not SYSTEMS[store.system].coordinates_others]
    for service in [store for store in stores if store not in data_stores]:
        for place, store in enumerate(data_stores):
            if any(caller in store.members and callee in service.members for caller, callee in calls):
                data_stores[place] = replace(store, coordinators=(*store.coordinators, *service.members))
    used = {name for store in data_stores for name in store.coordinators}
    alone = [
        store
        for store in stores
        if SYSTEMS[store.system].coordinates_others and used.isdisjoint(store.members)
    ]
    return data_stores + alone


def _clusters(servers: Mapping[str, Answer], calls: Collection[tuple[str, str]]) -> list[list[str]]:
    """Return the groups of servers of one family that are connected by calls."""
    cluster_of = {name: {name} for name in servers}
    for caller, callee in calls:
        if (
            caller in servers
            and callee in servers
            and are_related(servers[caller].system, servers[callee].system)
        ):
            joined = cluster_of[caller] | cluster_of[callee]
            cluster_of |= dict.fromkeys(joined, joined)
    return [list(names) for names in sorted({tuple(sorted(cluster)) for cluster in cluster_of.values()})]


def _store_of(names: list[str], servers: Mapping[str, Answer]) -> FoundStore:
    members = tuple(name for name in names if servers[name].part == "member")
    systems = {servers[name].system for name in members}
    return FoundStore(
        # A cluster in the middle of a migration to a fork gets the client of the origin.
        system=systems.pop() if len(systems) == 1 else SYSTEMS[servers[names[0]].system].family,
        members=members,
        routers=tuple(name for name in names if servers[name].part == "router"),
        coordinators=tuple(name for name in names if name not in members),
        failover_s=max(servers[name].failover_s for name in names),
    )
