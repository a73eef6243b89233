"""Describes a swarm itself: what its managers may change, and what was chosen when it was formed.

The spec has Docker's names in JSON, in the Engine API and in the store. Durations are in nanoseconds.
Source: moby, api/types/swarm/swarm.go.
"""

from __future__ import annotations

import msgspec

from .member import NodeRecord
from .service_spec import docker_name
from .times import NANOSECONDS

DAY_S = 86_400


class _Part(msgspec.Struct, frozen=True, kw_only=True, rename=docker_name):
    """Is written with Docker's names, and whole."""


class Orchestration(_Part, frozen=True):
    """How many tasks of a slot are kept, the living one included."""

    task_history_retention_limit: int = 5


class Raft(_Part, frozen=True):
    """The engine's settings of Raft. They have no effect here: etcd has its own."""

    snapshot_interval: int = 10_000
    keep_old_snapshots: int = 0
    log_entries_for_slow_followers: int = 500
    election_tick: int = 10
    heartbeat_tick: int = 1


class Dispatcher(_Part, frozen=True):
    """How often nodes say that they are alive."""

    heartbeat_period: int = 5 * NANOSECONDS


class CaConfig(_Part, frozen=True, omit_defaults=True):
    """How long certificates of nodes are valid, and how often the authority was replaced by request."""

    node_cert_expiry: int = msgspec.field(default_factory=lambda: 90 * DAY_S * NANOSECONDS)
    force_rotate: int = 0


class EncryptionConfig(_Part, frozen=True):
    """Whether a manager that starts again must be unlocked."""

    auto_lock_managers: bool = False


class SwarmSpec(_Part, frozen=True):
    """Holds what `docker swarm update` changes."""

    name: str = "default"
    labels: dict[str, str] = {}
    orchestration: Orchestration = Orchestration()
    raft: Raft = Raft()
    dispatcher: Dispatcher = Dispatcher()
    ca_config: CaConfig = msgspec.field(name="CAConfig", default_factory=CaConfig)
    task_defaults: dict[str, object] = {}
    encryption_config: EncryptionConfig = EncryptionConfig()


class SwarmRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Stores a swarm. Times are RFC 3339."""

    id: str
    """25 base-36 digits."""
    created: str
    updated: str
    spec: SwarmSpec = SwarmSpec()
    address_pools: tuple[str, ...] = ("10.0.0.0/8",)
    """Where overlay networks get their subnets from."""
    subnet_size: int = 24
    """The prefix length of each subnet."""
    data_port: int = 4789
    authority: str
    """The certificate of the swarm's authority (PEM). Join tokens name it."""
    unlock_key: str = ""
    """Managers that start again need it; "" if they do not."""


class Enrolment(msgspec.Struct, frozen=True, kw_only=True):
    """Stores on a node which swarm its user has chosen. It belongs to none if ``store`` is empty."""

    store: tuple[str, ...] = ()
    """The addresses of the swarm's store."""
    node: NodeRecord | None = None
    """This node there."""
    listens_at: tuple[str, int] = ("0.0.0.0", 2377)  # noqa: S104 - inside the simulation
    """Where it answers nodes that want to join, if it is a manager."""
    lock: str = ""
    """The digest of the key that unlocks this node; "" if it is not locked after its start."""
