"""Finds the values of a Compose service that hosts would reject or not apply, with the hosts' own checks."""

import ipaddress
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from shoal.docker.compose.deploy import Service
from shoal.docker.compose.program.keys import REMOVE
from shoal.node.containers.defaults import validate_container_options
from shoal.node.containers.mounts import check_subpath, tmpfs_options
from shoal.node.containers.resources import check_resources
from shoal.node.containers.unsupported_options import ineffective_options
from shoal.node.dns.files import parse_extra_host
from shoal.node.drivers.options import DEVICE_NAME_MAX
from shoal.node.edge.oci.machine import ULIMITS
from shoal.node.edge.oci.settings import validated_sysctls
from shoal.node.errors import InvalidParameter, NodeError
from shoal.node.model.container import ContainerSpec
from shoal.node.networks.interfaces import check_link_local_addresses

_RESTART = re.compile(r"no|always|unless-stopped|on-failure(:\d+)?|none|any|")
_OF_OWN_NETWORK = ("hostname", "dns", "extra_hosts", "ports", "expose")
"""The keys that a container cannot have in the network namespace of another."""
_LIMITS = {
    "mem_limit": "Memory",
    "memswap_limit": "MemorySwap",
    "mem_reservation": "MemoryReservation",
    "mem_swappiness": "MemorySwappiness",
    "cpu_period": "CpuPeriod",
    "cpu_quota": "CpuQuota",
    "cpu_shares": "CpuShares",
}
"""The field of HostConfig for each key. Compose prints sizes in bytes."""
_HOSTNAME_BYTES_MAX = 64


def describe_wrong_values(service: Service) -> Iterator[str]:
    """Yield what is wrong with the keys of a service or of a `pre_start` hook, each to follow its name."""
    for key, check in _CHECKS.items():
        if service.get(key):
            try:
                check(service[key])
            except NodeError as error:
                yield f"cannot start with its {key}: {str(error).rpartition('create failed: ')[2]}"
    try:
        check_resources(_limits_of(service))
    except NodeError as error:
        yield f"cannot start with its limits on memory and CPU: {error}"
    if service.get("network_mode", "").startswith(("service:", "container:")):
        for key in filter(service.get, _OF_OWN_NETWORK):
            yield f"has {key}, but its network_mode joins another container: move {key} there"
    if service.get("uts") == "host" and service.get("hostname"):
        yield "has both hostname and uts: host: remove one"


def _limits_of(service: Service) -> dict[str, int]:
    """Return the limits as Compose passes them on, where those under `deploy` win."""
    resources = service.get("deploy", {}).get("resources", {})
    limits, reservations = resources.get("limits", {}), resources.get("reservations", {})
    given = {field: service.get(key) for key, field in _LIMITS.items()}
    given["Memory"] = limits.get("memory") or given["Memory"]
    given["MemoryReservation"] = reservations.get("memory") or given["MemoryReservation"]
    given["NanoCpus"] = round(float(limits.get("cpus") or service.get("cpus") or 0) * 1e9)
    return {field: int(str(value)) for field, value in given.items() if re.fullmatch(r"-?\d+", str(value))}


def _check_spec(**fields: Any) -> None:
    validate_container_options(spec := ContainerSpec(image="", **fields))
    for found in ineffective_options(spec.host_config):
        raise InvalidParameter(f"emulated hosts do not apply {found.option}: {REMOVE}")


def _host_field(field: str) -> Callable[[Any], None]:
    """Return the check of a key whose value Compose passes on as a field of HostConfig."""
    return lambda value: _check_spec(host_config={field: value})


def _check_security_options(options: list[str]) -> None:
    passed_on = [option for option in options if not option.startswith("systempaths")]
    _check_spec(host_config={"SecurityOpt": passed_on})


def _check_devices(devices: list[str | Mapping[str, str]]) -> None:
    for device in devices:  # Compose 2.26 prints the short form
        given = "".join(device.split(":")[2:]) if isinstance(device, str) else device.get("permissions")
        _check_spec(host_config={"Devices": [{"CgroupPermissions": given}]})


def _check_ulimits(limits: Mapping[str, object]) -> None:
    for name in sorted(limits.keys() - set(ULIMITS)):
        raise InvalidParameter(f"invalid ulimit type: {name}")
    for name, limit in limits.items():
        if isinstance(limit, Mapping) and 0 < limit.get("hard", 0) < limit.get("soft", 0):
            raise InvalidParameter(f"the soft limit of {name} is above its hard limit")


def _check_extra_hosts(hosts: list[str] | Mapping[str, object]) -> None:
    if not isinstance(hosts, list):
        return
    for entry in hosts:  # Compose prints NAME=ADDRESS, or NAME:ADDRESS
        parse_extra_host(re.sub(r"[\[\]]", "", entry.replace("=", ":", 1)), host_gateway="any")


def _check_name_servers(servers: list[str]) -> None:
    for server in servers:
        try:
            ipaddress.ip_address(server)
        except ValueError:
            raise InvalidParameter(f"{server} is no IP address") from None


def _check_healthcheck(check: Mapping[str, object]) -> None:
    for key in ("interval", "timeout", "start_period", "start_interval"):
        if re.fullmatch(r"[\d.]+(ns|µs)", str(check.get(key))):  # Compose prints the largest unit that fits
            raise InvalidParameter(f"{key} cannot be less than 1ms")


def _check_hostname(name: str) -> None:
    if len(name.encode()) > _HOSTNAME_BYTES_MAX:
        raise InvalidParameter(f"Linux takes at most {_HOSTNAME_BYTES_MAX} bytes")


def _check_mac_address(address: str) -> None:
    if not re.fullmatch(r"[0-9a-fA-F]{12}", re.sub(r"[:.-]", "", address)):
        raise InvalidParameter(f"invalid MAC address {address}")


def _check_endpoints(networks: Mapping[str, Mapping[str, Any] | None]) -> None:
    for endpoint in filter(None, networks.values()):
        if len(name := endpoint.get("interface_name", "")) > DEVICE_NAME_MAX:
            raise InvalidParameter(f"the interface_name {name} has more than {DEVICE_NAME_MAX} characters")
        if endpoint.get("mac_address"):
            _check_mac_address(endpoint["mac_address"])
        try:
            check_link_local_addresses(endpoint.get("link_local_ips", ()))
        except ValueError as error:
            raise InvalidParameter(str(error)) from None


def _check_mounts(mounts: list[Mapping[str, Any]]) -> None:
    for mount in mounts:
        check_subpath(mount.get("volume", {}).get("subpath", ""), is_anonymous=not mount.get("source"))


def _check_tmpfs(mounts: list[str]) -> None:
    for mount in mounts:
        tmpfs_options(mount.partition(":")[2])


def _check_restart(policy: str) -> None:
    if not _RESTART.fullmatch(policy):
        raise InvalidParameter(f"{policy} is none of no, always, on-failure and unless-stopped")


def _check_platform(platform: str) -> None:
    if platform.lower().startswith("windows"):
        raise InvalidParameter("emulated hosts run only Linux")


_CHECKS: Mapping[str, Callable[[Any], object]] = {
    "cap_add": _host_field("CapAdd"),
    "cap_drop": _host_field("CapDrop"),
    "cgroup": _host_field("CgroupnsMode"),
    "devices": _check_devices,
    "dns": _check_name_servers,
    "extra_hosts": _check_extra_hosts,
    "healthcheck": _check_healthcheck,
    "hostname": _check_hostname,
    "ipc": lambda mode: _check_spec(host_config={"IpcMode": mode.replace("service:", "container:")}),
    "isolation": _host_field("Isolation"),
    "mac_address": _check_mac_address,
    "networks": _check_endpoints,
    "pid": lambda mode: _check_spec(host_config={"PidMode": mode.replace("service:", "container:")}),
    "platform": _check_platform,
    "restart": _check_restart,
    "security_opt": _check_security_options,
    "stop_signal": lambda signal: _check_spec(stop_signal=signal),
    "sysctls": lambda settings: validated_sysctls({"Sysctls": settings}),
    "tmpfs": _check_tmpfs,
    "ulimits": _check_ulimits,
    "uts": lambda mode: _check_spec(uts_mode=mode),
    "volumes": _check_mounts,
    "working_dir": lambda folder: _check_spec(working_directory=folder),
}
"""For each key, a function that raises NodeError for a wrong value."""
