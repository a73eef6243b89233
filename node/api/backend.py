"""The node components that the Engine API's routes call. Tests use the same components in memory.

Their methods raise the errors of node/errors.py with Docker's messages; app.py maps them to HTTP statuses.
"""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Protocol

from ..builder.builder import ImageBuilder
from ..containers.connect import ContainerNetworkConnector
from ..containers.containers import Containers
from ..containers.execs import ContainerExecManager
from ..containers.programs import ContainerProcessApi
from ..containers.volumes import Volumes
from ..forming.formation import SwarmLifecycle
from ..images.images import Images
from ..images.transfers import ImageTransferManager
from ..interfaces import NullPortPublisher, RealMachinePortPublisher
from ..model.advice import ClaimAdvice, always_advise
from ..model.output import Output
from ..networks.controller import NetworkController
from ..observe.system import SystemInfoProvider
from ..services.access_limits import AccessLimitEnforcer
from ..services.service_logs import ServiceLogMerger
from ..services.services import Services
from ..services.shared_files import SecretOrConfigBackend
from ..services.task_list import Tasks
from ..state.engine_events import EngineEventBus
from ..state.store_cache import StoreCache
from ..swarm.swarm import Swarm


class ClosableAsyncStream[Item](Protocol):
    """An asynchronous stream that an API handler reads, such as a container's output.

    The stream starts buffering as soon as it is created, so no item is missed before the first read. Always
    close it, even if you do not read it to the end.
    """

    def __aiter__(self) -> AsyncIterator[Item]: ...

    def close(self) -> None:
        """Close the stream. This is idempotent."""


class AttachedTerminal(ClosableAsyncStream[Output], Protocol):
    """A client's connection to a program's input and output.

    The stream ends once the program has exited and its output is read, or if the container fails to start.
    """

    async def write(self, data: bytes) -> None:
        """Write to the program's stdin, blocking while its buffer is full. Ignored after it exits."""

    def close_stdin(self) -> None:
        """Signal that this client has no more input for the program.

        The program's stdin stays open if other clients may still attach.
        """


@dataclass(frozen=True, slots=True)
class EngineApiBackend:
    """Holds all parts of the node that the Engine API uses."""

    networks: NetworkController
    container_networks: ContainerNetworkConnector
    containers: Containers
    programs: ContainerProcessApi
    execs: ContainerExecManager
    images: Images
    transfers: ImageTransferManager
    builder: ImageBuilder
    volumes: Volumes
    system: SystemInfoProvider
    swarm: Swarm
    formation: SwarmLifecycle
    services: Services
    tasks: Tasks
    service_logs: ServiceLogMerger
    secrets: SecretOrConfigBackend
    configs: SecretOrConfigBackend
    events: EngineEventBus
    caches: tuple[StoreCache, ...] = ()
    """The host's stores, in which a trace finds names."""
    outside: RealMachinePortPublisher = NullPortPublisher()  # noqa: RUF009 - it has no state
    claim_advice: ClaimAdvice = always_advise
    limit: AccessLimitEnforcer | None = None
    """The caller's access limit, if the caller is a container.

    Routes pass the limit to the components that create containers, services or tags.
    """
