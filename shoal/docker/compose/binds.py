"""Lists the paths of the user's machine that a Compose project mounts, and leads them to copies."""

import os
import posixpath
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Any

from shoal.docker.compose.names import Model
from shoal.docker.compose.placed import ComposeProjectOnHosts
from shoal.node.containers.host_paths import is_emulated_host_path
from shoal.node.model.access import is_path_in_folders
from shoal.node.model.mount import DATA_LABEL, SHARED_MEMORY
from shoal.scenario.schema.containers import normalize_folder_paths


@dataclass(frozen=True, slots=True)
class Bind:
    """A service's mount of a path of the machine: a bind mount, or a volume with the option `bind`."""

    service: str
    source: Path
    """Without symlinks, so that two names of one folder are equal."""
    target: str
    is_writable: bool


@dataclass(frozen=True, slots=True)
class PrivateCopy:
    """A volume of the run that takes the place of a path of the machine."""

    key: str
    """The volume's key in the Compose file."""
    source: Path
    root: Path
    """The folder that the volume's root corresponds to: ``source``, or its parent if that is a file."""


def is_path_of_machine(source: str) -> bool:
    """Return whether a mount's source means files of the user, and not of a kernel or an emulated host."""
    path = os.path.normpath(source)
    if not os.path.isabs(path) or is_emulated_host_path(path):
        return False
    return is_path_in_folders(path, SHARED_MEMORY) or not is_path_in_folders(path, "/proc", "/sys", "/dev")


def binds_of(project: ComposeProjectOnHosts) -> list[Bind]:
    """Return the binds of all services that start, including those that `volumes_from` passes on."""
    binds: list[Bind] = []
    for name, service in project.services_in_dependency_order.items():
        if not project.hosts_of(name):
            continue
        for other, _, mode in (entry.partition(":") for entry in service.get("volumes_from", ())):
            binds += [
                Bind(name, bind.source, bind.target, bind.is_writable and mode != "ro")
                for bind in binds
                if bind.service == other
            ]
        for mount in service.get("volumes", ()):
            if source := _source_of(project.model, mount):
                binds.append(
                    Bind(name, source, posixpath.normpath(mount["target"]), not mount.get("read_only"))
                )
    return binds


def declared_data_folders(project: ComposeProjectOnHosts, service: str) -> tuple[str, ...]:
    """Return the folders that the scenario's `data`, or else the service's label, declares as data."""
    label = project.model["services"][service].get("labels", {}).get(DATA_LABEL, "")
    return normalize_folder_paths(project.data.get(service, (*filter(None, label.split(":")),)))


def declares_no_data(project: ComposeProjectOnHosts, service: str) -> bool:
    """Return whether a service has `data: {NAME: []}` in the scenario, or else an empty label."""
    is_declared = service in project.data or DATA_LABEL in project.model["services"][service].get(
        "labels", {}
    )
    return is_declared and not declared_data_folders(project, service)


def binds_of_data_folders(project: ComposeProjectOnHosts) -> Iterator[Bind]:
    """Yield the binds that are declared as data: by the scenario's `data`, or by their service's label."""
    for bind in binds_of(project):
        folders = declared_data_folders(project, bind.service)
        if bind.target in folders or (bind.is_writable and is_path_in_folders(bind.target, *folders)):
            yield bind


def binds_to_protect(project: ComposeProjectOnHosts) -> list[Bind]:
    """Return the binds that get a private copy: all writable ones, unless a service asks for real ones."""
    return [
        bind for bind in binds_of(project) if bind.is_writable and not declares_no_data(project, bind.service)
    ]


def written_paths(mounts: Iterable[Mapping[str, Any]]) -> list[Path]:
    """Return the paths of the machine that the writable bind mounts among ``mounts`` show."""
    return [source for mount in mounts if not mount.get("read_only") and (source := _source_of({}, mount))]


def plan_copies(paths: Iterable[Path]) -> list[PrivateCopy]:
    """Return a copy for each of these paths that does not lie in another one."""
    sources = dict.fromkeys(paths)
    outermost = (source for source in sources if sources.keys().isdisjoint(source.parents))
    return [
        PrivateCopy(f"shoal-copy-{number}", source, source.parent if os.path.isfile(source) else source)
        for number, source in enumerate(outermost, start=1)
    ]


def with_copy(model: Model, copy: PrivateCopy, *, covered: Collection[str]) -> Model:
    """Return a project in which each mount of a path, or of a part of it, leads to its copy.

    In the services ``covered``, the copy also hides the original within a mounted folder around it.
    """
    services = dict(model["services"])
    for name, service in model["services"].items():
        if mounts := service.get("volumes"):
            redirected = [_redirect(model, mount, copy) for mount in mounts]
            covering = _covering_mounts(model, mounts, copy) if name in covered else ()
            services[name] = {**service, "volumes": [*redirected, *covering]}
    return {**model, "services": services, "volumes": {**model.get("volumes", {}), copy.key: {}}}


def path_in_copies(path: Path, copies: Mapping[Path, Path]) -> Path | None:
    """Return where a path lies in the plain ``copies`` of some folders; None if it is in none of those."""
    for folder, copy in copies.items():
        if path.is_relative_to(folder):
            return copy / path.relative_to(folder)
    return None


def with_binds_in_copies(model: Model, copies: Mapping[Path, Path]) -> Model:
    """Return a project in which each bind mount from within some folders leads to their plain ``copies``."""

    def redirect(mount: Mapping[str, Any]) -> Mapping[str, Any]:
        source = _source_of(model, mount) if mount["type"] == "bind" else None
        if source is None or (copied := path_in_copies(source, copies)) is None:
            return mount
        return {**mount, "source": _escape(copied)}

    services = {
        name: {**service, "volumes": [*map(redirect, service["volumes"])]}
        if "volumes" in service
        else service
        for name, service in model["services"].items()
    }
    return {**model, "services": services}


def with_synced_copies(model: Model, copies: Mapping[Path, Path]) -> Model:
    """Return a project in which no mount shows the originals of some plain ``copies``."""
    if not copies:
        return model
    volumes = dict(model.get("volumes", {}))
    for key, volume in volumes.items():
        device = _source_of(model, {"type": "volume", "source": key})
        if device and (copied := path_in_copies(device, copies)):
            volumes[key] = {**volume, "driver_opts": {**volume["driver_opts"], "device": _escape(copied)}}
    moved = {**model, "volumes": volumes}

    def redirect(mount: Mapping[str, Any]) -> Mapping[str, Any]:
        source = _source_of(moved, mount)  # of a volume, only a part may have a copy
        copied = path_in_copies(source, copies) if source else None
        return _bind_of(copied, mount) if copied else mount

    services = dict(model["services"])
    for name, service in model["services"].items():
        if mounts := service.get("volumes"):
            covering = [
                _bind_of(copy, {**mount, "target": target})
                for source, copy in copies.items()
                for mount, target in _places_within_mounts(model, mounts, source)
            ]
            services[name] = {**service, "volumes": [*map(redirect, mounts), *covering]}
    return {**moved, "services": services}


def _bind_of(source: Path, mount: Mapping[str, Any]) -> Mapping[str, Any]:
    kept = {key: mount[key] for key in ("target", "read_only", "bind") if key in mount}
    return {"type": "bind", "source": _escape(source), **kept}


def _source_of(model: Model, mount: Mapping[str, Any]) -> Path | None:
    source = mount.get("source", "") if mount["type"] == "bind" else ""
    if mount["type"] == "volume":
        options = model.get("volumes", {}).get(mount.get("source"), {}).get("driver_opts", {})
        if "bind" in options.get("o", "").split(","):
            source = os.path.join(options.get("device", ""), mount.get("volume", {}).get("subpath", ""))
    if not is_path_of_machine(source) or is_path_in_folders(source, SHARED_MEMORY):  # each host has its own
        return None
    return Path(os.path.realpath(source.replace("$$", "$")))


def _redirect(model: Model, mount: Mapping[str, Any], copy: PrivateCopy) -> Mapping[str, Any]:
    source = _source_of(model, mount)
    return _mount_of_copy(mount, copy, source) if source and source.is_relative_to(copy.source) else mount


def _covering_mounts(
    model: Model, mounts: list[Mapping[str, Any]], copy: PrivateCopy
) -> Iterator[Mapping[str, Any]]:
    for mount, target in _places_within_mounts(model, mounts, copy.source):
        yield _mount_of_copy({**mount, "target": target}, copy, copy.source)


def _places_within_mounts(
    model: Model, mounts: list[Mapping[str, Any]], path: Path
) -> Iterator[tuple[Mapping[str, Any], str]]:
    """Yield each mount of a folder around a path, and where the container sees the path through it."""
    targets = {PurePosixPath(mount["target"]): mount for mount in mounts}
    for top, mount in targets.items():
        if (source := _source_of(model, mount)) and source in path.parents:
            target = top / _escape(path.relative_to(source))
            is_visible = next(place for place in (target, *target.parents) if place in targets) == top
            if is_visible:
                yield mount, str(target)


def _mount_of_copy(mount: Mapping[str, Any], copy: PrivateCopy, source: Path) -> Mapping[str, Any]:
    # An empty bind mount does not get the image's files, but an empty volume does.
    options = {"nocopy": mount["type"] == "bind" or mount.get("volume", {}).get("nocopy", False)}
    if source != copy.root:
        options["subpath"] = _escape(source.relative_to(copy.root))
    kept = {key: mount[key] for key in ("target", "read_only") if key in mount}
    return {"type": "volume", "source": copy.key, "volume": options, **kept}


def _escape(path: Path) -> str:
    return str(path).replace("$", "$$")
