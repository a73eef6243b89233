"""The parts of a node as one container may use them: all that they make carries that container's limit."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from typing import TypeVar

from msgspec.structs import replace

from ..containers.access import AccessRules, check_image, refusal
from ..containers.containers import Containers
from ..images.images import Images
from ..images.transfers import Transfers
from ..model.access import MachineAccess, limit_of
from ..model.container import ContainerSpec
from ..model.image import ImageRecord
from ..model.reference import parse_reference
from ..model.service_spec import ServiceSpec
from ..services.access_limits import ServiceLimit
from ..services.services import Services
from .backend import Backend

PORTS_STAY_INSIDE = "ports that a container publishes are open to emulated hosts and containers alone"

Part = TypeVar("Part")


def limited(backend: Backend, service_limit: ServiceLimit) -> Backend:
    """Return a backend with the same state, whose containers, services and images stay within a limit."""
    limit, rules = service_limit.limit, service_limit.rules
    containers = _view(_Containers, backend.containers)
    containers.limit = limit
    services = _view(_Services, backend.services)
    services.limit = service_limit
    images = _view(_Images, backend.images)
    images.users_beyond = lambda: _images_beyond(service_limit, rules)
    content = backend.builder.content.limited(lambda image: check_image(image.files, limit))
    transfers = Transfers(images, content)
    builder = dataclasses.replace(
        backend.builder, images=images, transfers=transfers, content=content, containers=containers
    )
    return dataclasses.replace(
        backend, containers=containers, services=services, images=images, transfers=transfers, builder=builder
    )


def _view(kind: type[Part], part: object) -> Part:
    """Return an instance of a part's subclass that shares all attributes with it."""
    view = object.__new__(kind)
    view.__dict__ = dict(vars(part))
    return view


class _Containers(Containers):
    limit: MachineAccess

    async def create(
        self, name: str, spec: ContainerSpec, unlisted: ImageRecord | None = None
    ) -> tuple[str, Sequence[str]]:
        identity, warnings = await super().create(name, replace(spec, access_limit=self.limit), unlisted)
        return identity, [*warnings, *([PORTS_STAY_INSIDE] if spec.port_bindings or spec.publish_all else [])]


class _Services(Services):
    limit: ServiceLimit

    async def create(self, spec: ServiceSpec) -> str:
        return await super().create(self.limit.applied(self._checked(spec), None))

    async def update(self, term: str, version: int, spec: ServiceSpec) -> None:
        before = self.find(term)
        await super().update(before.id, version, self.limit.applied(self._checked(spec), before))

    async def roll_back(self, term: str, version: int) -> None:
        before = self.find(term)
        if before.previous is not None:
            self.limit.check(before.previous)
        await super().roll_back(before.id, version)


class _Images(Images):
    users_beyond: Callable[[], dict[str, str]]

    async def add(self, image: ImageRecord, names: Sequence[str], action: str) -> None:
        """Refuse a name under which something with more access would run the caller's programs."""
        users = self.users_beyond() if action not in ("pull", "push") else {}
        for name in names:
            if user := users.get(parse_reference(name).repository):
                raise refusal(f"{user} runs an image of the name {name}")
        await super().add(image, names, action)


def _images_beyond(limit: ServiceLimit, rules: AccessRules) -> dict[str, str]:
    """Return the repositories that containers and services beyond a limit use, each with one of them."""
    users = {
        one.spec.image: f"the container {one.name}"
        for one in rules.records.all()
        if rules.excess(one, limit.limit)
    }
    for service in limit.swarm.view.services.by_id.values():
        for template in (spec.task_template for spec in (service.spec, service.previous) if spec is not None):
            its = limit_of(template)  # what the user's tasks have on other hosts is not known here
            if template.container_spec is not None and (its is None or its.excess_over(limit.limit)):
                users[template.container_spec.image] = f"the service {service.spec.name}"
    return {parse_reference(image).repository: user for image, user in users.items()}
