"""Describes services, their tasks, secrets and configs as the store of the swarm holds them.

A **service** is a desired state. A **task** is one attempt to run one container of it: it is never
restarted, only replaced. A **slot** is the n-th replica; its tasks follow each other.

Each task has two states: the desired one, which the leader writes, and the actual one, written by whoever
made the transition. Both only move forward. Source: swarmkit, api/types.proto.
"""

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
"""The states in lifecycle order: a task only moves forward."""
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
    """The progress of a service's rolling update.

    The status is reset whenever the service's spec changes. Times are RFC 3339.
    """

    state: UpdateState
    started: str
    completed: str = ""
    message: str = ""
    slots: int = 0
    """How many slots it changes; 0 until the leader has counted them."""
    failures: int = 0
    """How many of the update's new tasks have failed."""
    failed: str = ""
    """The id of the last failed task."""


class ServiceRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The stored record of a swarm service, with its current and previous spec. Times are RFC 3339."""

    id: str
    """25 base-36 digits."""
    created: str
    updated: str
    spec: ServiceSpec
    previous: ServiceSpec | None = None
    """What `docker service rollback` goes back to."""
    specs: int = 1
    """The spec version: how many specs the service has had."""
    update: UpdateStatus | None = None
    iteration: int = 0
    """For a job, the number of the current run; every update starts a new one."""
    ports: tuple[ServicePort, ...] = ()
    """The published ports, with the numbers that the swarm has chosen."""
    virtual_addresses: dict[str, str] = {}
    """Network id -> "10.0.1.2/24", in the order of their creation."""
    had_endpoint: bool = False
    """Whether the service once had ports or virtual addresses, but has none now."""

    @property
    def scheduling_mode(self) -> str:
        """Return "replicated", "global", "replicated-job" or "global-job"."""
        mode = self.spec.mode
        if mode.global_ is not None:
            return "global"
        if mode.replicated_job is not None:
            return "replicated-job"
        return "global-job" if mode.global_job is not None else "replicated"


class TaskStatus(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The state of a swarm task, and the time at which the task entered that state.

    The time comes from the clock of the node that wrote the status.
    """

    state: TaskState
    since: str
    """RFC 3339."""
    message: str = ""
    """A short status message, such as "started"."""
    error: str = ""
    container: str = ""
    """The container's id."""
    pid: int = 0
    exit_code: int = 0
    ports: tuple[ServicePort, ...] = ()
    """The ports published in host mode, with their assigned numbers."""
    leaving: bool = False
    """Whether the task is unhealthy and about to be stopped; it then gets no new connections."""
    addresses: dict[str, tuple[str, ...]] = {}
    """Its addresses in the swarm's macvlan and ipvlan networks, by network id. Its own host chooses them."""
    clock_lag_s: float = 0.0
    """How far the node's clock is at least behind the leader's. The leader adds it to ``since``."""


class TaskRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The stored record of a swarm task. Of all nodes, only the leader writes it. Times are RFC 3339."""

    id: str
    service: str
    """The service's id."""
    service_name: str
    """The service's name when the task was made."""
    slot: int = 0
    """0 for tasks of global services."""
    node: str = ""
    """The id of its node; "" until it is scheduled."""
    created: str
    spec: TaskSpec
    endpoint: ServiceEndpointSpec | None = None
    """The service's endpoint_spec when the task was made."""
    specs: int = 1
    """The service's spec version (``ServiceRecord.specs``) that the task was made from."""
    iteration: int = 0
    """For a job, the run that the task belongs to."""
    desired: TaskState = "running"
    assigned: TaskStatus
    """The status as set by the managers. The status reported by its node is in TaskStatusRecord."""
    run_after: str = NEVER
    """A replacement task stays "ready" until this time."""
    generic_resources: tuple[str, ...] = ()
    """What the scheduler has assigned to it: "ssd=2", "gpu=UUID1"."""
    returns_to: str = ""
    """After the whole cluster has stopped: the id of the node on which the slot's next task is to run."""

    @property
    def is_wanted(self) -> bool:
        """Whether the swarm still wants this task to run or to complete, rather than to be shut down."""
        return RANK[self.desired] <= RANK["complete"]

    @property
    def name(self) -> str:
        """Return the task's container name: SERVICE.SLOT.TASK_ID, or SERVICE.NODE_ID.TASK_ID if global."""
        return f"{self.service_name}.{self.slot or self.node}.{self.id}"


class TaskStatusRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The status that a node reports for one of its tasks. Only that node writes it."""

    task: str
    """The task's id."""
    status: TaskStatus


class LeaderRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Records which manager is the swarm's leader.

    The record disappears with the leader's lease. The leader's transactions check the record's revision, so
    that a former leader cannot write.
    """

    node: str
    """The id of the node."""


class SecretRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A stored secret. ``sealed`` is its data, encrypted with the secret's key (node/services/sealing.py)."""

    id: str
    name: str
    created: str
    updated: str
    labels: dict[str, str] = {}
    sealed: bytes = b""
    driver: dict[str, object] | None = None
    templating: dict[str, object] | None = None


class SecretKeyRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The key that decrypts a swarm secret, itself encrypted with one node's public key.

    Such a record exists for each manager, and for each node with a task that uses the secret.
    """

    secret: str
    """The secret's id."""
    node: str
    """The node's id."""
    public_key: bytes
    """The node's public key, to which ``sealed`` is encrypted."""
    sealed: bytes


class ConfigRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A stored swarm config (`docker config`)."""

    id: str
    name: str
    created: str
    updated: str
    labels: dict[str, str] = {}
    data: bytes = b""
    templating: dict[str, object] | None = None


def status_furthest_in_lifecycle(assigned: TaskStatus, reported: TaskStatus | None) -> TaskStatus:
    """Return whichever of two statuses is further along in a task's lifecycle.

    ``assigned`` was written by the managers, and ``reported`` by the node that runs the task.
    """
    if reported is None or RANK[assigned.state] > RANK[reported.state]:
        return assigned
    return reported
