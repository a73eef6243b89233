"""Leads the mounts of a container of the tests to the private copies of the user's paths."""

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from shoal.docker import api
from shoal.docker.compose.binds import declares_no_data, is_path_of_machine, written_paths
from shoal.docker.compose.names import SERVICE_LABEL, run_name
from shoal.node.model.mount import DATA_LABEL
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.resources import real_name
from shoal.trial.docker_proxy.state import EngineState

Mount = Mapping[str, Any]


async def mounts_of_copies(state: EngineState, body: Mapping[str, Any], own_socket: str) -> list[Mount]:
    """Return the mounts, in the form of Compose, that replace or cover those of a request.

    A container of a Compose service first gets copies of all that it can write. Raises NodeError.
    """
    settings, options, labels = state.settings, body["HostConfig"], body.get("Labels") or {}
    service, copies = labels.get(SERVICE_LABEL, ""), settings.private_copies()
    planned = _planned_mounts(state, service)
    if copies is None or settings.view_copies is not None:  # a view has copies of its own
        return planned
    requested = [*map(_parse_bind, options.get("Binds") or ()), *(options.get("Mounts") or ())]
    targets = {as_engine_mount(mount)["Target"] for mount in planned}
    own = [
        await _as_compose_mount(state, mount, own_socket)
        for mount in requested
        if mount.get("Target", "") not in targets
    ]
    if service and not _wants_real_folders(state, service, labels):
        try:
            for note in await copies.add(service, written_paths(own)):
                state.note(note)
        except Unsupported as error:
            raise state.refusal(f"create {service}", str(error)) from None
    taken = [{"type": "tmpfs", "target": mount["target"]} for mount in planned]
    copied = [mount for mount in copies.redirect([*own, *taken]) if mount not in (*own, *taken)]
    for mount in copied:
        _create_missing_source(mount)
    return [*planned, *copied]


def _create_missing_source(mount: Mount) -> None:
    if mount["type"] == "bind" and mount.get("bind", {}).get("create_host_path"):
        with suppress(OSError):  # it exists, or the host will report it
            Path(as_engine_mount(mount)["Source"]).mkdir(parents=True)


def _planned_mounts(state: EngineState, service: str) -> list[Mount]:
    """Return what a running service mounts in place of the user's files."""
    mounts = state.settings.deployed.model["services"].get(service, {}).get("volumes", ())
    own_mounts = state.settings.project.model["services"].get(service, {}).get("volumes", ())
    return [mount for mount in mounts if mount not in own_mounts]


def _wants_real_folders(state: EngineState, service: str, labels: Mapping[str, str]) -> bool:
    if service in state.settings.project.model["services"]:
        return declares_no_data(state.settings.project, service)
    return labels.get(DATA_LABEL) == ""


def _parse_bind(bind: str) -> Mount:
    """Convert an entry of `Binds` to one of `Mounts`."""
    source, colon, rest = bind.partition(":")
    if not colon:
        return {"Type": "volume", "Target": source}
    target, _, modes = rest.partition(":")
    return {
        "Type": "bind" if source.startswith("/") else "volume",
        "Source": source,
        "Target": target,
        "ReadOnly": "ro" in modes.split(","),
        "BindOptions": {"CreateMountpoint": True},
    }


async def _as_compose_mount(state: EngineState, mount: Mount, own_socket: str) -> Mount:
    """Return the mount of a path of the user as a bind. Of any other mount, only the target matters."""
    source, target = mount.get("Source") or "", mount.get("Target", "").replace("$", "$$")
    is_bind = mount.get("Type") != "volume"
    if source and not is_bind:
        source = await _folder_of_volume(state, mount)
    if source == own_socket or not is_path_of_machine(source):
        return {"type": "tmpfs", "target": target}
    if is_bind:
        state.note_mounted(source)
    return {
        "type": "bind",
        "source": source.replace("$", "$$"),
        "target": target,
        "read_only": bool(mount.get("ReadOnly")),
        "bind": {"create_host_path": bool((mount.get("BindOptions") or {}).get("CreateMountpoint"))},
    }


async def _folder_of_volume(state: EngineState, mount: Mount) -> str:
    """Return the path that a volume with the option `bind` shows; "" for any other volume."""
    wanted = mount.get("VolumeOptions") or {}
    name = real_name(state, "volumes", mount["Source"])
    shown = await state.hosts.get_from_all(api.volumes.inspect(name).whole())
    options = next(iter(shown.values()), wanted.get("DriverConfig") or {}).get("Options") or {}
    if "bind" not in options.get("o", "").split(","):
        return ""
    return os.path.join(options.get("device", ""), wanted.get("Subpath") or "")


def as_engine_mount(mount: Mount) -> dict[str, Any]:
    """Convert the mount of a private copy from the form of Compose to that of the Engine API."""
    common = {"Target": mount["target"].replace("$$", "$"), "ReadOnly": mount.get("read_only", False)}
    if mount["type"] == "bind":
        return {"Type": "bind", "Source": mount["source"].replace("$$", "$"), **common}
    options = mount.get("volume", {})
    return {
        "Type": "volume",
        "Source": run_name(mount["source"]),
        **common,
        "VolumeOptions": {
            "NoCopy": options.get("nocopy", False),
            "Subpath": options.get("subpath", "").replace("$$", "$"),
        },
    }
