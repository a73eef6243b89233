"""Builds the JSON of services, tasks, secrets and configs (moby: api/types/swarm).

Service and task specs need no conversion, because they are stored with Docker's field names.
"""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from ...model import host_resources
from ...model.network import NetworkRecord
from ...model.service import RANK, ConfigRecord, ServiceRecord, TaskStatus, UpdateStatus
from ...services.shared_files import SharedFile
from ...services.task_list import TaskCounts, TaskDetails, TaskNetworkAttachment
from ...state.vni import VNI_OPTION


def render_service(
    record: ServiceRecord,
    version: int,
    networks: Mapping[str, NetworkRecord],
    counts: TaskCounts | None = None,
) -> dict[str, Any]:
    """Build the JSON of a service for `docker service inspect` and `docker service ls`.

    Pass the swarm's networks in ``networks``. If ``counts`` is given, the JSON also includes the numbers of
    running, desired and completed tasks.
    """
    shape: dict[str, Any] = {
        "ID": record.id,
        "Version": {"Index": version},
        "CreatedAt": record.created,
        "UpdatedAt": record.updated,
        "Spec": record.spec,
    }
    if record.previous is not None:
        shape["PreviousSpec"] = record.previous
    shape["Endpoint"] = _endpoint_json(record, networks)
    if record.update is not None:
        shape["UpdateStatus"] = _update_status_json(record.update)
    if record.scheduling_mode.endswith("job"):
        index = {"Index": record.iteration} if record.iteration else {}
        shape["JobStatus"] = {"JobIteration": index, "LastExecution": record.updated}
    if counts is not None:
        shape["ServiceStatus"] = {
            "RunningTasks": counts.running,
            "DesiredTasks": counts.desired,
            "CompletedTasks": counts.completed,
        }
    return shape


def _endpoint_json(record: ServiceRecord, networks: Mapping[str, NetworkRecord]) -> dict[str, Any]:
    """Build a service's Endpoint: the published ports and virtual IPs that the swarm has allocated."""
    virtual = [
        {"NetworkID": network, "Addr": address} for network, address in record.virtual_addresses.items()
    ]
    if record.spec.endpoint_spec is None or record.spec.endpoint_spec.mode != "dnsrr":
        joined = (networks.get(attachment.target) for attachment in record.spec.task_template.networks)
        virtual += [
            {"NetworkID": network.id} for network in joined if network is not None and network.node_local
        ]
    if not record.ports and not virtual and not record.had_endpoint:
        return {"Spec": {}}
    shape: dict[str, Any] = {"Spec": record.spec.endpoint_spec or {"Mode": "vip"}}
    if record.ports:
        shape["Ports"] = record.ports
    if virtual:
        shape["VirtualIPs"] = virtual
    return shape


def _update_status_json(status: UpdateStatus) -> dict[str, Any]:
    shape = {"State": status.state, "StartedAt": status.started}
    if status.completed:
        shape["CompletedAt"] = status.completed
    return shape | {"Message": status.message}


def render_task(details: TaskDetails) -> dict[str, Any]:
    """Build a task's JSON."""
    record = details.record
    shape: dict[str, Any] = {
        "ID": record.id,
        "Version": {"Index": details.version},
        "CreatedAt": record.created,
        "UpdatedAt": max(record.created, details.status.since),
        "Labels": {},
        "Spec": replace(record.spec, runtime=""),
        "ServiceID": record.service,
    }
    if record.slot:
        shape["Slot"] = record.slot
    if record.node:
        shape["NodeID"] = record.node
    shape["Status"] = _task_status_json(details.status)
    shape["DesiredState"] = record.desired
    if record.generic_resources:
        shape["GenericResources"] = host_resources.generic_resources_to_json(record.generic_resources)
    if details.attached:
        shape["NetworksAttachments"] = [_attachment_json(attached) for attached in details.attached]
    if details.service is not None and details.service.scheduling_mode.endswith("job"):
        shape["JobIteration"] = {"Index": record.iteration} if record.iteration else {}
    return shape | {"Volumes": None}


def _task_status_json(status: TaskStatus) -> dict[str, Any]:
    shape: dict[str, Any] = {"Timestamp": status.since, "State": status.state}
    if status.message:
        shape["Message"] = status.message
    if status.error:
        shape["Err"] = status.error
    if status.container:
        shape["ContainerStatus"] = {
            "ContainerID": status.container,
            # A manager can end a task without its host, and the number may be another process's by now.
            "PID": status.pid if RANK[status.state] <= RANK["running"] else 0,
            "ExitCode": status.exit_code,
        }
    return shape | {"PortStatus": {"Ports": status.ports} if status.ports else {}}


def _attachment_json(attached: TaskNetworkAttachment) -> dict[str, Any]:
    """Build one element of a task's NetworksAttachments: a swarm network, and the task's address in it."""
    network, endpoint = attached.network, attached.endpoint
    driver = {"Name": network.driver}
    options = {VNI_OPTION: ",".join(map(str, network.vnis))} if network.vnis else {}
    subnets = [{"Subnet": subnet.subnet, "Gateway": subnet.gateway} for subnet in network.subnets]
    spec: dict[str, Any] = {"Name": network.name, "Labels": network.labels, "DriverConfiguration": driver}
    if network.attachable:
        spec["Attachable"] = True
    if network.ingress:
        spec["Ingress"] = True
    ipam = {"Driver": {"Name": network.ipam_driver}}
    return {
        "Network": {
            "ID": network.id,
            "Version": {"Index": attached.version},
            "CreatedAt": network.created,
            "UpdatedAt": network.created,
            "Spec": spec | {"IPAMOptions": ipam, "Scope": network.scope},
            "DriverState": driver | {"Options": options},
            "IPAMOptions": ipam | {"Configs": subnets},
        },
        "Addresses": [endpoint.address] if endpoint.address else [],
    }


def render_secret_or_config(record: SharedFile, version: int) -> dict[str, Any]:
    """Build the JSON of a secret or config. A secret's data is never included."""
    spec: dict[str, Any] = {"Name": record.name, "Labels": record.labels}
    if isinstance(record, ConfigRecord):
        spec["Data"] = record.data
    if record.templating is not None:
        spec["Templating"] = record.templating
    return {
        "ID": record.id,
        "Version": {"Index": version},
        "CreatedAt": record.created,
        "UpdatedAt": record.updated,
        "Spec": spec,
    }
