"""Applies `docker run --sysctl` to emulated containers, and warns of options that have no effect on them."""

from collections.abc import Iterator, Sequence

from ..errors import Failed
from ..model.container import ContainerSpec
from ..model.gaps import Gap
from ..runtime.capabilities import DEFAULT, EVERY
from ..runtime.limits import limits_in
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
RESTRICTIONS = ("--read-only", "--cap-drop", "--ulimit", "--security-opt")
"""Those of the options that take something away from a program. The others give it something."""


def ignored_option_warnings(spec: ContainerSpec) -> Sequence[str]:
    """Return a warning that names the `docker run` options which this emulated container ignores.

    The result is a list with that single warning, or an empty list if no option is ignored.
    """
    ignored = [*_ignored_options(spec), *limits_in(spec.host_config).values()]
    return [f"Without effect in an emulated container: {', '.join(ignored)}"] if ignored else []


def gaps_of_options(name: str, spec: ContainerSpec) -> Iterator[Gap]:
    """Yield a gap for each option that the emulated container ``name`` ignores."""
    limits = limits_in(spec.host_config).values()
    for option in (*_ignored_options(spec), *limits):
        what = f"{option} has no effect on the emulated container {name}"
        is_restriction = option in RESTRICTIONS or option in limits
        yield Gap("dropped" if is_restriction else "lacking", what, "leave it out, or run real programs")


def _ignored_options(spec: ContainerSpec) -> list[str]:
    host = spec.host_config
    given = {
        **host,
        "Sysctls": _sysctls(spec).keys() - _effective_sysctls(spec).keys(),
        "CapAdd": _ignored_capabilities(host.get("CapAdd") or ()) - {EVERY, *DEFAULT},
        "CapDrop": _ignored_capabilities(host.get("CapDrop") or ()),
        "IpcMode": host.get("IpcMode") not in (None, "", "private", "shareable"),
    }
    return [option for key, option in WITHOUT_EFFECT.items() if given.get(key)]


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
