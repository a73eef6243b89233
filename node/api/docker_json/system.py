"""Builds the JSON for `docker version`, `docker info` and `docker events`.

Sources: moby api/types/types.go (Version), api/types/system/info.go, api/types/events/events.go.
"""

import sys
from collections.abc import Sequence
from typing import Any

from ...containers.log_drivers import DRIVERS
from ...model import host_resources
from ...model.container import ContainerRecord
from ...model.event import EngineEvent
from ...model.facts import API_VERSION, API_VERSION_MIN, ENGINE_VERSION, StaticNodeInfo
from ...model.image import go_architecture
from ...model.mount import VOLUME_DRIVER
from ...model.times import NANOSECONDS
from .containers import STORAGE_DRIVER

LIMITS = {
    "MemoryLimit": "memory",
    "SwapLimit": "memory",
    "CpuCfsPeriod": "cpu",
    "CpuCfsQuota": "cpu",
    "CPUShares": "cpu",
    "CPUSet": "cpuset",
    "PidsLimit": "pids",
}
"""The GET /info fields that report support for a resource limit, and the limit for each."""
FIREWALL, FIREWALL_SINCE = {"FirewallBackend": {"Driver": "iptables"}}, (1, 49)
"""The backend whose rules node/drivers/firewall.py emulates, and the first API version that shows it."""
PLATFORM = "Shoal (simulated Docker host)"


def format_api_version(version: tuple[int, int]) -> str:
    """Format an API version as "1.50"."""
    return f"{version[0]}.{version[1]}"


def version_response(facts: StaticNodeInfo) -> dict[str, Any]:
    """Build the response to GET /version."""
    common = {
        "ApiVersion": format_api_version(API_VERSION),
        "Arch": go_architecture(facts.architecture),
        "BuildTime": "",
        "GitCommit": "simulated",
        "GoVersion": f"none (Python {sys.version_info.major}.{sys.version_info.minor})",
        "KernelVersion": facts.kernel,
        "MinAPIVersion": format_api_version(API_VERSION_MIN),
        "Os": "linux",
    }
    details = {**common, "Experimental": "false"}
    return {
        "Platform": {"Name": PLATFORM},
        "Components": [{"Name": "Engine", "Version": ENGINE_VERSION, "Details": details}],
        "Version": ENGINE_VERSION,
        **common,
    }


def info_response(
    facts: StaticNodeInfo, containers: Sequence[ContainerRecord], changing: dict[str, Any]
) -> dict[str, Any]:
    """Build the response to GET /info (`docker info`).

    ``changing`` holds fields that the caller has computed, such as Images, NEventsListener, SystemTime and
    Swarm. They are copied into the response.
    """
    states = [container.state.status for container in containers]
    running, paused = states.count("running") + states.count("restarting"), states.count("paused")
    return {
        "ID": facts.id,
        "Containers": len(states),
        "ContainersRunning": running,
        "ContainersPaused": paused,
        "ContainersStopped": len(states) - running - paused,
        **_CAPABILITIES,
        **changing,
        "Plugins": {
            "Volume": [VOLUME_DRIVER],
            "Network": sorted(facts.network_drivers),
            "Authorization": None,
            "Log": sorted(DRIVERS),
        },
        "KernelVersion": facts.kernel,
        "OperatingSystem": facts.operating_system,
        "OSVersion": "",
        "OSType": "linux",
        "Architecture": facts.architecture,
        "NCPU": facts.cpus,
        "MemTotal": facts.memory_bytes,
        "GenericResources": host_resources.generic_resources_to_json(facts.generic_resources) or None,
        "DockerRootDir": facts.directory,
        "Name": facts.name,
        "Labels": list(facts.labels),
        **_address_pools(facts),
        **{field: limit in facts.limits for field, limit in LIMITS.items()},
        "CgroupDriver": "cgroupfs" if "memory" in facts.limits else "none",
        "SecurityOptions": list(facts.security_options),
        "Runtimes": {name: {"path": name} for name in facts.runtimes},
        "DefaultRuntime": facts.runtimes[0],
        "Warnings": facts.warnings or None,
        "ServerVersion": ENGINE_VERSION,
    }


def _address_pools(facts: StaticNodeInfo) -> dict[str, Any]:
    """Build the DefaultAddressPools field of `docker info`. As in Docker, it is omitted if there are none."""
    pools = [{"Base": base, "Size": size} for base, size in facts.address_pools]
    return {"DefaultAddressPools": pools} if pools else {}


_CAPABILITIES: dict[str, Any] = {
    "Driver": STORAGE_DRIVER,
    "DriverStatus": [["Layers", "shared by all hosts of this user"]],
    "IPv4Forwarding": True,
    "Debug": False,
    "NFd": 0,
    "OomKillDisable": False,
    "NGoroutines": 0,
    "LoggingDriver": "json-file",
    "CgroupVersion": "2",
    "IndexServerAddress": "https://index.docker.io/v1/",
    "RegistryConfig": {"InsecureRegistryCIDRs": [], "IndexConfigs": {}, "Mirrors": []},
    "HttpProxy": "",
    "HttpsProxy": "",
    "NoProxy": "",
    "ExperimentalBuild": False,
    "LiveRestoreEnabled": False,
    "Isolation": "",
    "InitBinary": "docker-init",
    "ContainerdCommit": {"ID": ""},
    "RuncCommit": {"ID": ""},
    "InitCommit": {"ID": ""},
    "CDISpecDirs": [],
}
"""These values are the same on every node, because they do not depend on the real kernel."""


def render_event(happened: EngineEvent) -> dict[str, Any]:
    """Build the JSON of one event for GET /events.

    Container events also get Docker's legacy fields `status`, `id` and `from`.
    """
    old_names = {
        "status": happened.action,
        "id": happened.actor,
        "from": happened.attributes.get("image", ""),
    }
    return {
        **(old_names if happened.kind == "container" else {}),
        "Type": happened.kind,
        "Action": happened.action,
        "Actor": {"ID": happened.actor, "Attributes": happened.attributes},
        "scope": happened.scope,
        "time": happened.time_ns // NANOSECONDS,
        "timeNano": happened.time_ns,
    }
