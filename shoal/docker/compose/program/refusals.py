"""Finds the settings of a Compose project that emulated hosts would reject, using the hosts' validation."""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from shoal.docker.compose import deploy
from shoal.docker.compose.names import Model, run_name
from shoal.docker.compose.program.builds import NEED_BUILDKIT
from shoal.docker.compose.volumes import named_volumes
from shoal.node.containers import log_drivers
from shoal.node.containers.host_paths import is_emulated_host_path
from shoal.node.containers.runtimes import ENGINE_RUNTIMES
from shoal.node.containers.volume_records import new_volume
from shoal.node.edge.oci.bind_sources import BindMountChecker
from shoal.node.edge.oci.settings import DEVICES
from shoal.node.errors import NodeError
from shoal.node.model.mount import MountPoint, VolumeSpec
from shoal.system.machine.cache import cache_folder

RUNTIMES = (*ENGINE_RUNTIMES, "crun", "simulated")


def describe_unsupported_keys(model: Model) -> Iterator[str]:
    """Yield a message for each Compose setting, or missing file, that would keep a service from starting."""
    for name, service in model["services"].items():
        if deploy.replica_count(service):
            reasons = (
                *_describe_build_problems(service.get("build", {})),
                *_describe_host_problems(service),
                *_describe_mount_problems(model, service),
            )
            yield from (f"{name} {reason}" for reason in reasons)


def _describe_build_problems(build: Mapping[str, Any]) -> Iterator[str]:
    dockerfile = Path(build.get("context", ""), build.get("dockerfile", "Dockerfile"))
    exists = any(map(os.path.exists, (dockerfile, dockerfile.parent / "dockerfile")))
    if dockerfile.is_absolute() and not exists and "dockerfile_inline" not in build:
        yield f"is built from {dockerfile}, which does not exist"
    for key in filter(build.get, NEED_BUILDKIT):
        yield f"has build.{key}, which needs BuildKit: add `image`, and run docker compose build"


def _describe_host_problems(service: deploy.Service) -> Iterator[str]:
    advice = "remove it in a further file of `compose`"
    if service.get("runtime") not in (None, *RUNTIMES):
        yield f"has the runtime {service['runtime']}, which emulated hosts lack: {advice}"
    reserved = service.get("deploy", {}).get("resources", {}).get("reservations", {})
    if service.get("gpus") or reserved.get("devices"):
        yield f"asks for a GPU or another device, which emulated hosts lack: {advice}"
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
            if entry.get("external"):
                yield f"has {key} under {kind}, which is external: Compose needs a file or a variable for it"
            elif "file" in entry:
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
