"""Records for the swarm itself: the spec that managers can update, and the settings fixed at init.

The spec has Docker's names in JSON, in the Engine API and in the store. Durations are in nanoseconds.
Source: moby, api/types/swarm/swarm.go.
"""

import msgspec

from .member import NodeRecord
from .service_spec import to_docker_field_name
from .times import NANOSECONDS

DAY_S = 86_400


class _SwarmSpecPart(msgspec.Struct, frozen=True, kw_only=True, rename=to_docker_field_name):
    """Base class for parts of the swarm spec: serialized with Docker's field names, including defaults."""


class Orchestration(_SwarmSpecPart, frozen=True):
    """The task history limit: how many tasks are kept per slot, including the current one."""

    task_history_retention_limit: int = 5


class Raft(_SwarmSpecPart, frozen=True):
    """A swarm's Raft settings. They have no effect, because Shoal keeps the swarm's state in etcd."""

    snapshot_interval: int = 10_000
    keep_old_snapshots: int = 0
    log_entries_for_slow_followers: int = 500
    election_tick: int = 10
    heartbeat_tick: int = 1


class Dispatcher(_SwarmSpecPart, frozen=True):
    """The dispatcher's settings: the interval between node heartbeats."""

    heartbeat_period: int = 5 * NANOSECONDS


class CaConfig(_SwarmSpecPart, frozen=True, omit_defaults=True):
    """The CA's settings: the lifetime of node certificates, and a counter of forced CA rotations."""

    node_cert_expiry: int = msgspec.field(default_factory=lambda: 90 * DAY_S * NANOSECONDS)
    force_rotate: int = 0
    external_cas: tuple[dict[str, object], ...] = msgspec.field(name="ExternalCAs", default=())


class EncryptionConfig(_SwarmSpecPart, frozen=True):
    """The autolock setting: whether a manager must be unlocked after a restart."""

    auto_lock_managers: bool = False


class SwarmSpec(_SwarmSpecPart, frozen=True):
    """The settings of a swarm that `docker swarm update` can change."""

    name: str = "default"
    labels: dict[str, str] = {}
    orchestration: Orchestration = Orchestration()
    raft: Raft = Raft()
    dispatcher: Dispatcher = Dispatcher()
    ca_config: CaConfig = msgspec.field(name="CAConfig", default_factory=CaConfig)
    task_defaults: dict[str, object] = {}
    encryption_config: EncryptionConfig = EncryptionConfig()


class SwarmRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The stored record of a swarm: its id, spec, and the settings fixed at init. Times are RFC 3339."""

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
    """The swarm's CA certificate (PEM). Join tokens contain its fingerprint."""
    unlock_key: str = ""
    """The key that unlocks a manager after a restart; "" if autolock is off."""


class LocalSwarmMembershipRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The record, kept in a node's local store, of which swarm the node belongs to.

    ``store`` lists the addresses of the swarm's shared store, and is empty if the node is not in a swarm.
    """

    store: tuple[str, ...] = ()
    """The addresses of the swarm's store."""
    node: NodeRecord | None = None
    """This node's record in that swarm."""
    listens_at: tuple[str, int] = ("0.0.0.0", 2377)  # noqa: S104 - on the emulated host
    """The address and port on which it accepts join requests, if it is a manager."""
    lock: str = ""
    """The digest of the key that unlocks this node; "" if it is not locked after its start."""
    data_port: int = 0
    """The swarm's data path port; 0 if the node's setting applies, as in the records of earlier releases."""
    data_address: str = ""
    """The node's --data-path-addr."""
