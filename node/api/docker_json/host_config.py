"""Builds a container's Config and HostConfig from the request and the engine's defaults.

Source: moby api/types/container/hostconfig.go, config.go; the defaults are those of a Linux host with
cgroup version 2.
"""

from typing import Any

from ...model.container import ContainerRecord
from ...model.ids import short

SHARED_MEMORY_BYTES = 64 * 1024 * 1024

CONFIG_KEPT: dict[str, Any] = {
    "AttachStdin": False,
    "AttachStdout": False,
    "AttachStderr": False,
    "Volumes": None,
    "Healthcheck": None,
    "Shell": None,
}
"""Fields of Config that are returned as they were sent, with their defaults."""

MASKED_PATHS = [
    "/proc/asound",
    "/proc/acpi",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/sys/firmware",
    "/sys/devices/virtual/powercap",
]
"""The paths that Docker masks in a container by default (moby: oci/defaults.go)."""

CONFIG_OPTIONAL = ("ExposedPorts", "Healthcheck", "MacAddress", "StopSignal", "StopTimeout", "Shell")
"""Keys of Config that are left out if they are empty."""

HOST_CONFIG_DEFAULTS: dict[str, Any] = {
    "Binds": None,
    "ContainerIDFile": "",
    "LogConfig": {"Type": "json-file", "Config": {}},
    "NetworkMode": "bridge",
    "PortBindings": {},
    "RestartPolicy": {"Name": "no", "MaximumRetryCount": 0},
    "AutoRemove": False,
    "VolumeDriver": "",
    "VolumesFrom": None,
    "ConsoleSize": [0, 0],
    "CapAdd": None,
    "CapDrop": None,
    "CgroupnsMode": "private",
    "Dns": [],
    "DnsOptions": [],
    "DnsSearch": [],
    "ExtraHosts": None,
    "GroupAdd": None,
    "IpcMode": "private",
    "Cgroup": "",
    "Links": None,
    "OomScoreAdj": 0,
    "PidMode": "",
    "Privileged": False,
    "PublishAllPorts": False,
    "ReadonlyRootfs": False,
    "SecurityOpt": None,
    "UTSMode": "",
    "UsernsMode": "",
    "ShmSize": SHARED_MEMORY_BYTES,
    "Runtime": "",
    "Isolation": "",
    "CpuShares": 0,
    "Memory": 0,
    "NanoCpus": 0,
    "CgroupParent": "",
    "BlkioWeight": 0,
    "BlkioWeightDevice": [],
    "BlkioDeviceReadBps": [],
    "BlkioDeviceWriteBps": [],
    "BlkioDeviceReadIOps": [],
    "BlkioDeviceWriteIOps": [],
    "CpuPeriod": 0,
    "CpuQuota": 0,
    "CpuRealtimePeriod": 0,
    "CpuRealtimeRuntime": 0,
    "CpusetCpus": "",
    "CpusetMems": "",
    "Devices": [],
    "DeviceCgroupRules": None,
    "DeviceRequests": None,
    "MemoryReservation": 0,
    "MemorySwap": 0,
    "MemorySwappiness": None,
    "OomKillDisable": None,
    "PidsLimit": None,
    "Ulimits": [],
    "CpuCount": 0,
    "CpuPercent": 0,
    "IOMaximumIOps": 0,
    "IOMaximumBandwidth": 0,
    "MaskedPaths": MASKED_PATHS,
    "ReadonlyPaths": ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"],
}

UNSET: tuple[Any, ...] = (None, "", 0, -1, [], {}, [0, 0], {"Type": "", "Config": {}})
"""Values that mean "not set" when clients send them (the CLI sends MemorySwappiness -1)."""


def host_config(container: ContainerRecord) -> dict[str, Any]:
    """Build the HostConfig section of `docker inspect` for a container.

    Its Links field lists only the `--link` options on the default bridge network. Links on other networks
    appear in the endpoint settings of those networks.
    """
    spec = container.spec
    return {
        **HOST_CONFIG_DEFAULTS,
        **spec.host_config,
        **({"PidsLimit": None} if spec.host_config.get("PidsLimit", 0) < 0 else {}),
        "Runtime": spec.host_config.get("Runtime") or container.runtime,
        "NetworkMode": effective_network_mode(container),
        "Links": [f"/{link.name}:/{container.name}/{link.alias}" for link in container.links] or None,
        "RestartPolicy": {"Name": spec.restart.name, "MaximumRetryCount": spec.restart.retries},
    }


def effective_network_mode(container: ContainerRecord) -> str:
    """Return a container's network mode (`--network`), translating "default" to "bridge"."""
    mode = container.spec.network_mode
    return "bridge" if mode == "default" else mode


def container_config(container: ContainerRecord, node: str) -> dict[str, Any]:
    """Build the Config section of `docker inspect` for a container.

    ``node`` is the host's name, which is the default hostname of a container with `--network host`.
    """
    spec = container.spec
    ports = exposed_ports(container)
    kept = {**CONFIG_KEPT, **spec.config}
    main_endpoint = container.networks.get(effective_network_mode(container))
    shape: dict[str, Any] = {
        "Hostname": _hostname(container, node),
        "Domainname": spec.domainname,
        "User": spec.user,
        **{key: kept[key] for key in ("AttachStdin", "AttachStdout", "AttachStderr")},
        "ExposedPorts": {port: {} for port in ports},
        "Tty": spec.tty,
        "OpenStdin": spec.open_stdin,
        "StdinOnce": spec.stdin_once,
        "Env": list(spec.environment),
        "Cmd": list(spec.command) or None,
        "Healthcheck": kept["Healthcheck"],
        "Image": spec.image,
        "Volumes": kept["Volumes"],
        "WorkingDir": spec.working_directory,
        "Entrypoint": list(spec.entrypoint or ()) or None,
        "MacAddress": main_endpoint.mac if main_endpoint else "",
        "OnBuild": None,
        "Labels": spec.labels,
        "StopSignal": spec.stop_signal,
        "StopTimeout": spec.stop_timeout_s,
        "Shell": kept["Shell"],
    }
    return {key: value for key, value in shape.items() if key not in CONFIG_OPTIONAL or _is_non_empty(value)}


def _is_non_empty(value: Any) -> bool:
    return value is not None and value not in ("", {}, [])


def exposed_ports(container: ContainerRecord) -> list[str]:
    """Return a container's exposed and published ports as a sorted list of strings such as "80/tcp"."""
    spec = container.spec
    return sorted({*spec.exposed_ports, *spec.port_bindings})


def _hostname(container: ContainerRecord, node: str) -> str:
    mode = container.spec.network_mode
    return container.spec.hostname or (node if mode == "host" else short(container.id))
