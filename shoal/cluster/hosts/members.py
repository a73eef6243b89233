"""Finds out which hosts a swarm on other machines has now, and in which state each is.

etcd names the nodes and their addresses. Each host is then asked itself, because a node that a fault has cut
off from etcd still runs, and must be healed.
"""

from collections.abc import Sequence
from contextlib import closing

import msgspec
from msgspec.structs import replace

from shoal.cluster.connections import connect_node
from shoal.cluster.hosts import protocol, relay
from shoal.cluster.hosts.client import describe_unreachable_host
from shoal.cluster.hosts.power import SHARED_SETTINGS, HostDescription
from shoal.cluster.record import BROKER_SOCKET, METRICS_PASSWORD, Cluster, ClusterError, NodeEntry
from shoal.kvstore.store import Store
from shoal.node.config import ConfigError, NodeConfig
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.member import Member, NodeRecord
from shoal.node.state import keys
from shoal.node.state.codec import decode
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts
from shoal.system.machine.installation import manual_page
from shoal.system.versions.release import current_release

ANSWER_S, AGAIN_S = 6.0, 1.0
"""How long a host may take to answer, and how long if it did not answer the last time."""
NO_CERTIFICATES = (
    "{} has no certificates, so its power, its logs and its containers' output cannot be reached. "
    "To give it certificates, see {}"
)
NO_PORT = "{} has no operator port: leave operator_port set on its machine"


async def read_nodes(store: Store, cluster: Cluster, endpoints: Sequence[str]) -> list[NodeEntry]:
    """Return an entry for each node in the store whose address is known. Raises StoreError, ValueError."""
    living = [decode(item.value, Member) for item in (await store.list(keys.MEMBERS)).items]
    records = [decode(item.value, NodeRecord) for item in (await store.list(keys.NODES)).items]
    members = {member.name: member for member in living}
    known = {entry.config.name: entry for entry in cluster.nodes}
    entries = []
    for record in sorted(records, key=lambda record: (len(record.name), record.name)):
        settings: dict[str, object] = {"role": record.role, "lan_address": f"{record.lan_address}/24"}
        if (member := members.get(record.name)) is not None:
            settings["underlay_address"] = member.underlay_address
            settings["control_port"] = member.control_address.rpartition(":")[2]
        elif address := record.operator_address or record.open_engine_address:
            settings["underlay_address"] = address.rpartition(":")[0]
        elif record.name not in known:
            continue
        entry = known.get(record.name) or _new_entry(record.name, cluster, endpoints)
        config = entry.config.with_overrides(settings | {"engine_address": record.open_engine_address})
        entries.append(replace(entry, config=config, operator_address=record.operator_address))
    return entries


def _new_entry(name: str, cluster: Cluster, endpoints: Sequence[str]) -> NodeEntry:
    config = NodeConfig(
        name=name,
        cluster=cluster.name,
        directory=cluster.directory / name,
        store=tuple(endpoints),
        certificates=cluster.certificate_directory and cluster.certificate_directory / name,
    )
    return NodeEntry(config=config, is_remote=True)


async def update_state(entry: NodeEntry, cluster: Cluster) -> None:
    """Ask a host for its state and its settings, and write them into its entry."""
    name = entry.config.name
    timeout_s = AGAIN_S if entry.state == "silent" else ANSWER_S
    if not (cluster.tls and entry.operator_address):
        page = manual_page("reference/cluster/machines.md")
        entry.no_access = NO_PORT.format(name) if cluster.tls else NO_CERTIFICATES.format(name, page)
    else:
        try:
            async with timeouts.timeout(AGAIN_S if entry.no_access else ANSWER_S):
                _take_over(await _describe(entry), entry, cluster)
        except (OSError, msgspec.DecodeError) as error:
            entry.no_access, timeout_s = describe_unreachable_host(entry, error), AGAIN_S
        except (ClusterError, ConfigError) as error:
            entry.no_access = f"{name}: {error}"
        else:
            return
    entry.state = "elsewhere" if await _answers_grpc(entry.config, timeout_s) else "silent"


async def _describe(entry: NodeEntry) -> HostDescription:
    request = protocol.Request("power", "describe")
    with closing(await relay.connect_to_operator_port(entry, for_calls=True)) as stream:
        await stream.write(protocol.encode(request))
        body = await protocol.read_body(stream.reader, protocol.RESPONSE_BYTES_MAX)
    description: HostDescription = protocol.result_of(
        request, msgspec.msgpack.decode(body, type=prepared(protocol.Response))
    )
    return description


def _take_over(description: HostDescription, entry: NodeEntry, cluster: Cluster) -> None:
    if description.release != current_release():
        raise ClusterError("another release of Shoal runs this host: restart the cluster with this release")
    settings = {name: value for name, value in description.settings.items() if name in SHARED_SETTINGS}
    config = entry.config.with_overrides(settings)
    # Files of a host are of use only where the cluster's directory links to them, as in Compose's console.
    is_linked = str((cluster.directory / BROKER_SOCKET).resolve()) == config.broker
    is_shared = is_linked or not config.broker.startswith(("/", "127.", "localhost:"))
    if (password := cluster.directory / METRICS_PASSWORD).exists():
        config = replace(config, metrics_password_file=password)
    if is_shared and config.broker:
        cluster.topic_name = config.cluster
    entry.config = replace(config, cluster=cluster.name, broker=config.broker if is_shared else "")
    entry.state, entry.no_access = description.state, ""


async def _answers_grpc(config: NodeConfig, timeout_s: float) -> bool:
    try:
        async with connect_node(config, timeout_s) as client:
            return (await client.fetch_status()).name == config.name
    except NodeUnreachable, NodeError:
        return False
