"""Collects the data needed to render a container's JSON."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ..errors import InvalidParameter, NotFound
from ..interfaces import Clock
from ..model.container import ContainerRecord
from ..model.link import link_names_by_target
from ..model.network import NetworkRecord
from ..runtime.catalogue import image_size_bytes
from .backend import EngineApiBackend
from .docker_json import containers as container_json
from .docker_json.containers import ContainerDetails


class ContainerInspector:
    """Gathers what `docker ps` and `inspect` show about containers, such as their endpoints and health."""

    def __init__(self, backend: EngineApiBackend, clock: Clock) -> None:
        self._backend = backend
        self._clock = clock

    def inspect_all_containers(self) -> list[ContainerDetails]:
        """Gather what `docker ps` and `inspect` show about every container, newest container first."""
        containers = self._backend.containers.list()
        names = link_names_by_target(containers)
        return [self.details_of(container, names.get(container.id, ())) for container in containers]

    def details_of(self, container: ContainerRecord, linked_names: Sequence[str] = ()) -> ContainerDetails:
        """Gather what `docker ps` and `inspect` show about one container.

        ``linked_names`` are the extra names that other containers have given it with `--link`.
        """
        endpoints = self._backend.containers.endpoints_by_network(container)
        networks = [self._find_network(name) for name in endpoints]
        image = self._backend.images.get(container.image_id)
        return ContainerDetails(
            container=container,
            linked_names=linked_names,
            endpoints=endpoints,
            network_id=self._network_id,
            image_bytes=image_size_bytes(image) if image else 0,
            node=self._backend.system.node_info().name,
            health=self._backend.programs.health_status(container),
            now=self._clock.wall(),
            exposes_nothing=all(
                network is not None and (network.internal or network.driver in ("macvlan", "ipvlan"))
                for network in networks
            ),
        )

    async def with_size(self, shown: ContainerDetails) -> ContainerDetails:
        """Return a copy of a container's details that includes the size of its writable layer."""
        size = await self._backend.programs.container_file_system(shown.container.id).written_byte_count()
        return replace(shown, written_bytes=size)

    def list_entry(self, container: ContainerRecord) -> dict[str, Any]:
        """Return a container as an element of GET /containers/json."""
        return container_json.render_container_list_entry(self.details_of(container))

    def _network_id(self, name: str) -> str:
        network = self._find_network(name)
        return network.id if network is not None else ""

    def _find_network(self, name: str) -> NetworkRecord | None:
        try:
            return self._backend.networks.find(name)
        except NotFound, InvalidParameter:
            return None
