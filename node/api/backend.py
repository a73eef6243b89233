"""Names the parts of a node that the Engine API uses. Tests have the same parts in memory.

Their methods raise the errors of node/errors.py with the engine's text; app.py maps them to HTTP statuses.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Protocol, TypeVar

from ..builder.builder import Builder
from ..containers.connect import ContainerNetworks
from ..containers.containers import Containers
from ..containers.execs import Execs
from ..containers.programs import Programs
from ..containers.volumes import Volumes
from ..forming.formation import Formation
from ..images.images import Images
from ..images.transfers import Transfers
from ..interfaces import NoOutside, Outside
from ..model.output import Output
from ..networks.controller import Controller
from ..observe.system import System
from ..services.service_logs import ServiceLogs
from ..services.services import Services
from ..services.shared_files import SharedFiles
from ..services.task_list import Tasks
from ..state.engine_events import Events
from ..swarm.swarm import Swarm

Item = TypeVar("Item", covariant=True)


class ItemStream(Protocol[Item]):
    """Delivers items one by one, until it ends.

    It collects items from the moment when it is returned, not from the first read. The receiver always
    closes it, even if it did not read to the end.
    """

    def __aiter__(self) -> AsyncIterator[Item]: ...

    def close(self) -> None:
        """End the flow. A second call has no effect."""


class Terminal(ItemStream[Output], Protocol):
    """Connects a user to a program's input and output. It ends when the program has ended and all its
    output was read, or when the container that it waits for fails to start."""

    async def write(self, data: bytes) -> None:
        """Send input to the program, and wait while its buffer is full. Input after its end is ignored."""

    def close_stdin(self) -> None:
        """End this user's input. The program's stdin stays open if the container serves further users."""


@dataclass(frozen=True, slots=True)
class Backend:
    """Holds all parts of the node that the Engine API uses."""

    networks: Controller
    container_networks: ContainerNetworks
    containers: Containers
    programs: Programs
    execs: Execs
    images: Images
    transfers: Transfers
    builder: Builder
    volumes: Volumes
    system: System
    swarm: Swarm
    formation: Formation
    services: Services
    tasks: Tasks
    service_logs: ServiceLogs
    secrets: SharedFiles
    configs: SharedFiles
    events: Events
    outside: Outside = NoOutside()  # noqa: RUF009 - it has no state
