"""Translates a task into a container spec: its name, labels, networks, ports and options.

Source: moby daemon/cluster/executor/container/container.go.
"""

from base64 import b64decode
from collections.abc import Mapping
from typing import Any

from ..errors import Failed
from ..model import host_resources
from ..model.access import access_limit_of
from ..model.container import ContainerSpec
from ..model.facts import SYSTEM
from ..model.network import EndpointSpec, NetworkRecord
from ..model.service import TaskRecord
from ..model.service_spec import DnsConfig, ServicePort, TaskContainerSpec, TaskSpec
from ..model.times import NANOSECONDS
from ..state.view import View
from .templates import Values, expand_container_templates, with_service_labels
from .virtual_addresses import NODE_NETWORKS

LABEL = "com.docker.swarm."


def template_values(task: TaskRecord, view: View, host: str) -> Values:
    """Return a task's values for templates such as "{{.Task.Slot}}". ``host`` is the name of its node."""
    service = view.services.by_id.get(task.service)
    labels = service.spec.labels if service is not None else {}
    resources = view.nodes[host].resources if host in view.nodes else host_resources.HostResources()
    return {
        "Service": {"ID": task.service, "Name": task.service_name, "Labels": labels},
        "Node": {
            "ID": task.node,
            "Hostname": host,
            "Platform": {"Architecture": resources.architecture, "OS": SYSTEM},
        },
        "Task": {"ID": task.id, "Name": task.name, "Slot": str(task.slot or task.node)},
    }


def container_spec(
    task: TaskRecord, view: View, host: str, labels: Mapping[str, str] | None = None
) -> ContainerSpec:
    """Build the spec of a task's container. Raises Failed if a Go template cannot be expanded.

    ``host`` is the name of the task's node. If ``labels`` is given, templates see it as the service's labels.
    """
    values = template_values(task, view, host)
    try:
        wanted = expand_container_templates(
            task.spec.container_spec or TaskContainerSpec(),
            values if labels is None else with_service_labels(values, labels),
        )
    except ValueError as error:
        raise Failed(str(error)) from None
    dns = wanted.dns_config
    grace = wanted.stop_grace_period
    return ContainerSpec(
        task=task.id,
        image=wanted.image,
        entrypoint=wanted.command or None,
        command=wanted.args,
        environment=(*wanted.env, *host_resources.generic_resource_env_vars(task.generic_resources)),
        access_limit=access_limit_of(task.spec),
        working_directory=wanted.dir,
        user=wanted.user,
        hostname=wanted.hostname,
        tty=wanted.tty,
        open_stdin=wanted.open_stdin,
        labels={**wanted.labels, **_swarm_labels(task)},
        stop_signal=wanted.stop_signal,
        stop_timeout_s=None if grace is None else grace // NANOSECONDS,
        network_mode=_network_mode(task.spec),
        endpoints=_task_endpoint_specs(task, view.networks),
        exposed_ports=tuple(_format_port(port) for port in _host_mode_ports(task)),
        port_bindings={
            _format_port(port): (("", str(port.published_port or "")),) for port in _host_mode_ports(task)
        },
        dns=dns.nameservers if dns is not None else (),
        dns_options=dns.options if dns is not None else (),
        dns_search=dns.search if dns is not None else (),
        extra_hosts=_extra_hosts(wanted.hosts),
        config={"Healthcheck": wanted.healthcheck} if wanted.healthcheck else {},
        host_config=_host_config(task, wanted),
    )


def receives_service_traffic(task: TaskRecord) -> bool:
    """Return whether the task is reachable through its service's DNS name or an ingress port."""
    return bool(_swarm_networks(task.spec)) or _has_ingress_port(task)


def _swarm_labels(task: TaskRecord) -> dict[str, str]:
    return {
        LABEL + "node.id": task.node,
        LABEL + "service.id": task.service,
        LABEL + "service.name": task.service_name,
        LABEL + "task": "",
        LABEL + "task.id": task.id,
        LABEL + "task.name": task.name,
    }


def _network_mode(spec: TaskSpec) -> str:
    return next(
        (attachment.target for attachment in spec.networks if attachment.target in NODE_NETWORKS), "default"
    )


def _swarm_networks(spec: TaskSpec) -> list[str]:
    return [attachment.target for attachment in spec.networks if attachment.target not in NODE_NETWORKS]


def _task_endpoint_specs(task: TaskRecord, networks: Mapping[str, NetworkRecord]) -> dict[str, EndpointSpec]:
    """Return the endpoint settings for a task's container, keyed by network name, ingress first.

    The endpoints get no DNS aliases, because aliases belong to the service rather than to its containers.
    """
    targets = _swarm_networks(task.spec)
    if _has_ingress_port(task):
        targets = [network.id for network in networks.values() if network.ingress] + targets
    return {networks[target].name if target in networks else target: EndpointSpec() for target in targets}


def _task_ports(task: TaskRecord) -> tuple[ServicePort, ...]:
    return task.endpoint.ports if task.endpoint is not None else ()


def _has_ingress_port(task: TaskRecord) -> bool:
    return any(port.publish_mode != "host" for port in _task_ports(task))


def _host_mode_ports(task: TaskRecord) -> list[ServicePort]:
    """Return a task's ports with `mode=host`, which are published only on the node that runs the task."""
    return [port for port in _task_ports(task) if port.publish_mode == "host"]


def _format_port(port: ServicePort) -> str:
    return f"{port.target_port}/{port.protocol or 'tcp'}"


def _extra_hosts(lines: tuple[str, ...]) -> tuple[str, ...]:
    """Convert /etc/hosts lines ("ADDRESS NAME") to `--add-host` values ("NAME:ADDRESS").

    As in Docker, only the first name on each line is kept.
    """
    words = (line.split() for line in lines)
    return tuple(f"{fields[1]}:{fields[0]}" for fields in words if len(fields) > 1)


def _security_options(privileges: Mapping[str, Any]) -> list[str]:
    """Convert a Privileges object to `--security-opt` values."""
    options = ["no-new-privileges=true"] if privileges.get("NoNewPrivileges") else []
    seccomp = privileges.get("Seccomp") or {}
    if seccomp.get("Mode") == "unconfined":
        options.append("seccomp=unconfined")
    elif seccomp.get("Mode") == "custom":
        options.append(f"seccomp={b64decode(seccomp.get('Profile') or '').decode(errors='replace')}")
    return options


def _host_config(task: TaskRecord, wanted: TaskContainerSpec) -> dict[str, Any]:
    """Return the HostConfig of a task's container, without the options that are unset."""
    spec, dns = task.spec, wanted.dns_config or DnsConfig()
    limits = spec.resources.limits if spec.resources is not None else None
    log = spec.log_driver
    given: dict[str, Any] = {
        "Memory": limits.memory_bytes if limits is not None else 0,
        "NanoCpus": limits.nano_cpus if limits is not None else 0,
        "PidsLimit": limits.pids if limits is not None else 0,
        "Mounts": [dict(mount) for mount in wanted.mounts],
        "ReadonlyRootfs": wanted.read_only,
        "Sysctls": wanted.sysctls,
        "CapAdd": list(wanted.capability_add),
        "CapDrop": list(wanted.capability_drop),
        "GroupAdd": list(wanted.groups),
        "Ulimits": [dict(limit) for limit in wanted.ulimits],
        "OomScoreAdj": wanted.oom_score_adj,
        "SecurityOpt": _security_options(wanted.privileges or {}),
        "Dns": list(dns.nameservers),
        "DnsSearch": list(dns.search),
        "DnsOptions": list(dns.options),
        "ExtraHosts": list(_extra_hosts(wanted.hosts)),
        "PortBindings": {
            _format_port(port): [{"HostIp": "", "HostPort": str(port.published_port or "")}]
            for port in _host_mode_ports(task)
        },
        "LogConfig": {"Type": log.get("Name", ""), "Config": log.get("Options") or {}} if log else {},
    }
    options = {key: value for key, value in given.items() if value}
    return options if wanted.init is None else {**options, "Init": wanted.init}
