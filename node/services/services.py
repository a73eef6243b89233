"""Implements `docker service`: finds services, and writes their desired state to the swarm's store.

The leader reads it from there, and creates the tasks.
"""

import contextlib
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from shoal.system.machine import timeouts

from ..errors import Forbidden, NotFound
from ..interfaces import Clock
from ..model.choices import new_id, next_choice_key, record_choice
from ..model.ids import container_name, random_swarm_object_id
from ..model.network import NetworkRecord
from ..model.service import ServiceRecord
from ..model.service_spec import NetworkAttachment, ServiceSpec
from ..model.times import format_rfc3339, parse_rfc3339
from ..state import keys
from ..state.store_cache import StoreCache
from . import service_changes
from .access_limits import AccessLimitEnforcer
from .lookup import find, sorted_by_id
from .normal_form import normalize_service_spec
from .task_list import TaskCounts, count_tasks
from .validate_service import validate_service
from .virtual_addresses import NODE_NETWORKS

FIRST_TASKS_S = 2.0
"""How long after a service has changed an update still waits for the service's first tasks."""


@dataclass(eq=False, repr=False)
class Services:
    """The backend of `docker service`: lists, finds, creates, updates and removes services.

    ``_cache`` returns the swarm's store cache, or raises Unavailable if this node is not a manager.
    ``_find_network`` finds a network by name or id, or raises NotFound. If a request comes from a container,
    the methods get that container's access limit as ``limit``.
    """

    _cache: Callable[[], StoreCache]
    _find_network: Callable[[str, str], NetworkRecord]
    _clock: Clock
    _rng: random.Random

    def list(self) -> Sequence[ServiceRecord]:
        """Return all services, sorted by id. Raises Unavailable."""
        return sorted_by_id(self._cache().view.services.by_id)

    def find(self, term: str) -> ServiceRecord:
        """Find a service by id, name or id prefix. Raises NotFound, InvalidParameter, Unavailable."""
        return find("service", self.list(), term, lambda service: service.spec.name)

    def version_of(self, service: ServiceRecord) -> int:
        """Return a service's version for optimistic locking: the store revision of its last change."""
        return self._cache().view.revision_of_key(keys.SERVICES + service.id)

    def task_counts(self, service: ServiceRecord) -> TaskCounts:
        """Return a service's numbers of running, desired and completed tasks."""
        return count_tasks(self._cache().view.services, service)

    async def create(self, spec: ServiceSpec, limit: AccessLimitEnforcer | None = None) -> str:
        """Create a service, and return its id. Raises NodeError."""
        cache, now = self._cache(), format_rfc3339(self._clock.wall())
        spec = self._normalize_and_validate(spec)
        if limit:
            spec = self._normalize_and_validate(limit.attach_limit_to_service_spec(spec, None))
        identity = new_id(self._rng, random_swarm_object_id, f"service {spec.name}")
        service = ServiceRecord(id=identity, created=now, updated=now, spec=spec)
        await cache.commit_change(partial(service_changes.create_service, service=service, rng=self._rng))
        return service.id

    async def update(
        self, term: str, version: int, spec: ServiceSpec, limit: AccessLimitEnforcer | None = None
    ) -> None:
        """Replace a service's spec. Raises NodeError, for example if ``version`` is out of date."""
        cache, now = self._cache(), format_rfc3339(self._clock.wall())
        spec = self._normalize_and_validate(spec)
        if limit:
            before = self.find(term)  # by id from here on: the name could pass to another service
            term, spec = (
                before.id,
                self._normalize_and_validate(limit.attach_limit_to_service_spec(spec, before)),
            )
        await self._wait_for_first_tasks(cache, self.find(term))
        change = partial(service_changes.update_service, version=version, spec=spec, now=now)
        await cache.commit_change(partial(change, identity=self.find(term).id, rng=self._rng))

    async def _wait_for_first_tasks(self, cache: StoreCache, service: ServiceRecord) -> None:
        """Wait briefly until a service that was just created, or scaled up from 0, has its first tasks.

        Call this before updating the service. A rolling update that finds no tasks to replace reports no
        status, and cannot be rolled back automatically.
        """
        replicated = service.spec.mode.replicated
        left_s = min(FIRST_TASKS_S, parse_rfc3339(service.updated) + FIRST_TASKS_S - self._clock.wall())
        if left_s > 0 and (replicated is None or replicated.replicas != 0):
            with contextlib.suppress(TimeoutError):  # a global service may have no node
                async with timeouts.timeout(left_s):
                    await cache.wait_until(lambda view: bool(view.services.tasks_of_service(service.id)))

    async def roll_back(self, term: str, version: int, limit: AccessLimitEnforcer | None = None) -> None:
        """Restore a service's previous spec. Raises NodeError, for example if ``version`` is out of date."""
        cache, now = self._cache(), format_rfc3339(self._clock.wall())
        service = self.find(term)
        if limit and service.previous is not None:
            limit.check_service_spec(service.previous)
        change = partial(service_changes.roll_back_service, version=version, now=now)
        await cache.commit_change(partial(change, identity=service.id, rng=self._rng))

    async def remove(self, term: str) -> None:
        """Remove a service. Its tasks stop afterwards. Raises NodeError."""
        identity = self.find(term).id
        await self._cache().commit_change(partial(service_changes.remove_service, identity=identity))

    def _normalize_and_validate(self, spec: ServiceSpec) -> ServiceSpec:
        """Resolve a spec's networks, then normalize and validate it. Raises NodeError."""
        networks = tuple(self._with_network_id(attachment) for attachment in spec.task_template.networks)
        spec = replace(spec, task_template=replace(spec.task_template, networks=networks))
        name = spec.name or record_choice(
            self._rng, next_choice_key(self._rng, "name of a service"), container_name(self._rng)
        )
        spec = normalize_service_spec(replace(spec, name=name))
        validate_service(spec)
        return spec

    def _with_network_id(self, attachment: NetworkAttachment) -> NetworkAttachment:
        """Return a service's network attachment, with the swarm network's name replaced by its id.

        Raises NotFound if there is no such network, and Forbidden if services may not use it.
        """
        try:
            return replace(attachment, target=self._find_network(attachment.target, "swarm").id)
        except NotFound:
            network = self._find_network(attachment.target, "local")
        if network.name in NODE_NETWORKS:
            return replace(attachment, target=network.name)
        raise Forbidden(
            f"The network {network.name} cannot be used with services. Only networks scoped to the swarm "
            "can be used, such as those created with the overlay driver."
        )
