"""Applies a container's access limit to the services, image tags and published ports that it creates."""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from ..containers.access import AccessLimitChecker, access_denied_error
from ..errors import InvalidParameter, Unavailable
from ..images.transfers import ImageTransferManager
from ..interfaces import (
    HostPort,
    NullPortPublisher,
    ProgramConnection,
    RealMachinePortHandle,
    RealMachinePortPublisher,
)
from ..model.access import RealMachinePermissions, access_limit_of, is_path_in_folders, with_access_limit
from ..model.container import ContainerSpec
from ..model.image import ImageBaseAndLayers
from ..model.mount import VOLUMES_ROOT
from ..model.reference import parse_image_reference
from ..model.service import ServiceRecord, TaskRecord, TaskStatus
from ..model.service_spec import ServiceSpec, TaskContainerSpec
from ..model.times import NEVER
from ..state.store_cache import StoreCache
from .task_container import container_spec


@dataclass(frozen=True, slots=True)
class AccessLimitEnforcer:
    """Enforces a container's access limit on the services and image tags that it creates via docker.sock.

    ``host`` is this node's name.
    """

    access: RealMachinePermissions
    rules: AccessLimitChecker
    transfers: ImageTransferManager
    swarm: StoreCache
    host: str

    def attach_limit_to_service_spec(self, spec: ServiceSpec, before: ServiceRecord | None) -> ServiceSpec:
        """Attach the calling container's access limit to a normalized service spec, and return the result.

        Raises Forbidden if the spec is known to exceed the limit. An update that only scales the service
        keeps the service's existing limit.
        """
        if before is not None and replace(spec, mode=before.spec.mode) == before.spec:
            return spec
        limit = replace(self.access, ports=_ports_open_on_real_machine(before) if before is not None else ())
        spec = replace(spec, task_template=with_access_limit(spec.task_template, limit))
        self.check_service_spec(spec)
        return spec

    def check_service_spec(self, spec: ServiceSpec) -> None:
        """Raise Forbidden if a task of this service would exceed the caller's access limit on this host."""
        limit = self.access
        if access_limit_of(spec.task_template) is None:  # the user's mounts follow symlinks
            limit = replace(limit, readable=(), writable=())
        limited = replace(spec, task_template=with_access_limit(spec.task_template, limit))
        self.rules.check_task_within_access_limit(
            *TaskContainerSpecPredictor(self.transfers, self.swarm, self.host).predict_container_spec(limited)
        )

    def check_names(self, names: Sequence[str]) -> None:
        """Raise Forbidden if one of these image names is used by a more privileged container or service.

        Otherwise the calling container could tag its own image with that name, and so have its code run
        beyond its access limit.
        """
        users = {
            container.spec.image: f"the container {container.name}"
            for container in self.rules.records.all_newest_first()
            if self.rules.describe_excess_access(container, self.access)
        }
        for service in self.swarm.view.services.by_id.values():
            for template in (spec.task_template for spec in (service.spec, service.previous) if spec):
                service_limit = access_limit_of(
                    template
                )  # what the user's tasks have on other hosts is not known here
                if template.container_spec is not None and (
                    service_limit is None or service_limit.describe_limit_violation(self.access)
                ):
                    users[template.container_spec.image] = f"the service {service.spec.name}"
        by_repository = {parse_image_reference(image).repository_name: user for image, user in users.items()}
        for name in names:
            if user := by_repository.get(parse_image_reference(name).repository_name):
                raise access_denied_error(f"{user} runs an image of the name {name}")


@dataclass(frozen=True, slots=True)
class TaskContainerSpecPredictor:
    """Predicts the containers that services would start on this host, whose name is ``host``."""

    transfers: ImageTransferManager
    swarm: StoreCache
    host: str

    def predict_container_spec(self, spec: ServiceSpec) -> tuple[ContainerSpec, ImageBaseAndLayers]:
        """Predict the container spec and image files that a task of this service would have on this node.

        If the node does not have the image, no image files are listed. Raises NodeError.
        """
        task = TaskRecord(
            id="0",
            service="0",
            service_name=spec.name,
            slot=1,
            node="0",
            created=NEVER,
            spec=spec.task_template,
            assigned=TaskStatus(state="new", since=NEVER),
        )
        container = container_spec(task, self.swarm.view, self.host, spec.labels)
        image = self.transfers.find_local_image(container.image)
        return container, image.root_filesystem_sources if image is not None else ImageBaseAndLayers()

    def tasks_mounting_volume(self, name: str) -> Iterator[tuple[ContainerSpec, ImageBaseAndLayers]]:
        """Predict which service containers could mount the named volume; yield their specs and image files.

        A service's previous spec is considered too, because a rollback can restore it.
        """
        for service in self.swarm.view.services.by_id.values():
            for spec in filter(None, (service.spec, service.previous)):
                mounts = (spec.task_template.container_spec or TaskContainerSpec()).mounts
                if any(_may_refer_to_volume(mount, name) for mount in mounts):
                    yield self.predict_container_spec(spec)


def _may_refer_to_volume(mount: Mapping[str, Any], volume: str) -> bool:
    """Return whether a service's mount could refer to this volume once its templates are expanded."""
    source = mount.get("Source", "")
    if mount.get("Type") != "volume":
        return is_path_in_folders(source, f"{VOLUMES_ROOT}/{volume}")
    if "{{" not in source:
        return bool(source == volume)
    before, after = source.partition("{{")[0].strip(), source.rpartition("}}")[2].strip()
    return volume.startswith(before) and volume.endswith(after)


def _ports_open_on_real_machine(service: ServiceRecord) -> tuple[int, ...]:
    """Return the published ports of a service that its access limit allows to open on the real machine."""
    limit = access_limit_of(service.spec.task_template)
    numbers = sorted({port.published_port for port in service.ports} - {0})
    return tuple(number for number in numbers if limit is None or number in limit.ports)


@dataclass(frozen=True, slots=True)
class AccessLimitedPortPublisher:
    """Opens published ports on the real machine, unless an access limit forbids it.

    This keeps a container from opening real ports by creating containers or services through docker.sock.
    """

    inner: RealMachinePortPublisher
    own: StoreCache
    swarm: StoreCache

    def open_real_port(
        self, port: HostPort, connect: Callable[[], Awaitable[ProgramConnection]]
    ) -> RealMachinePortHandle:
        limit = self._limit_of_port_owner(port)
        is_allowed = limit is None or not port.is_published or port.number in limit.ports
        return (self.inner if is_allowed else NullPortPublisher()).open_real_port(port, connect)

    def _limit_of_port_owner(self, port: HostPort) -> RealMachinePermissions | None:
        if (container := self.own.view.containers.get(port.container)) is not None:
            return container.spec.access_limit
        for service in self.swarm.view.services.by_id.values():
            if service.spec.name == port.service:
                try:
                    return access_limit_of(service.spec.task_template)
                except InvalidParameter:  # its tasks are rejected with this error
                    return RealMachinePermissions()
        return None

    def unavailable_error(self, port: HostPort) -> Unavailable | None:
        return self.inner.unavailable_error(port)

    def list_open_ports(self) -> tuple[HostPort, ...]:
        return self.inner.list_open_ports()
