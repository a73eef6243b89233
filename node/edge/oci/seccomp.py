"""Builds the seccomp(2) filter that denies system calls to the programs of a container.

Docker's default profile allows some 400 calls by name. Shoal instead denies the remaining calls, because that
shorter filter compiles in a tenth of the time. A user's own profile (`--security-opt seccomp=FILE`) is used
as it is.

Sources: moby profiles/seccomp/default.json, seccomp_linux.go (setupSeccomp); runtime-spec, config-linux.md.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ...errors import InvalidParameter

PROFILE_BYTES_MAX = 1 << 20

REFUSED: Mapping[str, Sequence[str]] = {
    "": (
        "add_key", "io_uring_enter", "io_uring_register", "io_uring_setup", "kexec_file_load", "kexec_load",
        "keyctl", "migrate_pages", "move_pages", "pivot_root", "request_key", "swapoff", "swapon", "sysfs",
        "uselib", "userfaultfd", "ustat",
    ),
    "BPF": ("bpf",),
    "DAC_READ_SEARCH": ("open_by_handle_at",),
    "PERFMON": ("perf_event_open",),
    "SYSLOG": ("syslog",),
    "SYS_ADMIN": (
        "fanotify_init", "fsconfig", "fsmount", "fsopen", "fspick", "lookup_dcookie", "mount",
        "mount_setattr", "move_mount", "open_tree", "quotactl", "quotactl_fd", "setdomainname", "sethostname",
        "setns", "umount", "umount2", "unshare",
    ),
    "SYS_BOOT": ("reboot",),
    "SYS_CHROOT": ("chroot",),
    "SYS_MODULE": ("delete_module", "finit_module", "init_module"),
    "SYS_NICE": ("get_mempolicy", "mbind", "set_mempolicy", "set_mempolicy_home_node"),
    "SYS_PACCT": ("acct",),
    "SYS_PTRACE": ("kcmp", "pidfd_getfd", "process_madvise"),
    "SYS_RAWIO": ("ioperm", "iopl"),
    "SYS_TIME": ("clock_settime", "clock_settime64", "settimeofday", "stime"),
    "SYS_TTY_CONFIG": ("vhangup",),
}  # fmt: skip
"""Denied system calls, by the capability that allows them; those under "" are always denied."""
WITH_SYS_ADMIN = ("bpf", "perf_event_open", "syslog")
"""Calls that SYS_ADMIN allows, although they are listed under another capability."""

ARCHITECTURES = {
    "x86_64": ("SCMP_ARCH_X86_64", "SCMP_ARCH_X86"),
    "aarch64": ("SCMP_ARCH_AARCH64", "SCMP_ARCH_ARM"),
}
"""The seccomp architectures of each processor; 32-bit programs run, too."""
GO_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}

_NEW_USER_NAMESPACE = 0x1000_0000
_VSOCK = 40
_NO_SUCH_CALL = 38


def default_filter(capabilities: Collection[str], architecture: str) -> dict[str, Any]:
    """Build the default seccomp filter for a container that has the given capabilities.

    ``architecture`` is a machine name from uname(2), such as "x86_64".
    """
    names = [name for needed, calls in REFUSED.items() if needed not in capabilities for name in calls]
    rules: list[dict[str, Any]] = [_deny_rule("socket", {"index": 0, "value": _VSOCK, "op": "SCMP_CMP_EQ"})]
    if "SYS_ADMIN" in capabilities:
        names = [name for name in names if name not in WITH_SYS_ADMIN]
    else:
        flag = {"value": _NEW_USER_NAMESPACE, "valueTwo": _NEW_USER_NAMESPACE}
        rules.append(_deny_rule("clone", {"index": 0, **flag, "op": "SCMP_CMP_MASKED_EQ"}))
        # clone3's flags are in memory, which seccomp cannot read. On ENOSYS, programs fall back to clone.
        rules.append({"names": ["clone3"], "action": "SCMP_ACT_ERRNO", "errnoRet": _NO_SUCH_CALL})
    return {
        "defaultAction": "SCMP_ACT_ALLOW",
        "architectures": list(ARCHITECTURES.get(architecture, ())),
        "syscalls": [{"names": names, "action": "SCMP_ACT_ERRNO"}, *rules],
    }


def _deny_rule(name: str, *arguments: dict[str, Any]) -> dict[str, Any]:
    return {"names": [name], "action": "SCMP_ACT_ERRNO", "args": list(arguments)}


def filter_from_profile(
    text: str, capabilities: Collection[str], architecture: str, kernel: tuple[int, ...]
) -> dict[str, Any]:
    """Convert a Docker seccomp profile to the seccomp section of an OCI config. Raises InvalidParameter.

    Only the rules that apply to the given capabilities, CPU architecture and kernel version are included.
    """
    try:
        profile = json.loads(text[:PROFILE_BYTES_MAX])
        section = {
            key: profile[key] for key in ("defaultAction", "defaultErrnoRet", "flags") if key in profile
        }
        section["architectures"] = _architectures(profile, architecture)
        section["syscalls"] = [
            _oci_rule(rule)
            for rule in profile.get("syscalls") or ()
            if _rule_applies(rule, capabilities, GO_ARCHITECTURES.get(architecture, architecture), kernel)
        ]
    except (ValueError, TypeError, AttributeError, KeyError) as error:
        raise InvalidParameter(f"Decoding seccomp profile failed: {error}") from None
    return section


def _architectures(profile: Mapping[str, Any], architecture: str) -> list[str]:
    if listed := profile.get("architectures"):
        return list(listed)
    native = ARCHITECTURES.get(architecture, ("",))[0]
    for entry in profile.get("archMap") or ():
        if entry["architecture"] == native:
            return [native, *(entry.get("subArchitectures") or ())]
    return []


def _rule_applies(
    rule: Mapping[str, Any], capabilities: Collection[str], architecture: str, kernel: tuple[int, ...]
) -> bool:
    def evaluate_conditions(conditions: Mapping[str, Any]) -> list[bool]:
        results = [name.removeprefix("CAP_") in capabilities for name in conditions.get("caps") or ()]
        if "arches" in conditions:
            results.append(architecture in conditions["arches"])
        if "minKernel" in conditions:
            results.append(kernel >= tuple(int(part) for part in conditions["minKernel"].split(".")))
        return results

    return all(evaluate_conditions(rule.get("includes") or {})) and not any(
        evaluate_conditions(rule.get("excludes") or {})
    )


def _oci_rule(rule: Mapping[str, Any]) -> dict[str, Any]:
    names = rule.get("names") or [rule["name"]]
    further = {key: rule[key] for key in ("args", "errnoRet") if rule.get(key)}
    return {"names": names, "action": rule["action"], **further}
