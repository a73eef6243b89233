"""A node's container commands (create, start, stop, kill, rename, remove ...), with Docker's errors."""

import contextlib
import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import msgspec

from shoal.system.machine import timeouts

from ..errors import (
    Conflict,
    Failed,
    InvalidParameter,
    NodeError,
    NotModified,
    Unavailable,
)
from ..images.images import Images
from ..interfaces import Clock
from ..model.advice import Advice
from ..model.causes import current_causes
from ..model.choices import new_id
from ..model.container import ContainerRecord, ContainerSpec, RestartPolicy
from ..model.ids import random_local_object_id
from ..model.image import ImageRecord
from ..model.network import EndpointRecord, NetworkRecord
from ..model.reference import parse_image_reference
from ..model.times import format_rfc3339
from ..runtime import catalogue
from ..runtime.signals import SIGKILL
from .access import AccessLimitChecker
from .container_records import ContainerRecordStore, check_name
from .defaults import (
    arguments_of,
    check_spec,
    find_namespace_owner,
    generate_unused_name,
    networks_of,
    resolve_link_targets,
    resolve_namespace_owner_ids,
    with_image_defaults,
    with_log_and_swap_defaults,
)
from .gaps import ContainerGapReporter, name_for_user
from .instances import ContainerInstance, ContainerInstanceRegistry
from .mounts import requested_mounts
from .resources import apply_update, check_resources
from .restart_policy import cancels_restart_policy, stop_grace_s, stop_signal
from .sandbox_builder import SandboxBuilder
from .supervisor import ContainerSupervisor
from .unsupported_options import gaps_of_options, warnings_of_options
from .volumes import Volumes

KILL_TIMEOUT_S = 10.0


@dataclass(eq=False, repr=False)
class Containers:
    """Implements the container commands: each validates the request, applies it, and emits an event.

    The ``_find_network`` callback looks up a network by name or id, or raises NotFound.
    """

    _records: ContainerRecordStore
    _instances: ContainerInstanceRegistry
    _supervisor: ContainerSupervisor
    _sandboxes: SandboxBuilder
    _volumes: Volumes
    _images: Images
    _find_network: Callable[[str], NetworkRecord]
    _clock: Clock
    _rng: random.Random
    _gaps: ContainerGapReporter

    def __post_init__(self) -> None:
        self.check_spec, self.check_resources, self.arguments_of = check_spec, check_resources, arguments_of
        self.access = AccessLimitChecker(self._records, self._volumes)
        """Enforces the access limits of containers. The agent replaces it with rules that know services."""

    def list(self) -> Sequence[ContainerRecord]:
        """Return all containers, the newest first."""
        return self._records.all_newest_first()

    def find(self, term: str) -> ContainerRecord:
        """Find a container by id, name or id prefix. Raises NotFound, InvalidParameter."""
        return self._records.find(term)

    def endpoints_by_network(self, container: ContainerRecord) -> Mapping[str, EndpointRecord]:
        """Return a running container's endpoints, keyed by network name.

        The endpoint that Docker adds automatically on docker_gwbridge is omitted.
        """
        running = self._instances.get_or_create(container).running_sandbox
        if running is None:
            return {}
        return {
            attachment.network.name: attachment.endpoint for attachment in running.attachments_except_gwbridge
        }

    async def create(
        self, name: str, spec: ContainerSpec, unlisted: ImageRecord | None = None
    ) -> tuple[str, Sequence[str]]:
        """Create a container, and return its id and any warnings for the user.

        The image is normally looked up by the name in ``spec``. The intermediate images of `docker build`
        cannot be looked up, so the builder passes the image's record as ``unlisted``.
        """
        self.check_spec(spec, self._find_network)
        record = unlisted or self._images.find(spec.image)
        image = catalogue.image_from_base_and_layers(record.root_filesystem_sources, spec.image)
        if name:
            check_name(name.removeprefix("/"))
        links = resolve_link_targets(spec, self._records)
        spec = resolve_namespace_owner_ids(
            with_log_and_swap_defaults(with_image_defaults(spec, record.container_defaults)), self._records
        )
        requests = requested_mounts(spec, self._records.find)
        mounts, volumes = self._volumes.resolve_mounts(requests)
        mounts = self.access.check_and_confine_mounts(
            spec, record.root_filesystem_sources, mounts, is_build=unlisted is not None
        )
        joined = find_namespace_owner(spec.network_mode, self._records)
        runtime, notice = await self._instances.runtimes.choose_for_container(spec, image, mounts, joined)
        asked = spec
        spec, warnings = runtime.drop_unsupported_options(asked)
        identity = new_id(self._rng, random_local_object_id, f"container {name or 'without a name'}")
        container = ContainerRecord(
            id=identity,
            name=name.removeprefix("/") or generate_unused_name(self._records, self._rng, identity),
            created=format_rfc3339(self._clock.wall()),
            spec=spec,
            image_id=record.id,
            files=record.root_filesystem_sources,
            runtime=runtime.name,
            arguments=self.arguments_of(spec),
            networks=networks_of(spec, self._find_network),
            links=links,
            mounts=mounts,
        )
        warnings = [*await runtime.warnings_for(container), *warnings, *warnings_of_options(spec.host_config)]
        new_volumes = await self._records.add(container, volumes)
        await self._volumes.create_volume_directories(new_volumes)
        self._supervisor.emit(container, "create")
        self._gaps.record(runtime.gaps_of_options(name_for_user(container), asked))
        self._gaps.record(gaps_of_options(name_for_user(container), spec.host_config))
        if notice:
            self._gaps.on_stub_in_place_of_program(container)
        notices = [Advice(notice)] if notice else []
        if record.id in catalogue.built_in_image_records() and (
            stand_in := catalogue.stand_in_warning(parse_image_reference(spec.image), image)
        ):
            notices = [Advice(stand_in), *notices]
        return container.id, [*notices, *warnings, *self._sandboxes.port_warnings(container)]

    async def remove(self, term: str, *, force: bool, volumes: bool = False, link: bool = False) -> None:
        """Remove a container, as `docker rm` does.

        ``force`` kills a running container first, and ``volumes`` also removes its anonymous volumes. If
        ``link`` is set, ``term`` names a `--link` between two containers, and only that link is removed.
        """
        if link:
            return await self._remove_link(term)
        container, instance = self._instances.find_record_and_instance(term)
        if instance.removing:
            raise Conflict(f"removal of container {term} is already in progress")
        instance.removing = True
        try:
            while not await self._try_remove(container, instance, force=force, volumes=volumes):
                pass  # raced with a start: try again
        finally:
            instance.removing = False

    async def _try_remove(
        self, container: ContainerRecord, instance: ContainerInstance, *, force: bool, volumes: bool
    ) -> bool:
        """Remove a container, killing it first if ``force``. Return False if it was restarted meanwhile.

        Raises Conflict if it is running and ``force`` is not set.
        """
        if force:
            await self._supervisor.stop(container, instance, SIGKILL, KILL_TIMEOUT_S)
        async with instance.lock:
            current = self._records.get(container.id)
            if current is None:
                return True
            if not force and (instance.is_running or instance.restart is not None):
                raise _still_running_error(current)
            if not instance.is_running:
                await self._supervisor.remove_container(current, instance, volumes=volumes)
            return not instance.is_running

    async def _remove_link(self, term: str) -> None:
        """Remove the `--link` that ``term`` names as "CONTAINER/ALIAS", for `docker rm --link`.

        Raises NotFound, or Failed if ``term`` is a plain container name.
        """
        self._records.find(term)
        name, _, alias = term.removeprefix("/").partition("/")
        if not alias:
            raise Failed("Conflict, cannot remove the default link name of the container")
        source, instance = self._instances.find_record_and_instance(name)
        async with instance.lock:
            source = await self._records.remove_link(source.id, alias)
            if instance.running_sandbox is not None:
                await self._sandboxes.disable_links(source, instance.running_sandbox)

    async def rename(self, term: str, name: str) -> None:
        """Rename a container."""
        container = self._records.find(term)
        if not name:
            raise InvalidParameter("Neither old nor new names may be empty")
        if name.removeprefix("/") == container.name:
            raise InvalidParameter("Renaming a container with the same name as its current name")
        try:
            await self._records.rename(container.id, name.removeprefix("/"))
        except (Conflict, InvalidParameter) as error:
            raise type(error)(f"Error when allocating new name: {error}") from None
        renamed, instance = self._instances.find_record_and_instance(container.id)
        async with instance.lock:
            if instance.running_sandbox is not None:
                await self._sandboxes.rename_endpoints(renamed, instance.running_sandbox)
        self._supervisor.emit(renamed, "rename", oldName=f"/{container.name}")

    async def start(self, term: str) -> None:
        """Start a container. Raises NotModified if it runs already."""
        container, instance = self._instances.find_record_and_instance(term)
        if instance.removing:
            raise Conflict("container is marked for removal and cannot be started")
        async with instance.lock:
            if container.state.status == "paused":
                raise Conflict("cannot start a paused container, try unpause instead")
            if instance.is_running or instance.restart is not None:
                raise NotModified(f"container {container.id} is already running")
            await self._supervisor.start(self._records.find(container.id), instance)

    async def stop(self, term: str, *, timeout_s: int | None, signal: int | None) -> None:
        """Stop a container, and kill it if it has not exited after ``timeout_s`` seconds.

        Raises NotModified if the container is already stopped.
        """
        container, instance = await self._instances.find_when_state_is_stable(term)
        if instance.restart is not None:
            await self._supervisor.stop_restarting(container, instance, stopped_by_user=True)
        elif instance.is_running:
            wanted = signal or stop_signal(container)
            await self._supervisor.stop(container, instance, wanted, _grace_period_s(container, timeout_s))
        else:
            raise NotModified(f"container {container.id} is already stopped")
        self._supervisor.emit(container, "stop")

    async def kill(self, term: str, signal: int) -> None:
        """Send a signal to a container's main program. For SIGKILL, wait until it exits."""
        container, instance = await self._instances.find_when_state_is_stable(term)
        for_good = cancels_restart_policy(container, signal)
        if instance.restart is not None:
            if for_good:
                await self._supervisor.stop_restarting(container, instance, stopped_by_user=True)
            return
        if instance.task is None:
            raise Conflict(f"container {container.id} is not running")
        if container.spec.restart.name != "no" and for_good:
            await self._records.change_state(container.id, stopped_by_user=True)
        ended = instance.wait_for_exit("next-exit")
        instance.signalled_for = current_causes()
        instance.task.kill(signal)
        self._supervisor.emit(container, "kill", signal=str(signal))
        if signal == SIGKILL:
            await timeouts.wait([ended], KILL_TIMEOUT_S)
        ended.cancel()

    async def restart(self, term: str, *, timeout_s: int | None, signal: int | None) -> None:
        """Stop a container if it runs, and start it."""
        container, instance = self._instances.find_record_and_instance(term)
        instance.restarts_asked += 1
        instance.restart_over.clear()
        try:
            with contextlib.suppress(NotModified):
                await self.stop(container.id, timeout_s=timeout_s, signal=signal)
            async with instance.lock:
                if not instance.is_running:
                    await self._supervisor.start(self._records.find(container.id), instance)
        except NodeError as error:
            kind = Unavailable if isinstance(error, Unavailable) else Failed
            raise kind(f"Cannot restart container {term}: {error}") from None
        finally:
            instance.restarts_asked -= 1
            instance.restart_over.set()
        self._supervisor.emit(container, "restart")

    async def update(
        self, term: str, limits: Mapping[str, Any], restart: RestartPolicy | None
    ) -> Sequence[str]:
        """Change a container's resource limits and restart policy, as `docker update` does.

        If ``restart`` is None, the policy is left unchanged. Returns warnings about unsupported limits.
        """
        self.check_resources(limits, updates=True)
        container = self._records.find(term)
        asked = msgspec.structs.replace(container.spec, host_config=dict(limits))
        runtime, instance = (
            self._instances.runtimes.for_container(container),
            self._instances.get_or_create(container),
        )
        left, warnings = runtime.drop_unsupported_options(asked)
        change = partial(apply_update, limits=left.host_config, restart=restart)
        async with instance.lock:
            try:
                if instance.is_running:
                    await runtime.apply_resource_limits(change(self._records.find(container.id)))
                await self._records.update_record(container.id, change)
            except (Conflict, Failed) as error:
                raise type(error)(f"Cannot update container {container.id}: {error}") from None
        self._supervisor.emit(container, "update")
        self._gaps.record(runtime.gaps_of_options(name_for_user(container), asked))
        return warnings

    async def pause(self, term: str) -> None:
        """Freeze the programs of a container."""
        container, instance = self._instances.find_record_and_instance(term)
        async with instance.lock:
            task = instance.require_main_process(container.id)
            if self._records.find(container.id).state.status == "paused":
                raise Conflict(f"Container {container.id} is already paused")
            task.pause()
            await self._records.change_state(container.id, status="paused")
            self._supervisor.emit(container, "pause")

    async def unpause(self, term: str) -> None:
        """Unfreeze the programs of a paused container."""
        container, instance = self._instances.find_record_and_instance(term)
        async with instance.lock:
            if instance.task is None or self._records.find(container.id).state.status != "paused":
                raise Failed(f"Container {container.id} is not paused")
            instance.task.resume()
            await self._records.change_state(container.id, status="running")
            self._supervisor.emit(container, "unpause")


def _grace_period_s(container: ContainerRecord, timeout_s: int | None) -> int:
    """Return the seconds that `docker stop` waits before SIGKILL. A negative value means forever."""
    return stop_grace_s(container) if timeout_s is None else timeout_s


def _still_running_error(container: ContainerRecord) -> Conflict:
    """Return Docker's error for removing a running container without force."""
    status = container.state.status
    reason = f"{status}: stop the container before removing or force remove"
    if status == "paused":
        reason = "paused and must be unpaused first"
    return Conflict(f'cannot remove container "{container.name}": container is {reason}')
