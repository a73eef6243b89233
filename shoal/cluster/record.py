"""The files of a cluster on this machine, and the record of its processes.

Each row below shows a path in the cluster's directory and its purpose:

~/.local/state/shoal/NAME/
  cluster.json        the record; every change replaces the file
  supervisor.sock     takes commands for the supervisor
  supervisor.log
  running.lock        locked while the supervisor or a node runs
  certificates/       authority/, and a directory for each node, member of the store, and the bench
  metrics-password    the password for the metrics of the nodes
  mqtt.sock           the MQTT broker
  etcd/               data and log of the store; etcd-2/ ... are those of its other members
  swarm-1/ ...        the same for each swarm that was formed with `docker swarm init`
  seen-advice/        a mark for each warning that is given only once
  broker.log          errors of the MQTT broker
  node-1/             state.db, docker.sock, node.log, output.log
"""

from pathlib import Path
from typing import Literal

import msgspec

from shoal.cluster import gateway_client
from shoal.cluster.directories import NAME as NAME
from shoal.cluster.directories import NODES_MAX as NODES_MAX
from shoal.cluster.directories import ROOM_MIN_BYTES as ROOM_MIN_BYTES
from shoal.cluster.directories import SOCKET_PATH_BYTES_MAX as SOCKET_PATH_BYTES_MAX
from shoal.cluster.directories import cluster_directory_path as cluster_directory_path
from shoal.cluster.directories import cluster_names as cluster_names
from shoal.cluster.directories import disk_full_message as disk_full_message
from shoal.cluster.directories import home as home
from shoal.cluster.directories import is_disk_full as is_disk_full
from shoal.cluster.directories import make_private_directory as make_private_directory
from shoal.cluster.errors import ClusterError as ClusterError
from shoal.cluster.errors import ClusterFromNewerVersion as ClusterFromNewerVersion
from shoal.cluster.errors import ClusterTimedOut as ClusterTimedOut
from shoal.cluster.locks import is_cluster_directory_locked
from shoal.cluster.processes import ProcessIdentity, current_boot_id, is_process_alive, is_stopped_by_signal
from shoal.node.config import LanNeighborAddresses, NodeConfig
from shoal.node.topology import Topology
from shoal.system.advice.suggestions import suggested_command
from shoal.system.decoding import prepared
from shoal.system.machine import durable_files
from shoal.system.versions.release import current_release
from shoal.system.versions.stored_formats import CLUSTER, UnknownFormat

BLOCKS_MAX = 250
ETCD_CLIENT_PORT = 2379
ETCD_PEER_PORT = 2380
AUTHORITY = "authority"
"""The directory of the certificate authority."""
BENCH = "bench"
"""The name on the certificate of the `shoal` command."""
MQTT_PORT = 1883
COMMAND_SOCKET = "supervisor.sock"
RPC_SOCKET = "rpc.sock"
SIMULATED_SOCKET = "engine.sock"
"""The file name of a simulated node's Engine API socket."""
LAB_OF_CLUSTER = "lab"
"""A marker file in a cluster's directory, with the seed of the lab for which it was started."""
RECORDING = "recording.jsonl"
BROKER_SOCKET = "mqtt.sock"
METRICS_PASSWORD = "metrics-password"  # noqa: S105 - the name of a file

State = Literal["starting", "ready", "paused", "dead", "silent", "elsewhere"]
"""A node on another machine is "silent" if nothing answers, and "elsewhere" if only its gRPC port does.
"paused" is not recorded for live nodes of this machine; /proc shows it.
"""


class NoSuchNode(ClusterError):
    """Raised when the user names a node that does not exist in the cluster."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        names = ", ".join(entry.config.name for entry in cluster.nodes)
        if cluster.topology is not None:
            names += f", in the sites {', '.join(cluster.topology.sites)}"
        super().__init__(f'cluster "{cluster.name}" has no host "{name}": it has {names}')
        self.cluster, self.name = cluster, name


class NodeEntry(msgspec.Struct, kw_only=True):
    """A node's configuration, process and state in the cluster's record."""

    config: NodeConfig
    process: ProcessIdentity | None = None
    state: State = "starting"
    is_remote: bool = False
    """The node runs on another machine. Its state is that of the moment at which the record was loaded."""
    operator_address: str = ""
    no_access: str = ""
    """Why the operator port of a node on another machine cannot be used, and what to do."""

    def __post_init__(self) -> None:
        self.is_remote |= self.state == "elsewhere"  # version 2 of the record has only the state

    @property
    def is_alive(self) -> bool:
        """Whether the node is running, or frozen."""
        return self.state not in ("dead", "silent") if self.is_remote else is_process_alive(self.process)

    @property
    def current_state(self) -> State:
        """The node's state, corrected by what /proc shows."""
        if not self.is_remote and not self.is_alive:
            return "dead"
        return "paused" if self.is_paused else self.state

    def why_not_running(self) -> str:
        """Say that the node is dead, frozen or silent, and what to do; "" if it runs."""
        name, cluster = self.config.name, self.config.cluster
        match self.current_state:
            case "dead":
                return (
                    f'{name} is not running: start it with "{suggested_command(f"restart {name}", cluster)}"'
                )
            case "paused":
                return f'{name} is frozen: resume it with "{suggested_command(f"resume {name}", cluster)}"'
            case "silent" if self.operator_address:
                return self.no_access
            case "silent":
                return f"{name} does not answer: check that its machine or container runs"
            case _:
                return ""

    @property
    def is_paused(self) -> bool:
        """Whether the node is frozen."""
        return self.state == "paused" or (self.process is not None and is_stopped_by_signal(self.process))


class EtcdProgram(msgspec.Struct, frozen=True):
    """An etcd binary, and the version that it had when it was chosen."""

    path: Path
    version: tuple[int, ...]


class Cluster(msgspec.Struct, kw_only=True):
    """A cluster's nodes, processes and settings, as saved in its file cluster.json.

    The cluster uses the loopback addresses 127.0.K.0/24, where K is ``block``, and from its 200th host on
    also 127.1.K.0/24.
    """

    name: str
    directory: Path
    block: int
    swarm: bool
    nodes: list[NodeEntry]
    supervisor: ProcessIdentity | None = None
    tls: bool = False
    """Whether nodes, etcd and the `shoal` command use mutual TLS. `shoal up --insecure` turns it off."""
    etcd_members: int = 1
    etcd: list[ProcessIdentity | None] = []
    """The process of each etcd member, or None while it is down. Empty until they are started."""
    etcd_program: EtcdProgram | None = None
    """The etcd that all stores run; None until a store has started, or if an older Shoal started them."""
    former_blocks: list[int] = []
    """Until a move to ``block`` is complete: the blocks whose addresses the cluster's files may have."""
    formed: list[str] = []
    """The address of each store that was started for `docker swarm init`."""
    formed_etcd: dict[str, ProcessIdentity | None] = {}
    """The process of each of those stores, by its address, or None while it is down."""
    etcd_crashes: int = 0
    """How often any etcd of the cluster has ended by itself."""
    lost_members: dict[int, float] = {}
    """When each killed etcd member will restart, in Unix time."""
    own_broker: bool = False
    """The cluster runs its own MQTT broker."""
    broker_process: ProcessIdentity | None = None
    fast_path_process: ProcessIdentity | None = msgspec.field(name="fabric_process", default=None)
    """The fast path's process, which lets containers exchange frames in the kernel (node/edge/fast_path)."""
    code: str | None = None
    """The digest of the supervisor's code; "" for a temporary cluster, None if an older Shoal started it."""
    release: str = ""
    """The release of Shoal that has last started the cluster; "" up to 0.8.0."""
    topic_name: str = ""
    """The cluster's name in MQTT topics, if nodes on other machines have their own name for it."""
    boot_id: str = ""
    """The boot of the machine to which the recorded processes belong; "" if an older Shoal recorded them."""

    def node_by_name(self, name: str) -> NodeEntry:
        """Return a node by name. Raises ClusterError."""
        for entry in self.nodes:
            if entry.config.name == name:
                return entry
        raise NoSuchNode(self, name)

    def neighbors_of(self, name: str) -> dict[str, LanNeighborAddresses]:
        """Return the other hosts on a node's LAN. The record does not list them for each node."""
        return {
            config.name: LanNeighborAddresses(config.underlay_address, config.lan_address.partition("/")[0])
            for config in (entry.config for entry in self.nodes)
            if config.name != name
        }

    @property
    def is_remote(self) -> bool:
        """Whether the cluster runs on other machines."""
        return any(entry.is_remote for entry in self.nodes)

    @property
    def is_simulated(self) -> bool:
        """Whether the cluster runs on virtual time (shoal/engines/simulator/cluster)."""
        return is_simulated(self.nodes[0].config)

    @property
    def is_temporary(self) -> bool:
        """Whether the cluster serves a single run, and is deleted afterwards."""
        return self.code == ""

    @property
    def is_stopped(self) -> bool:
        """Whether neither the supervisor nor a node of a cluster of this machine runs."""
        if self.is_remote or is_process_alive(self.supervisor) or any(node.is_alive for node in self.nodes):
            return False
        return not is_cluster_directory_locked(self.directory)

    @property
    def topology(self) -> Topology | None:
        """The cluster's sites and links, if it has any."""
        return next((entry.config.topology for entry in self.nodes if entry.config.topology), None)

    @property
    def manager_count(self) -> int:
        """The number of nodes that were created as managers."""
        return sum(entry.config.role == "manager" for entry in self.nodes)

    def forget_processes(self) -> None:
        """Remove all processes from this record."""
        self.supervisor = self.broker_process = self.fast_path_process = None
        self.etcd, self.formed_etcd, self.lost_members = [], {}, {}
        for entry in self.nodes:
            entry.process = None

    @property
    def etcd_endpoints(self) -> tuple[str, ...]:
        """The etcd endpoints of the cluster's swarm.

        If the cluster was started without a swarm, the first swarm created with `docker swarm init` is used.
        """
        return self.nodes[0].config.store if self.swarm else tuple(self.formed[:1])

    @property
    def mqtt_broker_address(self) -> str:
        """The MQTT broker's host:port or socket path, or "" if the cluster has no broker."""
        return next((entry.config.broker for entry in self.nodes if entry.config.broker), "")

    @property
    def certificate_directory(self) -> Path | None:
        """The directory of the cluster's certificates, or None without TLS."""
        return self.directory / "certificates" if self.tls else None

    @property
    def record_path(self) -> Path:
        """The path of cluster.json, in which this record is saved."""
        return self.directory / "cluster.json"

    @property
    def command_socket(self) -> Path:
        """Path of the socket on which the supervisor takes commands."""
        return self.directory / COMMAND_SOCKET

    def make_directory(self) -> None:
        """Create the cluster's directory. Raises ClusterError."""
        make_private_directory(self.directory.parent)
        make_private_directory(self.directory)

    def save_record(self) -> None:
        """Save this cluster's state to its cluster.json, replacing the file atomically."""
        self.boot_id = current_boot_id()
        content = msgspec.json.format(CLUSTER.add_version_field(msgspec.json.encode(self, enc_hook=str)))
        durable_files.replace_file(self.record_path, content, syncs=not self.is_temporary)


def is_simulated(config: NodeConfig) -> bool:
    """Return whether a node is simulated, in which case no real socket listens at its IP addresses."""
    return config.socket_path.name == SIMULATED_SOCKET


def operator_certificates(config: NodeConfig) -> Path:
    """Return the directory with the certificate that the `shoal` command shows to a node. Raises OSError."""
    if config.certificates is None:
        raise FileNotFoundError("the cluster has no certificates")
    return config.certificates.parent / BENCH


def etcd_member_name(member: int) -> str:
    """Return the name of a member of the store; members count from 1."""
    return f"store-{member}"


def load(name: str) -> Cluster | None:
    """Load the named cluster's cluster.json; None if it is missing.

    Raises ClusterError if it is unreadable.
    """
    path = cluster_directory_path(name) / "cluster.json"
    try:
        content = CLUSTER.check_json_version(path.read_bytes(), path)
        cluster = msgspec.json.decode(content, type=prepared(Cluster), dec_hook=_decode_path)
    except UnknownFormat as error:
        raise ClusterFromNewerVersion(str(error)) from None
    except FileNotFoundError:
        return None
    except (OSError, msgspec.MsgspecError) as error:
        raise ClusterError(
            f'the record of cluster "{name}" cannot be read ({error}): restore {path}. '
            f'Otherwise, "{suggested_command("down", name)}" removes it, and deletes the cluster\'s volumes'
        ) from None
    if cluster.boot_id not in ("", current_boot_id()):
        cluster.forget_processes()  # other programs may have their PIDs and start times now
    return cluster


def _decode_path(kind: type, value: object) -> object:
    assert kind is Path, f"records hold no {kind}"
    return Path(str(value))


def stopped_advice(cluster: Cluster) -> str:
    """Name the ways on from a stopped cluster."""
    up, down = suggested_command("up -d", cluster.name), suggested_command("down", cluster.name)
    if cluster.is_temporary:
        return f'it has served a single run, and "{down}" deletes it'
    return f'"{up}" resumes it, and "{down}" deletes it with its volumes'


def require_running_cluster(name: str) -> Cluster:
    """Return a running cluster, with the hosts that it has now.

    Raises ClusterError if there is none, or if its processes are those of another release.
    """
    cluster = require_cluster(name)
    if cluster.is_stopped:
        raise ClusterError(f'cluster "{name}" is stopped: {stopped_advice(cluster)}')
    if not cluster.is_remote and cluster.release != current_release():
        raise ClusterError(
            f'another release of Shoal runs cluster "{name}": restart the cluster with '
            f'"{suggested_command("stop", name)}" and "{suggested_command("up -d", name)}". It keeps its data'
        )
    return cluster


def require_cluster(name: str) -> Cluster:
    """Return a running or stopped cluster, with its present hosts. Raises ClusterError if there is none."""
    cluster = load(name)
    if cluster is not None and cluster.is_remote:
        try:
            gateway_client.refresh_record(cluster.command_socket)
        except OSError as error:
            log = cluster.directory / gateway_client.LOG
            raise ClusterError(
                f'the hosts of cluster "{name}" cannot be listed ({error}): see {log}'
            ) from None
        cluster = load(name)
    if cluster is None:
        raise ClusterError(
            f'cluster "{name}" is not running: start it with "{suggested_command("up -d", name)}"'
        )
    return cluster


def require_live_cluster(name: str, needed: str) -> Cluster:
    """Return the named running cluster. Raises ClusterError if it is missing or simulated.

    ``needed`` names, for the error message, the feature that only a live cluster has.
    """
    cluster = require_running_cluster(name)
    if cluster.is_simulated:
        other = suggested_command("up -d --name live")
        raise ClusterError(f'cluster "{name}" is simulated, and has no {needed}: "{other}" starts a live one')
    return cluster


def used_address_blocks() -> set[int]:
    """Return the number K of each loopback block 127.0.K.0/24 that a cluster of this user has."""
    blocks = set()
    for name in cluster_names():
        try:
            cluster = load(name)
        except ClusterError:
            continue
        if cluster is not None:
            blocks.add(cluster.block)
    return blocks
