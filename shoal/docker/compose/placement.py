"""Assigns the services of a Compose project to emulated hosts, respecting which must share a host."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from shoal.docker.compose import deploy
from shoal.docker.compose.names import CLIENT, Model
from shoal.docker.compose.ties import same_host_requirements


@dataclass(frozen=True, slots=True)
class ColocationGroup:
    """A group of Compose services that must run on the same emulated host, and the reasons why."""

    services: tuple[str, ...]
    reasons: tuple[str, ...] = ()


def colocation_groups(model: Model) -> list[ColocationGroup]:
    """Group the services that must share a host, and return the groups sorted by name."""
    group_of = {name: ColocationGroup((name,)) for name in sorted(model["services"])}
    for tie in same_host_requirements(model):
        joined = list(dict.fromkeys(group_of[name] for name in tie.services))
        if len(joined) > 1:
            services = tuple(sorted(name for group in joined for name in group.services))
            reasons = [reason for group in joined for reason in group.reasons]
            group_of |= dict.fromkeys(services, ColocationGroup(services, (*reasons, tie.cause)))
    return list(dict.fromkeys(group_of.values()))


def spread_services(model: Model, nodes: Sequence[str]) -> dict[str, str | tuple[str, ...]]:
    """Assign Compose services to hosts evenly, and return the mapping for the scenario key `place`.

    Services that must share a host go together to the emptiest host that their constraints permit. A
    service's own `deploy` settings win if they spread it, or pin it to a host outside ``nodes``. Shoal's
    helper container `client` is assigned only if the project needs single-host bridge networks.
    """
    services = model["services"]

    def permitted(group: ColocationGroup) -> list[str]:
        hosts = list(nodes)
        for name in group.services:
            hosts = deploy.permitted_hosts(services[name], hosts) or [
                deploy.first_permitted_host(services[name])
            ]
        return hosts

    place: dict[str, str | tuple[str, ...]] = {}
    load: Counter[str] = Counter()
    for group in sorted(colocation_groups(model), key=lambda group: len(permitted(group))):
        host = min(permitted(group), key=load.__getitem__)
        for name in group.services:
            service = services[name]
            if not deploy.needs_several_hosts(service):
                place[name] = next(
                    iter(deploy.permitted_hosts(service, [host])), deploy.first_permitted_host(service)
                )
                load[host] += deploy.replica_count(service)
            elif deploy.unsupported_constraints(service):  # only `place` can stand for those
                place[name] = tuple(dict.fromkeys(deploy.replica_hosts(service, (), nodes))) or host
    if CLIENT not in services and any(tie.needs_bridges for tie in same_host_requirements(model)):
        place[CLIENT] = next(iter(load), nodes[0])
    return place
