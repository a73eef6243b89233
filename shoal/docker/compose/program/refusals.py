"""Finds the settings of a Compose project that emulated hosts would reject, using the hosts' validation."""

import os
from collections.abc import Iterator
from pathlib import Path

from shoal.docker.compose import deploy
from shoal.docker.compose.hooks import copied_files
from shoal.docker.compose.names import Model, run_name
from shoal.docker.compose.program.keys import REMOVE, describe_refused_keys
from shoal.docker.compose.program.values import describe_wrong_values
from shoal.docker.compose.ties import has_needless_host_ipc
from shoal.docker.compose.volumes import named_volumes
from shoal.node.containers import log_drivers
from shoal.node.containers.host_paths import is_emulated_host_path
from shoal.node.containers.runtimes import ENGINE_RUNTIMES
from shoal.node.containers.volume_records import new_volume
from shoal.node.edge.oci.bind_sources import BindMountChecker
from shoal.node.edge.oci.settings import DEVICES
from shoal.node.errors import NodeError
from shoal.node.model.mount import MountPoint, VolumeSpec
from shoal.node.model.network import DEFAULT_IPAM
from shoal.system.machine.cache import cache_folder

RUNTIMES = (*ENGINE_RUNTIMES, "crun", "simulated")
MOUNT_TYPES = ("bind", "volume", "tmpfs")
SHARED_IPC = ("host", "service:", "container:")


def describe_unsupported_keys(model: Model) -> Iterator[str]:
    """Yield a message for each refused key, and for each value or missing file that prevents a start."""
    started = {name: service for name, service in model["services"].items() if deploy.replica_count(service)}
    used = {
        kind: {
            entry["source"]: model[kind][entry["source"]]
            for one in started.values()
            for entry in one.get(kind, ())
        }
        for kind in ("secrets", "configs")
    }
    yield from describe_refused_keys({**model, **used, "services": started})
    for key, network in model.get("networks", {}).items():
        if (driver := network.get("ipam", {}).get("driver") or DEFAULT_IPAM) != DEFAULT_IPAM:
            yield f"the network {key} has the ipam.driver {driver}, which emulated hosts lack: {REMOVE}"
    for name, service in started.items():
        reasons = (
            *_describe_build_problems(service),
            *_describe_host_problems(service),
            *describe_wrong_values(service),
            *_describe_mount_problems(model, service),
            *_describe_copied_file_problems(model, service),
        )
        yield from (f"{name} {reason}" for reason in reasons)
        if service.get("ipc", "").startswith(SHARED_IPC) and not has_needless_host_ipc(model, name):
            yield f"{name} has ipc: {service['ipc']}, but real programs cannot share memory here: {REMOVE}"
        for hook in service.get("pre_start", ()):
            for reason in (*_describe_host_problems(hook), *describe_wrong_values(hook)):
                yield f"a pre_start hook of {name} {reason}"


def _describe_build_problems(service: deploy.Service) -> Iterator[str]:
    if (build := service.get("build")) is None:
        return
    dockerfile = Path(build.get("context", ""), build.get("dockerfile", "Dockerfile"))
    exists = any(map(os.path.exists, (dockerfile, dockerfile.parent / "dockerfile")))
    if dockerfile.is_absolute() and not exists:
        yield f"is built from {dockerfile}, which does not exist"
    if build.get("isolation", "default") != "default":
        yield f"has build.isolation {build['isolation']}, which needs Windows: {REMOVE}"
    if len(build.get("platforms", ())) > 1:
        yield "has several build.platforms, which needs BuildKit: keep only this machine's"


def _describe_copied_file_problems(model: Model, service: deploy.Service) -> Iterator[str]:
    if service.get("read_only") and (path := next(copied_files(model, service), None)):
        yield f"has read_only, so Compose cannot copy {path} into it: use `file` under secrets and configs"


def _describe_host_problems(service: deploy.Service) -> Iterator[str]:
    advice = "remove it in a further file of `compose`"
    if service.get("runtime") not in (None, *RUNTIMES):
        yield f"has the runtime {service['runtime']}, which emulated hosts lack: {advice}"
    for device in service.get("devices", ()):
        path = device.partition(":")[0] if isinstance(device, str) else device["source"]
        if path not in DEVICES:
            yield f"has the device {path}, but emulated hosts have only {' and '.join(DEVICES)}: {advice}"
    logging = service.get("logging", {})
    if (driver := logging.get("driver", log_drivers.DEFAULT)) in log_drivers.DRIVERS:
        try:
            log_drivers.check_log_config(
                {"LogConfig": {"Type": driver, "Config": logging.get("options", {})}}
            )
        except NodeError as error:
            yield f"has a wrong option under logging: {error}"


def _describe_mount_problems(model: Model, service: deploy.Service) -> Iterator[str]:
    binds = []
    for mount in service.get("volumes", ()):
        if mount["type"] not in MOUNT_TYPES:
            yield f"has `type: {mount['type']}` under volumes, but hosts have only {', '.join(MOUNT_TYPES)}"
        if mount.get("bind", {}).get("recursive") == "writable":
            yield f"has `bind.recursive: writable` under volumes, which emulated hosts lack: {REMOVE}"
        if mount.get("target", "/")[1:3] == ":/":
            yield f"has the mount {mount['target']}, which means a Windows drive: use a longer volume name"
        elif not mount.get("target", "/").startswith("/"):
            yield f"has a mount at {mount['target']}: write an absolute path"
        if mount["type"] == "bind" and os.path.isabs(mount.get("source", "")):
            binds.append(
                _make_bind_mount_point(
                    mount["source"], read_only=mount.get("read_only", False), may_be_missing=True
                )
            )
    for kind in ("secrets", "configs"):
        for key in (used["source"] for used in service.get(kind, ())):
            entry = model[kind][key]
            if "file" in entry:
                binds.append(_make_bind_mount_point(entry["file"], read_only=True, may_be_missing=False))
    try:
        of_machine = [
            bind for bind in binds if not is_emulated_host_path(bind.source) and bind.source != "/dev"
        ]
        BindMountChecker(cache_folder() / "layers", Path.home()).check_source_paths_blocking(of_machine)
        for key in named_volumes(service):
            volume = model.get("volumes", {}).get(key, {})
            spec = VolumeSpec(driver=volume.get("driver", ""), options=volume.get("driver_opts", {}))
            new_volume(spec, run_name(key), "", Path())
    except NodeError as error:
        yield f"cannot start: {error}"


def _make_bind_mount_point(source: str, *, read_only: bool, may_be_missing: bool) -> MountPoint:
    path = os.path.normpath(source.replace("$$", "$"))
    return MountPoint(
        type="bind", source=path, destination="/", read_only=read_only, create_source=may_be_missing
    )
