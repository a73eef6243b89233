"""Applies `docker run --sysctl` to emulated containers, and warns of options that have no effect on them."""

from __future__ import annotations

from collections.abc import Sequence

from ..errors import Failed
from ..model.container import ContainerSpec
from ..runtime.capabilities import DEFAULT, EVERY
from ..stack.stack import IpStack
from . import sysctl
from .kernel_files import FORWARDING, path_of_sysctl

NOT_STARTED = (
    "failed to create task for container: failed to create shim task: OCI runtime create failed: "
    "runc create failed: unable to start container process: error during container init: "
)
WITHOUT_EFFECT = {
    "ReadonlyRootfs": "--read-only",
    "DeviceRequests": "--gpus",
    "Devices": "--device",
    "CapAdd": "--cap-add",
    "CapDrop": "--cap-drop",
    "PidMode": "--pid",
    "Sysctls": "--sysctl",
    "Ulimits": "--ulimit",
    "Init": "--init",
    "IpcMode": "--ipc",
    "SecurityOpt": "--security-opt",
}
"""HostConfig fields that have no effect on stub programs, with the CLI options that set them."""


def ignored_option_warnings(spec: ContainerSpec) -> Sequence[str]:
    """Return a warning that names the `docker run` options which this emulated container ignores.

    The result is a list with that single warning, or an empty list if no option is ignored.
    """
    host = spec.host_config
    given = {
        **host,
        "Sysctls": _sysctls(spec).keys() - _effective_sysctls(spec).keys(),
        "CapAdd": _ignored_capabilities(host.get("CapAdd") or ()) - {EVERY, *DEFAULT},
        "CapDrop": _ignored_capabilities(host.get("CapDrop") or ()),
        "IpcMode": host.get("IpcMode") not in (None, "", "private", "shareable"),
    }
    idle = [option for key, option in WITHOUT_EFFECT.items() if given.get(key)]
    return [f"Without effect in an emulated container: {', '.join(idle)}"] if idle else []


def apply_sysctls(spec: ContainerSpec, stack: IpStack) -> None:
    """Apply a container's `--sysctl` options to its network stack. Raises Failed for an invalid value."""
    for name, value in _effective_sysctls(spec).items():
        try:
            sysctl.set_value(stack, name, value)
        except OSError as error:
            raise Failed(f"{NOT_STARTED}write to {path_of_sysctl(name)}: {error.strerror}") from None


def _ignored_capabilities(names: Sequence[str]) -> set[str]:
    """Return those of the capabilities that no stub checks."""
    return {name.upper().removeprefix("CAP_") for name in names} - {"NET_ADMIN"}


def _sysctls(spec: ContainerSpec) -> dict[str, str]:
    return {name.replace("/", "."): value for name, value in (spec.host_config.get("Sysctls") or {}).items()}


def _effective_sysctls(spec: ContainerSpec) -> dict[str, str]:
    known = () if spec.network_mode == "host" else FORWARDING
    return {name: value for name, value in _sysctls(spec).items() if name in known}
