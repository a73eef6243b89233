"""Gets a scenario's images as `shoal play` would, outside the guest, and packs their layers.

pull or build, on a cluster --> docker save --> a guest unpacks it --> one archive for each layer
"""

from __future__ import annotations

import json
import os
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import IO
from urllib.parse import quote, urlencode

from shoal.cluster import lifecycle
from shoal.cluster.engine_client import Engine, EngineError
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.ownership import temporary_name
from shoal.cluster.record import existing
from shoal.cluster.testbed.compose import build_images
from shoal.guest.archives.cpio import Archive, Writer, cached, path_of
from shoal.guest.kernel.build import CACHE
from shoal.guest.machine import Boot, Machine
from shoal.guest.messages import SAVED, Data, Image, Unpack
from shoal.guest.progress import Progress
from shoal.node.config import ENVIRONMENT_PREFIX
from shoal.node.edge.builtin_images.layers import made_once
from shoal.node.edge.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.images.images import built_in_for
from shoal.node.model.image import read_description
from shoal.node.model.reference import parse_reference
from shoal.node.runtime import catalogue
from shoal.scenario.compose.project import Project
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.swarm_steps import UpdateServiceStep
from shoal.scenario.validation.problems import all_programs
from shoal.scenario.worlds.testbed import Unsupported

TRANSFER_S = 3600.0
DOCUMENT = "config.json"


@dataclass(slots=True)
class Images:
    """The images of a scenario."""

    stored: list[Image] = field(default_factory=list)
    layers: dict[str, Archive] = field(default_factory=dict)
    built_in: set[str] = field(default_factory=lambda: {"alpine"})
    """The names of Shoal's own images that are needed. Checks use alpine."""
    renamed: dict[str, str] = field(default_factory=dict)
    """A tag for each name with a digest, which only a registry could prove."""


def gather(
    scenario: Scenario, project: Project | None, cluster: str, boot: Boot, progress: Progress
) -> Images:
    """Get the images from the named cluster, or through a temporary one. Raises Unsupported, NodeError."""
    needed = {one.image for one in (*scenario.containers.values(), *scenario.services.values())}
    services = project.file()["services"].values() if project else ()
    needed |= {service["image"] for service in services}
    later = {program.image for _, program in all_programs(scenario)}
    later |= {step.image for step in scenario.timeline if isinstance(step, UpdateServiceStep) and step.image}
    images, has_builds = Images(), any("build" in service for service in services)
    if not (cluster or has_builds) and all(map(_is_built_in, needed | later)):
        images.built_in |= {image.name for name in needed | later if (image := catalogue.find(name))}
        return images
    with _engine(scenario, cluster) as socket:
        if project:
            build_images(project, socket, progress.log)
        engine = Engine(socket, TRANSFER_S)
        for name in sorted(needed | later):
            try:
                identity = _identity(engine, name, progress)
            except (EngineError, Unsupported) as error:
                if name in needed:
                    raise Unsupported(f"the image {name} is not available: {error}") from None
                progress.log(f"The guest will lack the image {name}: {error}")  # a step may expect that
                continue
            if identity in catalogue.records():
                images.built_in.add(catalogue.records()[identity].description.base)
            else:
                _add(images, name, identity, _Unpacker(engine, identity, boot, progress))
    return images


def _is_built_in(name: str) -> bool:
    """Return whether a node would take its own image without asking a registry."""
    reference = parse_reference(name)
    return built_in_for(reference) is not None and (
        reference.version == "latest" or catalogue.has_no_original(reference)
    )


@contextmanager
def _engine(scenario: Scenario, cluster: str) -> Iterator[Path]:
    if cluster:
        yield existing(cluster).nodes[0].config.socket_path
        return
    name = temporary_name("images")
    options = ClusterOptions(name=name, nodes=1, settings=scenario.settings, temporary=True, broker="")
    started = lifecycle.start(options, lambda _: None)
    try:
        yield started.nodes[0].config.socket_path
    finally:
        lifecycle.stop(name)


def _identity(engine: Engine, name: str, progress: Progress) -> str:
    """Return the id of an image; pull it if the host lacks it. Raises EngineError, Unsupported."""
    path = f"/images/{quote(name)}/json"
    if engine.request("GET", path)[0] == 200:
        return str(engine.call("GET", path)["Id"])
    progress.log(f"Pulling {name}")
    said = [
        *map(
            json.loads,
            engine.raw("POST", "/images/create", fromImage=str(parse_reference(name))).splitlines(),
        )
    ]
    if error := next((one["error"] for one in said if "error" in one), ""):
        raise Unsupported(error)
    identity = str(engine.call("GET", path)["Id"])
    if identity in catalogue.records():  # the registry has failed, and a stand-in is not the user's system
        raise Unsupported(next(one["status"] for one in said if "is not pulled" in one.get("status", "")))
    return identity


def _add(images: Images, name: str, identity: str, unpacker: _Unpacker) -> None:
    store = (
        Path(os.environ.get(f"{ENVIRONMENT_PREFIX}LAYER_STORE") or IMAGES_CACHE.with_name("layers")) / "guest"
    )
    with unpacker.opened:
        folder = made_once(store / identity.replace("sha256:", "image-"), unpacker.write_document)
        description = read_description(document := (folder / DOCUMENT).read_bytes())
        for layer in description.rootfs.diff_ids:
            images.layers[layer] = cached(
                store / layer.replace("sha256:", "layer-"), partial(unpacker.write_layer, layer)
            )
    if description.base:
        images.built_in.add(description.base)
    if (reference := parse_reference(name)).digest:
        images.renamed[name] = f"{reference.repository}:{reference.digest.replace(':', '-')}"
    images.stored.append(Image((images.renamed.get(name, name),), document))


@dataclass(slots=True)
class _Unpacker:
    """Saves an image, and starts a guest that unpacks it, if the cache lacks a part of it."""

    engine: Engine
    identity: str
    boot: Boot
    progress: Progress
    opened: ExitStack = field(default_factory=ExitStack)
    _saved: Path | None = None
    _machine: Machine | None = None

    def write_document(self, folder: Path) -> None:
        with tarfile.open(self._save()) as saved:
            document = saved.extractfile(f"blobs/{self.identity.replace(':', '/')}")
            assert document is not None, "a node has written this archive"
            (folder / DOCUMENT).write_bytes(document.read())

    def write_layer(self, layer: str, write: Callable[[bytes], object]) -> None:
        if self._machine is None:
            self.progress.log(f"Unpacking the image {self.identity[7:19]} for the guest, once.")
            writer = Writer((file := self._unnamed()).write)
            writer.add_file(self._save(), SAVED)
            writer.close()
            file.flush()
            boot = replace(self.boot, archives=[*self.boot.archives, path_of(file)])
            boot = replace(
                boot, memory_mb=boot.memory_mb + 6 * (file.tell() >> 20)
            )  # copies, and their files
            self._machine = self.opened.enter_context(Machine(boot))
        self._machine.send(Unpack(layer))
        while isinstance(message := self._machine.receive(), Data) and message.piece:
            write(message.piece)

    def _save(self) -> Path:
        if self._saved is None:
            self.engine.stream(
                "GET", f"/images/get?{urlencode({'names': self.identity})}", file := self._unnamed()
            )
            file.flush()
            self._saved = path_of(file)
        return self._saved

    def _unnamed(self) -> IO[bytes]:
        return self.opened.enter_context(tempfile.TemporaryFile(dir=CACHE))
