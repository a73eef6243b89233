"""Derives the scenario that searches the stores of a survey."""

import math
from collections.abc import Iterator

from msgspec.structs import replace

from shoal.databases.catalog import SYSTEMS
from shoal.scenario.results.stores import join_names
from shoal.scenario.results.survey import FoundStore, Survey
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.chaos_kinds import ScenarioChaos
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.values import Seconds

SETTLE_S_MIN = 40.0
"""A database that was killed can need half a minute to recover and to rejoin."""
CALM_S = 12.0
"""How long a cluster runs before its first fault. A Sentinel looks for new replicas every 10 s, and a master
of Redis waits 5 s before it sends them its data."""
SLOW_FAILOVER_S = 20
"""A system that takes this long to replace a primary also needs a rest after each fault. Patroni, for one,
refuses the next failover until it has a synchronous standby again."""
RESTS_IN_SEED = 4
"""How many of the longest rests a seed of such a system lasts."""


def derive_scenario(survey: Survey, compose: str, *, has_data_folders: bool = True) -> Scenario:
    """Return a scenario for the project ``compose`` that looks for lost writes in all of its stores.

    The other services are excused, because the verdict is about the stores. A server may exit and be started
    again: otherwise a search would end at the first one that starts before its peers, and find no lost write.
    """
    stores = survey.stores
    coordinators = tuple(
        dict.fromkeys(name for store in stores for name in (*store.coordinators, *store.peers))
    )
    needs_calm = any(
        store.coordinators or (SYSTEMS[store.system].replicates_late and store.members[1:])
        for store in stores
    )
    chaos = ScenarioChaos(
        containers=tuple(name for store in stores for name in store.members),
        coordinators=coordinators,
        # A kill between two particular calls keeps even PostgreSQL and ZooKeeper from starting. Such a known
        # weakness would end the search before it has said anything about lost writes.
        without=("crash-point",) if has_data_folders and any(store.data for store in stores) else (),
        begins=Seconds(CALM_S if needs_calm else 0.0),
    )
    if any(store.has_unkept_data for store in stores):  # by default, only those with a volume are replaced
        chaos = replace(chaos, replaced=chaos.containers)
    if (failover_s := math.ceil(max(store.failover_s for store in stores))) >= SLOW_FAILOVER_S:
        rest = Seconds(failover_s / 2), Seconds(failover_s)
        chaos = replace(chaos, every=rest, until=Seconds(chaos.begins + RESTS_IN_SEED * failover_s))
    data = {service: folders for store in stores for service, folders in sorted(store.data.items())}
    systems = list(dict.fromkeys(store.system for store in stores))
    return Scenario(
        title=f"The confirmed writes of {join_names(systems)}",
        nodes=1,
        compose=compose,
        data={
            service: folders if folders[1:] else folders[0]
            for service, folders in data.items()
            if has_data_folders
        },
        restart_on_failure=survey.never_restarted,
        installed=True,
        traffic=tuple(workload for store in stores for workload in _workloads_of(store)),
        chaos=(chaos,),
        settle=Seconds(max(SETTLE_S_MIN, *(2 * math.ceil(store.failover_s) for store in stores))),
        may_crash=survey.others or False,
        may_stay_down=survey.others or False,
    )


def _workloads_of(store: FoundStore) -> Iterator[ScenarioTraffic]:
    system, consistency = store.system, SYSTEMS[store.system].derived_consistency
    yield ScenarioTraffic(
        source=store.routers or store.members, model="set", system=system, consistency=consistency
    )
    for proxy, port in store.proxies.items():
        own_port = None if port == SYSTEMS[system].port else port
        yield ScenarioTraffic(
            source=proxy, to=proxy, model="set", system=system, consistency=consistency, port=own_port
        )


def describe_survey(survey: Survey) -> Iterator[str]:
    """Yield a line for each store, and for what the search leaves out."""
    for store in survey.stores:
        line = f"Found {store.system} in {join_names(store.members)}"
        if deciders := [name for name in store.coordinators if name not in store.proxies]:
            line += (
                f", with {join_names(deciders)} as {'coordinators' if deciders[1:] else 'its coordinator'}"
            )
        if store.proxies:
            line += f", behind {join_names([f'{name}:{port}' for name, port in store.proxies.items()])}"
        yield f"{line}."
    yield from (f"Not tested: {gap.what}." for gap in survey.gaps)
    if survey.stores and survey.others:
        yield f"Not judged, because they are no stores that Shoal knows: {', '.join(survey.others)}."
