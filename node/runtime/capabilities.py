"""Computes a container's Linux capabilities from `--cap-add`, `--cap-drop` and `--privileged`.

Sources: capabilities(7); moby oci/caps/utils.go, defaults.go.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from ..errors import InvalidParameter

EVERY = "ALL"
"""`--cap-add ALL` and `--cap-drop ALL`."""

DEFAULT = (
    "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE",
    "NET_RAW", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT",
)  # fmt: skip
"""The capabilities that a container has by default."""
NON_DEFAULT = (
    "AUDIT_CONTROL", "AUDIT_READ", "BLOCK_SUSPEND", "BPF", "CHECKPOINT_RESTORE", "DAC_READ_SEARCH",
    "IPC_LOCK", "IPC_OWNER", "LEASE", "LINUX_IMMUTABLE", "MAC_ADMIN", "MAC_OVERRIDE", "NET_ADMIN",
    "NET_BROADCAST", "PERFMON", "SYSLOG", "SYS_ADMIN", "SYS_BOOT", "SYS_MODULE", "SYS_NICE", "SYS_PACCT",
    "SYS_PTRACE", "SYS_RAWIO", "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "WAKE_ALARM",
)  # fmt: skip
ALL = (*DEFAULT, *NON_DEFAULT)


def effective_capabilities(host_config: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the capabilities that a HostConfig selects, without "CAP_". Raises InvalidParameter."""
    added, dropped = (
        _parse_capability_names(host_config, "CapAdd"),
        _parse_capability_names(host_config, "CapDrop"),
    )
    if host_config.get("Privileged"):
        return ALL
    if EVERY in added:
        return tuple(name for name in ALL if name not in dropped)
    kept = () if EVERY in dropped else tuple(name for name in DEFAULT if name not in dropped)
    return tuple(dict.fromkeys((*kept, *added)))


def _parse_capability_names(host_config: Mapping[str, Any], field: str) -> Sequence[str]:
    found = [name.upper().removeprefix("CAP_") for name in host_config.get(field) or ()]
    for name in found:
        if name not in (*ALL, EVERY):
            raise InvalidParameter(f'invalid {field}: unknown capability: "CAP_{name}"')
    return found
