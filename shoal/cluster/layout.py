"""Chooses the names, addresses and ports of a new cluster, and checks that they are free."""

import errno
import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from shoal.cluster.directories import check_room_for_many_sockets
from shoal.cluster.processes import describe_port_owner, port_bind_error
from shoal.cluster.record import (
    AUTHORITY,
    BLOCKS_MAX,
    BROKER_SOCKET,
    COMMAND_SOCKET,
    ETCD_CLIENT_PORT,
    ETCD_PEER_PORT,
    METRICS_PASSWORD,
    MQTT_PORT,
    NODES_MAX,
    Cluster,
    ClusterError,
    NodeEntry,
    cluster_directory_path,
)
from shoal.node.config import ENVIRONMENT_PREFIX, ConfigError, NodeConfig
from shoal.scenario.files.node_settings import permitted_settings
from shoal.system.advice.suggestions import DEFAULT_CLUSTER, suggested_command

ETCD_MEMBERS = (1, 3, 5)
"""Allowed etcd cluster sizes. An even size tolerates no more failures than the odd one below it."""

FIRST_SWARM_STORE = 201
"""The last octet of the first store of `docker swarm init`. Nodes use lower octets, etcd members higher."""
NETWORKS = ("127.0", "127.1")
"""A block K has the addresses NETWORK.K.0/24. The second has the hosts for which the first has no room."""

FROM_ENVIRONMENT = ("internet", "registry_mirror", "insecure_registries", "layer_store")
"""Per-machine settings: environment variables such as SHOAL_NODE_INTERNET set them for all clusters."""
OPTIONS = {"lease_s": "--lease", "plugin_timeout_s": "--plugin-timeout", "broker": "--broker"}
"""Settings that have their own option of `shoal up`."""
PER_NODE_SETTINGS = {
    *("name", "cluster", "role", "directory", "socket"),
    *("engine_address", "underlay_address", "listen_address", "lan_address"),
    *(
        "neighbors",
        "store_starter",
        "store",
        "broker",
        "certificates",
        "authority",
        "join",
        "join_token",
        "metrics_password_file",
    ),
}
"""Settings that differ between nodes, so that --set cannot change them."""


@dataclass(frozen=True, slots=True)
class ClusterOptions:
    """The options of `shoal up`."""

    name: str = DEFAULT_CLUSTER
    nodes: int = 3
    managers: int = 3
    swarm: bool = True
    lease_s: float = 3.0
    seed: int | None = None
    block: int | None = None
    """K in the cluster's addresses 127.0.K.0/24. If None, a free block is chosen from the cluster's name."""
    temporary: bool = False
    """Whether the cluster serves a single run.

    It then takes the last free address block, so that other clusters keep their addresses.
    """
    etcd_members: int = 1
    settings: Mapping[str, str] = field(default_factory=dict)
    """Further settings of every node (node/config.py), as text. SHOAL_NODE_INTERNET=false wins over them."""
    lan_hairpin: bool = False
    plugin_timeout_s: float = 30.0
    insecure: bool = False
    """Use no certificates and passwords: every user of this machine has access."""
    broker: str | None = None
    """The address of an MQTT broker. With "" there is no broker; with None the cluster starts its own."""
    own_mirror: str = ""
    """The registry mirror that the user has named on the command line. It works without the internet."""


def build_node_entries(options: ClusterOptions, block: int) -> list[NodeEntry]:
    """Validate a new cluster's options, and return an entry with the config of each node.

    Raises ClusterError.
    """
    if not 1 <= options.nodes <= NODES_MAX:
        raise ClusterError(f"a cluster cannot have {options.nodes} hosts: use 1 to {NODES_MAX}")
    if options.etcd_members not in ETCD_MEMBERS:
        raise ClusterError(f"the store cannot have {options.etcd_members} members: use 1, 3 or 5")
    if not options.managers >= 1:
        raise ClusterError("a swarm needs at least one manager")
    if taken := sorted(PER_NODE_SETTINGS & set(options.settings)):
        more = suggested_command("up --help")
        raise ClusterError(f'--set cannot change {taken[0]}, which is different for each host: see "{more}"')
    directory = cluster_directory_path(options.name)
    check_room_for_many_sockets(directory, options.nodes)
    return [
        NodeEntry(config=_node_config(options, directory, block, number))
        for number in range(1, options.nodes + 1)
    ]


def build_cluster_record(options: ClusterOptions, block: int) -> Cluster:
    """Build the description of a new cluster at the addresses 127.0.BLOCK.0/24. Raises ClusterError."""
    cluster = Cluster(
        name=options.name,
        directory=cluster_directory_path(options.name),
        block=block,
        swarm=options.swarm,
        nodes=build_node_entries(options, block),
        tls=not options.insecure,
        etcd_members=options.etcd_members,
        code="" if options.temporary else None,
        own_broker=options.broker is None
        and (not options.insecure or port_bind_error(etcd_address(block), MQTT_PORT) is None),
    )
    check_ports_free(cluster)
    return cluster


def add_node_entries(cluster: Cluster, nodes: int, managers: int) -> None:
    """Grow a cluster's record to ``nodes`` hosts. New hosts get the settings of the first host.

    A new host is a manager if its number is at most ``managers``. Raises ClusterError.
    """
    if nodes <= len(cluster.nodes):
        return
    options = ClusterOptions(
        cluster.name,
        nodes,
        managers,
        cluster.swarm,
        etcd_members=cluster.etcd_members,
        insecure=not cluster.tls,
        broker=cluster.mqtt_broker_address,
    )
    for planned in build_node_entries(options, cluster.block)[len(cluster.nodes) :]:
        own_settings = {key: getattr(planned.config, key) for key in PER_NODE_SETTINGS}
        cluster.nodes.append(NodeEntry(config=replace(cluster.nodes[0].config, **own_settings)))


def move_to_block(cluster: Cluster, block: int) -> Cluster:
    """Return a copy of a stopped cluster's record with the addresses 127.0.BLOCK.0/24.

    The supervisor then changes the addresses in the cluster's other files (live/address_move.py).
    """

    def moved(address: str) -> str:
        return address_in_block(address, [cluster.block], block)

    nodes = []
    for entry in cluster.nodes:
        config = replace(
            entry.config,
            underlay_address=moved(entry.config.underlay_address),
            store=tuple(map(moved, entry.config.store)),
            broker=moved(entry.config.broker) if cluster.own_broker else entry.config.broker,
            neighbors={},  # records up to version 6 have them
        )
        nodes.append(replace(entry, config=config))
    former_blocks = sorted({*cluster.former_blocks, cluster.block} - {block})
    formed = [moved(endpoint) for endpoint in cluster.formed]
    return replace(cluster, block=block, former_blocks=former_blocks, nodes=nodes, formed=formed)


def address_in_block(address: str, former_blocks: Iterable[int], block: int) -> str:
    """Return an address or address:port in ``block``, if it lies in a former block; else unchanged."""
    for former in former_blocks:
        for network in NETWORKS:
            if address.startswith(prefix := f"{network}.{former}."):
                return f"{network}.{block}.{address.removeprefix(prefix)}"
    return address


def settings_from_environment() -> dict[str, str]:
    """Return the per-machine settings that environment variables give."""
    variables = {key: _variable_of_setting(key) for key in FROM_ENVIRONMENT}
    return {key: os.environ[name] for key, name in variables.items() if name in os.environ}


def _variable_of_setting(key: str) -> str:
    return f"{ENVIRONMENT_PREFIX}{key.upper()}"


def requested_settings(options: ClusterOptions) -> dict[str, str]:
    """Return the settings of the options, without those that SHOAL_NODE_INTERNET=false overrules."""
    settings = permitted_settings(options.settings)
    if options.own_mirror:
        settings["registry_mirror"] = options.own_mirror
    return settings


def _node_config(options: ClusterOptions, directory: Path, block: int, number: int) -> NodeConfig:
    name = f"node-{number}"
    secure = not options.insecure
    signs = secure and options.swarm and number == 1
    try:
        config = NodeConfig(
            name=name,
            cluster=options.name,
            directory=directory / name,
            underlay_address=_underlay_address(block, number),
            lan_address=f"{_lan_address(number)}/24",
            store=_etcd_endpoints(options, block, number),
            role="manager" if number <= options.managers else "worker",
            seed=options.seed,
            lan_hairpin=options.lan_hairpin,
            store_starter=directory / COMMAND_SOCKET,
            certificates=directory / "certificates" / name if secure else None,
            authority=directory / "certificates" / AUTHORITY if signs else None,
            metrics_password_file=directory / METRICS_PASSWORD if secure else None,
        )
        chosen = {
            "lease_s": options.lease_s,
            "plugin_timeout_s": options.plugin_timeout_s,
            "broker": _broker_address(options, directory, block),
        }
        config = config.with_overrides(settings_from_environment(), _variable_of_setting)
        return config.with_overrides(chosen, OPTIONS.__getitem__).with_overrides(requested_settings(options))
    except ConfigError as error:
        raise ClusterError(str(error)) from None


def _underlay_address(block: int, node: int) -> str:
    last_octet = node + 1
    network = NETWORKS[0] if last_octet < FIRST_SWARM_STORE else NETWORKS[1]
    return f"{network}.{block}.{last_octet}"


def _lan_address(node: int) -> str:
    return f"192.168.65.{node + 1}"


def _etcd_endpoints(options: ClusterOptions, block: int, node: int) -> tuple[str, ...]:
    """Return the etcd endpoints in the order in which this node should try them.

    The list is rotated by the node's number, which spreads the nodes over the etcd members.
    """
    count = options.etcd_members if options.swarm else 0
    members = [(node - 1 + further) % count + 1 for further in range(count)]
    return tuple(f"{etcd_address(block, member)}:{ETCD_CLIENT_PORT}" for member in members)


def _broker_address(options: ClusterOptions, directory: Path, block: int) -> str:
    """Return the MQTT broker address for a new cluster.

    Unless the options name a broker, this is a private unix socket, or a TCP port if --insecure was given.
    """
    if options.broker is not None:
        return options.broker
    return f"{etcd_address(block)}:{MQTT_PORT}" if options.insecure else str(directory / BROKER_SOCKET)


def etcd_address(block: int, member: int = 1) -> str:
    """Return an etcd member's IP address in 127.0.BLOCK.0/24: members 1, 2 and 3 get .1, .251 and .252."""
    return f"127.0.{block}.{1 if member == 1 else 249 + member}"


def etcd_directory(cluster: Cluster, member: int) -> Path:
    """Return the directory with the data and the log of an etcd member."""
    return cluster.directory / ("etcd" if member == 1 else f"etcd-{member}")


def swarm_store_directory(cluster: Cluster, endpoint: str) -> Path:
    """Return the directory of the store of `docker swarm init` that listens at this host:port."""
    last_octet = int(endpoint.partition(":")[0].rpartition(".")[2])
    return cluster.directory / f"swarm-{last_octet - FIRST_SWARM_STORE + 1}"


def etcd_data_directories(cluster: Cluster) -> list[Path]:
    """Return the data directory of each etcd process of a live cluster."""
    members = range(1, cluster.etcd_members + 1) if cluster.swarm else ()
    directories = [etcd_directory(cluster, number) for number in members]
    directories += [swarm_store_directory(cluster, endpoint) for endpoint in cluster.formed]
    return [directory / "data" for directory in directories]


def check_ports_free(cluster: Cluster) -> None:
    """Check that all ports are free. Raises ClusterError, which names the first that is not."""
    other_remedy = f", or choose other addresses with --block {(cluster.block + 1) % BLOCKS_MAX}"
    if cluster.swarm:
        for number in range(1, cluster.etcd_members + 1):
            for port in (ETCD_CLIENT_PORT, ETCD_PEER_PORT):
                _check_port_free(etcd_address(cluster.block, number), port, "tcp", "etcd", other_remedy)
    for entry in cluster.nodes:
        check_node_ports_free(entry.config, other_remedy)


def check_node_ports_free(config: NodeConfig, other_remedy: str = "") -> None:
    """Check that the ports of one node are free. Raises ClusterError."""
    for port, kind, purpose in (
        (config.metrics_port, "tcp", "metrics"),
        (config.control_port, "tcp", "gRPC"),
        (config.join_port if config.authority else 0, "tcp", "port for new hosts"),
        (config.data_port, "udp", "VXLAN"),
        (config.cable_port, "udp", "LAN"),
    ):
        if port:
            _check_port_free(config.underlay_address, port, kind, f"{config.name}'s {purpose}", other_remedy)


def _check_port_free(address: str, port: int, kind: str, purpose: str, other_remedy: str) -> None:
    if (error := port_bind_error(address, port, kind)) is None:
        return
    if error.errno == errno.EADDRINUSE:
        raise ClusterError(
            f"{address} port {port}/{kind} ({purpose}) is in use{describe_port_owner(address, port, kind)}: "
            f"stop this program{other_remedy}"
        )
    raise ClusterError(
        f"{address} port {port}/{kind} ({purpose}) cannot be used: {error.strerror}. "
        "On Linux, all of 127.0.0.0/8 belongs to this machine"
    )
