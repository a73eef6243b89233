"""Builds the JSON of the swarm and its nodes (moby: api/types/swarm)."""

from typing import Any

import msgspec

from ...containers.log_drivers import DRIVERS
from ...model import host_resources
from ...model.facts import ENGINE_VERSION, StaticNodeInfo, SwarmMembershipInfo, SwarmNodeWithStatus
from ...model.times import NANOSECONDS


def swarm_info(swarm: SwarmMembershipInfo) -> dict[str, Any]:
    """Build the field Swarm of GET /info."""
    managers = [{"NodeID": identity, "Addr": address} for identity, address in swarm.managers]
    shape: dict[str, Any] = {
        "NodeID": swarm.node_id,
        "NodeAddr": swarm.node_address,
        "LocalNodeState": swarm.state,
        "ControlAvailable": swarm.manager,
        "Error": swarm.error,
        "RemoteManagers": managers or None,
    }
    if swarm.manager:
        shape |= {"Nodes": swarm.nodes, "Managers": len(managers), "Cluster": cluster_info(swarm)}
    return shape


def cluster_info(swarm: SwarmMembershipInfo) -> dict[str, Any]:
    """Build the JSON with a swarm's id, spec and address pools (Docker's ClusterInfo object)."""
    return {
        "ID": swarm.cluster_id,
        "Version": {"Index": swarm.version},
        "CreatedAt": swarm.created,
        "UpdatedAt": swarm.updated,
        "Spec": msgspec.to_builtins(swarm.spec),
        "TLSInfo": {"TrustRoot": swarm.authority},
        "RootRotationInProgress": False,
        "DefaultAddrPool": swarm.address_pools,
        "SubnetSize": swarm.subnet_size,
        "DataPathPort": swarm.data_port,
    }


def render_swarm_inspect(swarm: SwarmMembershipInfo) -> dict[str, Any]:
    """Build the response to GET /swarm."""
    tokens = swarm.join_tokens
    shown = {
        "Worker": tokens.token_for_role("worker") if tokens is not None else "",
        "Manager": tokens.token_for_role("manager") if tokens is not None else "",
    }
    return {**cluster_info(swarm), "JoinTokens": shown}


def swarm_status_header(swarm: SwarmMembershipInfo) -> str:
    """Return the Swarm header of /_ping: "inactive", "active/manager", "active/worker", ..."""
    if swarm.state != "active":
        return swarm.state
    return "active/manager" if swarm.manager else "active/worker"


def render_node(
    details: SwarmNodeWithStatus, facts: StaticNodeInfo, swarm: SwarmMembershipInfo
) -> dict[str, Any]:
    """Build the JSON of a swarm node for `docker node inspect` and `ls`.

    The network drivers come from ``facts``, which describes the node that is serving the request.
    """
    record, alive = details.record, details.member is not None
    generic = host_resources.generic_resources_to_json(record.resources.generic)
    shape: dict[str, Any] = {
        "ID": record.id,
        "Version": {"Index": details.version},
        "CreatedAt": record.created,
        "UpdatedAt": record.created,
        "Spec": {"Labels": record.labels, "Role": record.role, "Availability": record.availability},
        "Description": {
            "Hostname": record.name,
            "Platform": {"Architecture": record.resources.architecture, "OS": "linux"},
            "Resources": {
                "NanoCPUs": record.resources.cpus * NANOSECONDS,
                "MemoryBytes": record.resources.memory_bytes,
                **({"GenericResources": generic} if generic else {}),
            },
            "Engine": {
                "EngineVersion": details.member.engine_version if details.member else ENGINE_VERSION,
                "Plugins": [{"Type": "Log", "Name": name} for name in sorted(DRIVERS)]
                + [{"Type": "Network", "Name": name} for name in sorted(facts.network_drivers)],
            },
            "TLSInfo": {"TrustRoot": swarm.authority},
        },
        "Status": {
            "State": "ready" if alive else "down",
            **({} if alive else {"Message": "heartbeat failure"}),
            "Addr": record.lan_address,
        },
    }
    if record.role == "manager":
        shape["ManagerStatus"] = {
            **({"Leader": True} if details.leader else {}),
            "Reachability": "reachable" if alive else "unreachable",
            "Addr": dict(swarm.managers).get(record.id, ""),
        }
    return shape
