"""Schemas for the fields of a container's Config and HostConfig that are stored for `docker inspect`.

As in Docker, a value of the wrong type is rejected and unknown fields are dropped (moby:
api/types/container/config.go, hostconfig.go; api/types/mount/mount.go).
"""

from collections.abc import Callable, Mapping
from typing import Any

from ..errors import InvalidParameter
from .fields import JsonFieldReader

type Shape = Mapping[str, Callable[[JsonFieldReader, str], Any] | Shape | tuple[Shape]]
"""For each key: a function that reads it, the shape of an object, or the shape of a list's objects."""

TEXT, FLAG, NUMBER, NUMBERS = (
    JsonFieldReader.read_string,
    JsonFieldReader.read_bool,
    JsonFieldReader.read_int,
    JsonFieldReader.read_int_list,
)
TEXTS, WORDS, MAPPING = (
    JsonFieldReader.read_strings,
    JsonFieldReader.read_string_or_list,
    JsonFieldReader.read_string_map,
)


def _read_name_set(fields: JsonFieldReader, key: str) -> dict[str, dict[str, Any]]:
    """Read a set of user-defined names, which Go encodes as a map to empty objects."""
    return {name: {} for name in fields.read_object_map(key)}


def _read_string_lists(fields: JsonFieldReader, key: str) -> list[list[str]]:
    """Read a list of lists of strings."""
    lists = fields.read_list(key, list, "lists")
    if not all(isinstance(text, str) for texts in lists for text in texts):
        raise InvalidParameter(f"invalid JSON: {fields.name_of(key)} must be a list of lists of strings")
    return lists


def read_known_fields(fields: JsonFieldReader, shape: Shape) -> dict[str, Any]:
    """Extract from a JSON object the fields that the schema ``shape`` lists, skipping absent fields.

    The returned keys have Docker's capitalization. Raises InvalidParameter for a value of the wrong type.
    """
    return {key: _read_value(fields, key, kind) for key, kind in shape.items() if fields.is_set(key)}


def _read_value(
    fields: JsonFieldReader, key: str, kind: Callable[[JsonFieldReader, str], Any] | Shape | tuple[Shape]
) -> Any:
    if isinstance(kind, Mapping):
        return read_known_fields(fields.read_object(key), kind)
    if isinstance(kind, tuple):
        return [read_known_fields(element, kind[0]) for element in fields.read_object_list(key)]
    return kind(fields, key)


CONFIG: Shape = {
    "AttachStdin": FLAG,
    "AttachStdout": FLAG,
    "AttachStderr": FLAG,
    "Volumes": _read_name_set,
    "Healthcheck": {
        "Test": TEXTS,
        "Interval": NUMBER,
        "Timeout": NUMBER,
        "StartPeriod": NUMBER,
        "StartInterval": NUMBER,
        "Retries": NUMBER,
    },
    "Shell": WORDS,
}

_RATES: tuple[Shape] = ({"Path": TEXT, "Rate": NUMBER},)

_MOUNT: Shape = {
    "Type": TEXT,
    "Source": TEXT,
    "Target": TEXT,
    "ReadOnly": FLAG,
    "Consistency": TEXT,
    "BindOptions": {
        "Propagation": TEXT,
        "NonRecursive": FLAG,
        "CreateMountpoint": FLAG,
        "ReadOnlyNonRecursive": FLAG,
        "ReadOnlyForceRecursive": FLAG,
    },
    "VolumeOptions": {
        "NoCopy": FLAG,
        "Labels": MAPPING,
        "Subpath": TEXT,
        "DriverConfig": {"Name": TEXT, "Options": MAPPING},
    },
    "ImageOptions": {"Subpath": TEXT},
    "TmpfsOptions": {"SizeBytes": NUMBER, "Mode": NUMBER, "Options": _read_string_lists},
    "ClusterOptions": {},
}

RESOURCES: Shape = {
    **dict.fromkeys(("CpuShares", "Memory", "NanoCpus", "BlkioWeight", "CpuPeriod", "CpuQuota"), NUMBER),
    **dict.fromkeys(("CpuRealtimePeriod", "CpuRealtimeRuntime", "CpuCount", "CpuPercent"), NUMBER),
    **dict.fromkeys(("MemoryReservation", "MemorySwap", "MemorySwappiness", "PidsLimit"), NUMBER),
    **dict.fromkeys(("IOMaximumIOps", "IOMaximumBandwidth"), NUMBER),
    **dict.fromkeys(("CgroupParent", "CpusetCpus", "CpusetMems"), TEXT),
    "BlkioWeightDevice": ({"Path": TEXT, "Weight": NUMBER},),
    "BlkioDeviceReadBps": _RATES,
    "BlkioDeviceWriteBps": _RATES,
    "BlkioDeviceReadIOps": _RATES,
    "BlkioDeviceWriteIOps": _RATES,
    "Devices": ({"PathOnHost": TEXT, "PathInContainer": TEXT, "CgroupPermissions": TEXT},),
    "DeviceCgroupRules": TEXTS,
    "DeviceRequests": (
        {
            "Driver": TEXT,
            "Count": NUMBER,
            "DeviceIDs": TEXTS,
            "Capabilities": _read_string_lists,
            "Options": MAPPING,
        },
    ),
    "OomKillDisable": FLAG,
    "Ulimits": ({"Name": TEXT, "Hard": NUMBER, "Soft": NUMBER},),
}
"""The resource fields of HostConfig, which `docker update` accepts too."""


def _port_bindings(fields: JsonFieldReader, key: str) -> dict[str, Any]:
    """Parse a PortBindings field, which maps each container port to host addresses and ports."""
    ports = JsonFieldReader(fields.read_plain_dict(key), key)
    return {
        port: [read_known_fields(binding, _PORT_BINDING) for binding in ports.read_object_list(port)]
        for port in fields.read_plain_dict(key)
    }


_PORT_BINDING: Shape = {"HostIp": TEXT, "HostPort": TEXT}

HOST_CONFIG: Shape = {
    **RESOURCES,
    **dict.fromkeys(("ContainerIDFile", "NetworkMode", "VolumeDriver", "CgroupnsMode", "IpcMode"), TEXT),
    **dict.fromkeys(("Cgroup", "PidMode", "UTSMode", "UsernsMode", "Runtime", "Isolation"), TEXT),
    **dict.fromkeys(("AutoRemove", "Privileged", "PublishAllPorts", "ReadonlyRootfs", "Init"), FLAG),
    **dict.fromkeys(("OomScoreAdj", "ShmSize"), NUMBER),
    **dict.fromkeys(("Binds", "VolumesFrom", "Dns", "DnsOptions", "DnsSearch", "ExtraHosts"), TEXTS),
    **dict.fromkeys(("GroupAdd", "Links", "SecurityOpt", "MaskedPaths", "ReadonlyPaths"), TEXTS),
    **dict.fromkeys(("CapAdd", "CapDrop"), WORDS),
    **dict.fromkeys(("Annotations", "StorageOpt", "Sysctls", "Tmpfs"), MAPPING),
    "ConsoleSize": NUMBERS,
    "LogConfig": {"Type": TEXT, "Config": MAPPING},
    "PortBindings": _port_bindings,
    "RestartPolicy": {"Name": TEXT, "MaximumRetryCount": NUMBER},
    "Mounts": (_MOUNT,),
}
