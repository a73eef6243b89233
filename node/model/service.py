"""Describes services, their tasks, secrets and configs as the store of the swarm holds them.

A **service** says what is wanted. A **task** is one attempt to run one container of it: it is never
restarted, only replaced. A **slot** is the n-th replica; its tasks follow each other.

Each task has two states: the desired one, which the leader writes, and the actual one, which whoever did the
step writes. Both only move forward. Source: swarmkit, api/types.proto.
"""

from __future__ import annotations

from typing import Literal

import msgspec

from .service_spec import ServiceEndpointSpec, ServicePort, ServiceSpec, TaskSpec
from .times import NEVER

TaskState = Literal[
    "new",
    "pending",
    "assigned",
    "accepted",
    "preparing",
    "ready",
    "starting",
    "running",
    "complete",
    "shutdown",
    "failed",
    "rejected",
    "remove",
    "orphaned",
]
TASK_STATES: tuple[TaskState, ...] = TaskState.__args__  # type: ignore[attr-defined]
"""In their order: a task only moves forward."""
RANK: dict[str, int] = {state: number for number, state in enumerate(TASK_STATES)}

UpdateState = Literal[
    "updating",
    "paused",
    "completed",
    "rollback_started",
    "rollback_paused",
    "rollback_completed",
]


class UpdateStatus(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Says how far an update is. Every new spec removes it. Times are RFC 3339."""

    state: UpdateState
    started: str
    completed: str = ""
    message: str = ""
    slots: int = 0
    """How many slots it changes; 0 until the leader has counted them."""
    failures: int = 0
    """How many of its new tasks have ended too early."""
    failed: str = ""
    """The id of the last one."""


class ServiceRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Stores a service. Times are RFC 3339."""

    id: str
    """25 base-36 digits."""
    created: str
    updated: str
    spec: ServiceSpec
    previous: ServiceSpec | None = None
    """What `docker service rollback` goes back to."""
    specs: int = 1
    """Counts the specs that it has had."""
    update: UpdateStatus | None = None
    iteration: int = 0
    """Of a job: every update begins the next one."""
    ports: tuple[ServicePort, ...] = ()
    """The published ports, with the numbers that the swarm has chosen."""
    virtual_addresses: dict[str, str] = {}
    """Network id -> "10.0.1.2/24", in the order of their creation."""

    @property
    def mode(self) -> str:
        """Return "replicated", "global", "replicated-job" or "global-job"."""
        mode = self.spec.mode
        if mode.global_ is not None:
            return "global"
        if mode.replicated_job is not None:
            return "replicated-job"
        return "global-job" if mode.global_job is not None else "replicated"


class TaskStatus(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Says how far a task is, and since when. The clock is that of whoever wrote it."""

    state: TaskState
    since: str
    """RFC 3339."""
    message: str = ""
    """"started"."""
    error: str = ""
    container: str = ""
    """The container's id."""
    pid: int = 0
    exit_code: int = 0
    ports: tuple[ServicePort, ...] = ()
    """Those published in host mode, with their numbers."""
    leaving: bool = False
    """Its node is about to stop it, because it is unhealthy: it gets no new connections."""


class TaskRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Stores a task. Only the leader of the managers writes it. Times are RFC 3339."""

    id: str
    service: str
    """The service's id."""
    service_name: str
    """The service's name when the task was made."""
    slot: int = 0
    """0 for tasks of global services."""
    node: str = ""
    """The id of its node; "" until it has one."""
    created: str
    spec: TaskSpec
    endpoint: ServiceEndpointSpec | None = None
    """The service's endpoint_spec when the task was made."""
    specs: int = 1
    """How many specs the service had had."""
    iteration: int = 0
    """Of a job."""
    desired: TaskState = "running"
    assigned: TaskStatus
    """What the managers know of it. TaskStatusRecord holds what its node says."""
    run_after: str = NEVER
    """A replacement stays "ready" until then."""

    @property
    def is_wanted(self) -> bool:
        """Return whether it is to live: to be prepared, to run, or to complete a job."""
        return RANK[self.desired] <= RANK["complete"]

    @property
    def name(self) -> str:
        """Return the name of its container, "web.1.TASK"; for a global service "web.NODE.TASK"."""
        return f"{self.service_name}.{self.slot or self.node}.{self.id}"


class TaskStatusRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Stores what a node says of one of its tasks. Only that node writes it."""

    task: str
    """The task's id."""
    status: TaskStatus


class LeaderRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Names the manager that leads. The key is under its lease; its transactions compare the revision."""

    node: str
    """The id of the node."""


class SecretRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Stores a secret. Who has a key for it can read what is ``sealed`` (node/services/sealing.py)."""

    id: str
    name: str
    created: str
    updated: str
    labels: dict[str, str] = {}
    sealed: bytes = b""
    driver: dict[str, object] | None = None
    templating: dict[str, object] | None = None


class SecretKeyRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Stores the key of a secret, sealed for one node: a manager, or one with a task that has the secret."""

    secret: str
    """The secret's id."""
    node: str
    """The node's id."""
    public_key: bytes
    """The node's, for which it is sealed."""
    sealed: bytes


class ConfigRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Stores a config."""

    id: str
    name: str
    created: str
    updated: str
    labels: dict[str, str] = {}
    data: bytes = b""
    templating: dict[str, object] | None = None


def newest(assigned: TaskStatus, reported: TaskStatus | None) -> TaskStatus:
    """Return the status that is further on: what the managers know, or what the node has said."""
    if reported is None or RANK[assigned.state] > RANK[reported.state]:
        return assigned
    return reported
