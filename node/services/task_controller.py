"""Drives one task of this node from assignment to its end, with the engine's states and messages.

A task goes through "accepted", "preparing", "ready", "starting" and "running", and ends as "complete" or
"failed". It waits in "ready" for as long as that is its desired state. With a health check, it is "running"
only after the first success. It ends as "rejected" if preparation fails, and as "shutdown" if told to stop.

The container stays until the task's record is gone. Source: moby
daemon/cluster/executor/container/controller.go, swarmkit agent/exec/controller.go.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from shoal.system.machine import timeouts

from ..containers.access import check_image_within_access_limit
from ..containers.containers import Containers
from ..containers.instances import ContainerInstance, ContainerInstanceRegistry
from ..errors import Failed, NodeError, NotFound, NotModified, Unavailable
from ..images.transfers import ImageNotFoundOffline, ImageTransferManager
from ..interfaces import Clock
from ..model.causes import Origin, current_causes, work_for
from ..model.container import ContainerExit, ContainerRecord, ContainerSpec
from ..model.network import PublishedPort
from ..model.reference import parse_image_reference
from ..model.service import RANK, TaskRecord, TaskState, TaskStatus
from ..model.service_spec import ServicePort
from ..model.times import format_rfc3339
from ..runtime.runtime import MemoryOnlyFile
from ..state.store_cache import StoreCache
from ..tasks import start_task
from .orchestrator.task_facts import timestamp
from .secret_access import SecretKeyManager
from .task_container import container_spec, receives_service_traffic, template_values
from .task_files import secret_and_config_files
from .task_reports import TaskStatusWriter

LEAVING_S = 2.0
"""Drain time between a task's removal from its service's DNS and load balancer, and its stop signal."""
RETRY_S = 1.0
ACCESS_S = 5.0
"""How long a task waits for access to a secret before its status reports NO_ACCESS."""
NO_ACCESS = "no manager has given this host access to the secrets: is one alive?"
SEE_IMAGES = "(see: docker image ls)"
"""A hint for a missing image. It is short, because `docker service create` shows errors in one line."""
STARTS_MAX = 4
"""Maximum number of concurrent container starts. More would only compete for addresses and CPU."""


@dataclass(frozen=True, slots=True)
class TaskControllerDependencies:
    """The dependencies that all task controllers of a node share."""

    containers: Containers
    transfers: ImageTransferManager
    instances: ContainerInstanceRegistry
    swarm: StoreCache
    access: SecretKeyManager
    host: str
    """The name of the node."""
    reports: TaskStatusWriter
    clock: Clock
    report: Callable[[str, BaseException], None]
    """Called with (description, exception) when a controller hits a bug."""
    starting: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(STARTS_MAX))


class TaskController:
    """Creates, starts, monitors, stops and removes the container of one task.

    ``status`` is the task's last known status, which may date from before this node restarted.
    """

    def __init__(self, task: TaskRecord, status: TaskStatus, context: TaskControllerDependencies) -> None:
        self._task = task
        self._status = status
        self._context = context
        lag_s = round(timestamp(task.created) - context.clock.wall(), 3)
        self._clock_lag_s = max(status.clock_lag_s, lag_s)
        self._gone = False
        self._wakeup = asyncio.Event()
        self.origin = Origin(context.swarm.recorder, current_causes())
        """For a trace: what has last changed the task, or has ended its container."""

    def on_task_changed(self, task: TaskRecord | None) -> None:
        """Notify the controller that its task's record has changed. ``task`` is None if it was deleted."""
        self._gone = task is None
        self._task = task or self._task
        self.origin.causes = current_causes()
        self._wakeup.set()

    def on_secret_access_granted(self) -> None:
        """Wake the controller, because the node has gained access to a secret."""
        self._wakeup.set()

    @property
    def unfinished_work(self) -> str:
        """Say what the task is still about to do; "" if it has reached its desired state or its end."""
        state, name = self._status.state, self._task.name
        if self._gone:
            return f"removes {name}"
        if RANK[state] >= RANK["complete"] or (state == self._task.desired and not self._should_stop):
            return ""
        if self._should_stop:
            return f"stops {name}"
        return "" if state == "running" else f"starts {name}"

    @property
    def _should_stop(self) -> bool:
        return self._gone or not self._task.is_wanted

    async def run(self) -> None:
        """Run the task through its lifecycle, wait until its record is deleted, then remove its container."""
        work_for(self.origin)
        if RANK[self._status.state] < RANK["complete"]:
            try:
                await self._run_lifecycle()
            except Exception as error:  # noqa: BLE001 - the leader must see a failure to replace the task
                self._context.report(f"task {self._task.name}", error)
                self._report_status("failed", error=f"a bug of Shoal: {error!r}")
                await self._remove_container()
        while not self._gone:
            self._wakeup.clear()
            await self._wakeup.wait()
            known = self._context.swarm.view.services.task_status(self._task)
            if RANK[known.state] < RANK[self._status.state]:  # the store has lost the final status
                self._context.reports.queue_status(self._task.id, self._status)
        await self._remove_container()

    async def _run_lifecycle(self) -> None:
        container = self._find_container()
        if container is not None and container.state.status != "created":
            return self._report_exit(ContainerExit(container.state.exit_code))  # the node has restarted
        if RANK[self._status.state] >= RANK["starting"]:
            return self._report_status("failed", error="No such container: " + self._task.name)
        if container is None and not self._should_stop:
            container = await self._prepare_container()
            if container is None:
                return None
        while not self._should_stop and self._task.desired == "ready":
            self._wakeup.clear()
            await self._wakeup.wait()
        if self._should_stop or container is None:
            return self._report_status("shutdown", "shutdown")
        return await self._run_container(container)

    async def _prepare_container(self) -> ContainerRecord | None:
        """Create the task's container, pulling its image first if needed.

        Return None if that fails, or if the task is told to stop during the pull.
        """
        context, task = self._context, self._task
        self._report_status("preparing", "preparing")
        try:
            spec = container_spec(task, context.swarm.view, context.host)
            if context.transfers.find_local_image(spec.image) is None and not await self._pull_image(spec):
                self._report_status("shutdown", "shutdown")
                return None
            identity, _ = await context.containers.create(task.name, spec)
        except NodeError as error:
            self._report_status("rejected", error=str(error))
            return None
        self._report_status("ready", "prepared")
        return context.containers.find(identity)

    async def _pull_image(self, spec: ContainerSpec) -> bool:
        """Pull an image; return False if the task is told to stop first. Raises NodeError."""
        image, transfers = spec.image, self._context.transfers
        if (limit := spec.access_limit) is not None:
            transfers = transfers.restricted_for_container(
                lambda found: check_image_within_access_limit(found.root_filesystem_sources, limit)
            )
        pulling = start_task(transfers.pull_quietly(image), f"pull {image}", raises=(NodeError,))
        pulling.add_done_callback(lambda _: self._wakeup.set())
        try:
            while not (pulling.done() or self._should_stop):
                self._wakeup.clear()
                await self._wakeup.wait()
            return pulling.done() and bool(pulling.result())
        except ImageNotFoundOffline:
            raise NotFound(f"No such image: {parse_image_reference(image)} {SEE_IMAGES}") from None
        finally:
            pulling.cancel()

    async def _run_container(self, container: ContainerRecord) -> None:
        """Start the container, and watch it until it ends."""
        instance = self._context.instances.get_or_create(container)
        try:
            while (files := self._read_secrets_and_configs()) is None and not self._should_stop:
                self._wakeup.clear()
                try:
                    async with timeouts.timeout(ACCESS_S):
                        await self._wakeup.wait()
                except TimeoutError:
                    self._report_status(self._status.state, error=NO_ACCESS)
        except Failed as error:
            return self._report_status("rejected", error=str(error))
        if files is None:
            return self._report_status("shutdown", "shutdown")
        instance.private_files = files
        self._report_status("starting", "starting")
        try:
            return await self._start_and_monitor(container, instance)
        finally:
            instance.private_files = ()

    def _read_secrets_and_configs(self) -> Sequence[MemoryOnlyFile] | None:
        """Return the secret and config files to mount into the task's container. Raises Failed.

        Return None if this node has not yet received the key that decrypts one of the secrets.
        """
        view = self._context.swarm.view
        values = template_values(self._task, view, self._context.host)
        return secret_and_config_files(self._task, view.services, self._context.access, values)

    async def _start_and_monitor(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        context = self._context
        ended = instance.wait_for_exit("next-exit")
        ended.add_done_callback(lambda _: self._wakeup.set())
        instance.health_listeners.append(self._wakeup.set)
        try:
            await self._start_container(container)
        except NodeError as error:
            ended.cancel()
            return self._report_status("failed", error=f"starting container failed: {error}")
        while not ended.done():
            self._wakeup.clear()
            health = instance.health.status if instance.health is not None else "healthy"
            if self._gone and not context.swarm.is_present:
                return None  # the node has left the swarm, and removes the container at once
            if self._should_stop:
                await self._stop_container(container)
                return self._report_status("shutdown", "shutdown")
            if health == "unhealthy":
                self._report_status(self._status.state, leaving=True)
                await self._stop_container(container)
                return self._report_exit(await ended, ": dockerexec: unhealthy container")
            if health == "healthy" and self._status.state == "starting":
                self._report_status("running", "started")
            await self._wakeup.wait()
        if instance.signalled_for is not None:
            self.origin.causes = instance.signalled_for
        return self._report_exit(ended.result())

    async def _start_container(self, container: ContainerRecord) -> None:
        """Start the task's container, retrying while the store is unavailable. Raises NodeError.

        Only a few task containers on a node may start at the same time, so this may have to wait its turn.
        """
        while not self._should_stop:
            async with self._context.starting:
                try:
                    return await self._context.containers.start(container.id)
                except Unavailable as error:
                    self._report_status("starting", error=str(error))
            await self._context.clock.sleep(RETRY_S)
        return None

    async def _stop_container(self, container: ContainerRecord) -> None:
        """Stop the task's container. If clients reach it through its service, first let connections drain."""
        if receives_service_traffic(self._task):
            await self._context.clock.sleep(LEAVING_S)
        while True:
            try:
                return await self._context.containers.stop(container.id, timeout_s=None, signal=None)
            except NotFound, NotModified:
                return None
            except NodeError:
                await self._context.clock.sleep(RETRY_S)

    async def _remove_container(self) -> None:
        if (container := self._find_container()) is not None:
            await remove_container(self._context, container.id)

    def _find_container(self) -> ContainerRecord | None:
        """Return the task's container, or None if it does not exist.

        Once the container's id is known, the lookup uses the id, because a user may rename the container.
        """
        try:
            return self._context.containers.find(self._status.container or self._task.name)
        except NodeError:
            return None

    def _report_exit(self, ended: ContainerExit, cause: str = "") -> None:
        if ended.exit_code == 0:
            self._report_status("complete", "finished")
        else:
            if (container := self._find_container()) and container.state.limitation:
                cause += f": {container.state.limitation}"
            self._report_status("failed", error=f"task: non-zero exit ({ended.exit_code}){cause}")

    def _report_status(
        self, state: TaskState, message: str = "", error: str = "", *, leaving: bool = False
    ) -> None:
        """Queue the task's new status to be written to the swarm's store.

        If ``message`` is empty, the status keeps its previous message.
        """
        container = self._find_container()
        known = container.state if container is not None else None
        is_new = state != self._status.state
        self._status = TaskStatus(
            state=state,
            since=format_rfc3339(self._context.clock.wall()) if is_new else self._status.since,
            message=message or self._status.message,
            error=error,
            container=container.id if container is not None else self._status.container,
            pid=known.pid if known is not None else 0,
            exit_code=known.exit_code if known is not None else 0,
            leaving=leaving,
            clock_lag_s=self._clock_lag_s,
            ports=_to_service_ports(known.ports) if known is not None else (),
            addresses=_macvlan_and_ipvlan_addresses(self._context, container)
            if container and state == "running"
            else {},
        )
        self._context.reports.queue_status(self._task.id, self._status)


async def remove_container(context: TaskControllerDependencies, identity: str) -> None:
    """Force-remove a task's container with its anonymous volumes, retrying until it is gone."""
    while True:
        try:
            return await context.containers.remove(identity, force=True, volumes=True)
        except NotFound:
            return None
        except NodeError:
            await context.clock.sleep(RETRY_S)


def _macvlan_and_ipvlan_addresses(
    context: TaskControllerDependencies, container: ContainerRecord
) -> dict[str, tuple[str, ...]]:
    """Return a container's IP addresses in swarm-scoped macvlan and ipvlan networks, by network id.

    The swarm's store has no endpoints for these networks, so the task's status must carry the addresses.
    """
    found = {}
    for name, endpoint in context.containers.endpoints_by_network(container).items():
        network = context.swarm.view.index.named.get(name)
        if network is not None and network.node_local and network.driver in ("macvlan", "ipvlan"):
            found[network.id] = tuple(filter(None, (endpoint.ip_for_family(4), endpoint.ip_for_family(6))))
    return found


def _to_service_ports(ports: tuple[PublishedPort, ...]) -> tuple[ServicePort, ...]:
    """Convert a container's published ports to the format of a task's status.

    As in Docker, a port that is published on both IPv4 and IPv6 is listed twice.
    """
    return tuple(
        ServicePort(
            protocol=port.protocol,
            target_port=port.container_port,
            published_port=port.host_port,
            publish_mode="host",
        )
        for port in ports
    )
