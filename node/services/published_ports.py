"""Allocates the published ports of services, and rejects those that another service has.

A port in ingress mode is open on every host, so it conflicts with any other use. Ports in host mode conflict
with each other only on the same host, which the scheduler handles when it places tasks.
"""

import random
from collections.abc import Container, Iterable, Iterator
from itertools import chain

from msgspec.structs import replace

from ..errors import Failed
from ..model.choices import record_choice
from ..model.service import ServiceRecord
from ..model.service_spec import ServicePort, ServiceSpec
from ..state.swarm_errors import invalid_argument_error

FIRST, LAST = 30_000, 32_767
"""The range of dynamically allocated ports (swarmkit: manager/allocator/portallocator.go)."""


def check_ports(spec: ServiceSpec, others: Iterable[ServiceRecord]) -> None:
    """Raise InvalidParameter if a published port of the spec conflicts with another service's."""
    wanted = _ports_with_published_number(spec.endpoint_spec.ports if spec.endpoint_spec is not None else ())
    modes: dict[tuple[str, int], set[str]] = {}
    for port in wanted:
        modes.setdefault((port.protocol, port.published_port), set()).add(port.publish_mode)
    for other in sorted(others, key=lambda service: service.id):
        for port in _ports_with_published_number(other.ports):
            clash = modes.get((port.protocol, port.published_port), set())
            if clash and (port.publish_mode == "ingress" or "ingress" in clash):
                how = "an ingress port" if port.publish_mode == "ingress" else "a host-published port"
                raise invalid_argument_error(
                    f"port '{port.published_port}' is already in "
                    f"use by service '{other.spec.name}' ({other.id}) as {how}"
                )


def choose_published_ports(
    service: ServiceRecord,
    before: Iterable[ServicePort],
    others: Iterable[ServiceRecord],
    last: int,
    rng: random.Random | None,
) -> tuple[tuple[ServicePort, ...], int]:
    """Choose port numbers for a service's published ports where the user has not specified them.

    An ingress port keeps the number that it had in ``before``, the service's previous ports. Otherwise it
    gets the next free number after ``last``, the most recently allocated port. Host-mode ports are left for
    each host to assign.

    Return the service's ports and the new value of ``last``. Raises Failed if no number is free.
    """
    if service.spec.endpoint_spec is None:
        return (), last
    ports = service.spec.endpoint_spec.ports
    taken = {
        (port.protocol, port.published_port)
        for port in (*ports, *(port for other in others for port in other.ports))
    }
    had: dict[ServicePort, ServicePort] = {
        replace(port, published_port=0): port for port in before if FIRST <= port.published_port <= LAST
    }
    chosen: list[ServicePort] = []
    for port in ports:
        if port.published_port or port.publish_mode == "host":
            chosen.append(port)
            continue
        number = had[port].published_port if port in had else 0
        used = {taken_port for protocol, taken_port in taken if protocol == port.protocol}
        if not number or number in used:
            number = last = _next_free_port(used, last)
        what = f"published port {len(chosen) + 1} of service {service.id}, spec {service.specs}"
        number = record_choice(rng, what, number, lambda candidate: candidate not in used)  # noqa: B023 - called at once
        taken.add((port.protocol, number))
        chosen.append(replace(port, published_port=number))
    return tuple(chosen), last


def _next_free_port(taken: Container[int], last: int) -> int:
    """Return the next free port after ``last``, wrapping around, so that reuse is as late as possible."""
    start = last + 1 if FIRST <= last < LAST else FIRST
    for number in chain(range(start, LAST + 1), range(FIRST, start)):
        if number not in taken:
            return number
    raise Failed(f"all published ports from {FIRST} to {LAST} are taken: remove a service, or name a port")


def _ports_with_published_number(ports: Iterable[ServicePort]) -> Iterator[ServicePort]:
    return (port for port in ports if port.published_port)
