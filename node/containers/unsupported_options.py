"""Refuses, or names, the options of `docker run` that no runtime of an emulated host applies.

An option is refused if a Docker engine on an ordinary machine refuses it, too. The limits that depend on the
machine are in node/edge/oci/supported.py.
"""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from ..errors import Failed, InvalidParameter
from ..model.gaps import Gap, GapKind

WINDOWS_LIMITS = {"CpuCount": "--cpu-count", "CpuPercent": "--cpu-percent"}
"""Docker on Linux discards them too, so they are no gap."""
STANDARD_PROFILES = ("unconfined", "docker-default")


class IneffectiveOption(NamedTuple):
    """An option that Docker would apply, and what its absence means for a run."""

    option: str
    kind: GapKind


def reject_unsupported_options(host: Mapping[str, Any]) -> None:
    """Raise Docker's error for a HostConfig that needs XFS quotas, a real-time scheduler, or Windows."""
    if host.get("StorageOpt"):
        raise Failed(
            "--storage-opt is supported only for overlay over xfs with 'pquota' mount option. "
            "To limit a folder, use --tmpfs FOLDER:size=SIZE"
        )
    if host.get("CpuRealtimePeriod") or host.get("CpuRealtimeRuntime"):
        raise InvalidParameter("Your kernel does not support CPU real-time scheduler")
    if host.get("IOMaximumBandwidth") or host.get("IOMaximumIOps"):
        raise InvalidParameter(
            "Invalid QoS settings: linux does not support Maximum IO Bandwidth or Maximum IO IOps"
        )


def ineffective_options(host: Mapping[str, Any]) -> Iterator[IneffectiveOption]:
    """Yield the options of a HostConfig that Docker would apply, and that have no effect here."""
    if host.get("CgroupParent"):
        yield IneffectiveOption("--cgroup-parent", "dropped")
    if host.get("CgroupnsMode") == "host":
        yield IneffectiveOption("--cgroupns host", "lacking")
    if host.get("DeviceCgroupRules"):
        yield IneffectiveOption("--device-cgroup-rule", "lacking")
    for device in host.get("Devices") or ():
        if not {"r", "w"} <= set(permissions := device.get("CgroupPermissions") or "rwm"):
            yield IneffectiveOption(f"the permissions :{permissions} of --device", "dropped")
    for text in host.get("SecurityOpt") or ():
        key, _, profile = text.replace(":", "=", 1).partition("=")
        if key == "apparmor" and profile not in STANDARD_PROFILES:
            yield IneffectiveOption(f"--security-opt {text}", "dropped")
    if any(mount.get("BindOptions", {}).get("ReadOnlyNonRecursive") for mount in host.get("Mounts") or ()):
        yield IneffectiveOption("bind-recursive=writable", "lacking")


def warnings_of_options(host: Mapping[str, Any]) -> list[str]:
    """Return a warning that names the options without effect, if there are any."""
    options = [found.option for found in ineffective_options(host)]
    options += [option for field, option in WINDOWS_LIMITS.items() if host.get(field)]
    return [f"Without effect on an emulated host: {', '.join(options)}"] if options else []


def gaps_of_options(name: str, host: Mapping[str, Any]) -> Iterator[Gap]:
    """Yield a gap for each option of the container ``name`` that has no effect."""
    for option, kind in ineffective_options(host):
        yield Gap(kind, f"emulated hosts do not apply {option} of {name}", "leave it out")
