"""Pulls or builds a scenario's container images, and packs their layers for the guest kernel.

A live cluster gets each image and exports it as `docker save` does. A temporary guest then unpacks the
export, and sends back one cpio archive for each layer.
"""

import json
import mmap
import re
import tarfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import IO

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.ownership import reserve_temporary_cluster_name
from shoal.cluster.record import require_running_cluster
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.portable import folder_independent_image_names
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.guest.archives.cpio import (
    CachedArchive,
    CpioWriter,
    get_or_create_cached_archive,
    proc_fd_path_of,
)
from shoal.engines.guest.archives.old_archives import delete_archives_of_deleted_layers, keep_while_running
from shoal.engines.guest.inputs import RunInputHash, sha256_of_values
from shoal.engines.guest.kernel.build import temporary_file_in_cache
from shoal.engines.guest.machine import BootConfig, GuestMachine
from shoal.engines.guest.messages import LAYERS, SAVED, Data, Image, Unpack
from shoal.engines.live.compose.runner import build_images
from shoal.engines.live.images.copies import layer_stores_folder
from shoal.engines.live.images.hosts import HostImages, ImageTransferFailed
from shoal.engines.live.images.imitations import (
    describe_stand_in,
    has_registry,
    stand_in_for,
    with_originals_for_services,
)
from shoal.engines.live.images.supply import ImageSupplier
from shoal.engines.live.images.wanted import WantedImage, is_built_in_image, is_wanted, used_images
from shoal.engines.progress import Progress
from shoal.node.builtin_images.layers import build_folder_once
from shoal.node.model.image import parse_image_document
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.swarm_steps import UpdateServiceStep
from shoal.scenario.validation.needs import needed_images
from shoal.testbed.interface import Unsupported

DOCUMENT = "config.json"
IN_GROUP_0 = re.compile(r"[1-9]\d*|(?!0:|root:).+:(0|root)")
"""Matches a non-root user in group 0. A bare UID is in that group, unless /etc/passwd lists the UID."""


@dataclass(frozen=True, slots=True)
class ImageSources:
    """Where the images of a guest come from, besides registries."""

    cluster: str = ""
    """A running cluster on which to pull and build. If it is empty, a temporary cluster is used."""
    local_images: bool = False
    """Whether to take images from the user's Docker or Podman engine."""


ONLY_REGISTRIES = ImageSources()


@dataclass(slots=True)
class ScenarioImageArchives:
    """The container images that a scenario needs in the guest, with an archive for each of their layers."""

    stored: list[Image] = field(default_factory=list)
    layers: dict[str, CachedArchive] = field(default_factory=dict)
    built_in: set[str] = field(default_factory=lambda: {"alpine"})
    """The names of Shoal's own images that are needed. Checks use alpine."""
    renamed: dict[str, str] = field(default_factory=dict)
    """A substitute tag for each image name with a digest, because only a registry can verify digests."""
    needs_group_0: bool = False
    """Whether a container's user may need the write permission of group 0. If so, file modes are kept."""

    users: dict[str, str] = field(default_factory=dict)
    """The USER of each pulled or built image, by the image's name in the project."""
    built: set[str] = field(default_factory=set)
    """The layers that the project's Dockerfiles have made."""
    notes: list[str] = field(default_factory=list)
    """For the result: where the images come from."""

    def any_image_refers_to_folder(self, folder: Path) -> bool:
        """Return whether any image derived from the built-in image `python` refers to the path ``folder``.

        The path is searched for in each image's configuration and in the contents of its layers.
        """
        for image in self.stored:
            description = parse_image_document(image.document)
            if description.base == "python":
                archives = [self.layers[layer].path for layer in description.rootfs.diff_ids]
                if bytes(folder) in image.document or any(
                    _file_contains(path, bytes(folder)) for path in archives
                ):
                    return True
        return False

    def input_hashes_for_replay(self) -> Iterator[RunInputHash]:
        """Yield a named hash of each pulled or built image, so that a replay can tell which has changed."""
        for image in self.stored:
            layers = [
                self.layers[layer].digest for layer in parse_image_document(image.document).rootfs.diff_ids
            ]
            yield RunInputHash(
                "images", f"the image {image.tags[0]}", sha256_of_values(image.document, layers)
            )


def _file_contains(path: Path, wanted: bytes) -> bool:
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return content.find(wanted) >= 0


def collect_scenario_images(
    scenario: Scenario,
    project: DeployableComposeProject | None,
    sources: ImageSources,
    boot: Callable[[], BootConfig],
    progress: Progress,
) -> ScenarioImageArchives:
    """Pull or build a scenario's images, and pack their layers for the guest.

    Raises Unsupported, NodeError.

    The layers are unpacked in a temporary guest, whose boot parameters come from calling ``boot``. That call
    may have to build the kernel, so it is put off until all images have been found.
    """
    needed = {name for _, name in needed_images(scenario)}
    services = project.compose_file_for_hosts()["services"].values() if project else ()
    needed |= {service["image"] for service in services}
    later = {program.image for _, program in all_programs(scenario)}
    later |= {step.image for step in scenario.timeline if isinstance(step, UpdateServiceStep) and step.image}
    images, has_builds = ScenarioImageArchives(), any("build" in service for service in services)
    images.needs_group_0 = any(
        IN_GROUP_0.fullmatch(service.get("user", "")) or service.get("group_add") for service in services
    )
    used = used_images(scenario, project)
    if needs_originals := has_registry(scenario.settings, sources.cluster):
        used = with_originals_for_services(used)
    if not (sources.cluster or has_builds or any(map(is_wanted, used))) and all(
        map(is_built_in_image, needed | later)
    ):
        images.built_in |= {
            image.name for name in needed | later if (image := catalogue.find_built_in_image(name))
        }
        images.notes = [
            *dict.fromkeys(describe_stand_in(use, image) for use in used if (image := stand_in_for(use)))
        ]
        return images
    with _cluster_docker_socket(scenario, sources.cluster) as socket:
        host = HostImages(socket)
        supplier = ImageSupplier(
            used,
            {"node-1": host},
            progress.log,
            local_images=sources.local_images,
            needs_originals=needs_originals,
        )
        supplier.prepare()
        images.notes = supplier.notes
        for note in supplier.notes:
            progress.log(f"note: {note}")
        if project:
            build_images(project, socket, progress.log)
        engine = host.engine
        identities = {}
        for name in sorted(needed | later):
            try:
                supplier.require(WantedImage(name))
                shown = engine.send(api.images.inspect(name))
                identities[name], images.users[name] = shown.id, shown.config.user
            except (EngineApiError, Unsupported) as error:
                if name in needed:
                    raise Unsupported(str(error)) from None
                progress.log(f"The guest will lack the image {name}: {error}")  # a step may expect that
        built = {identities[service["image"]] for service in services if "build" in service}
        pulled = _pulled_layers(engine) | supplier.taken_layers if built else set()
        renamed = folder_independent_image_names(project) if project else {}
        for name, other in renamed.items():
            identities[other] = identities[name] if name in later else identities.pop(name)
        for name, identity in sorted(identities.items()):
            if identity in catalogue.built_in_image_records():
                images.built_in.add(catalogue.built_in_image_records()[identity].parsed_oci_config.base)
            else:
                unpacker = _ImageUnpacker(engine, identity, boot, progress)
                _pack_and_add_image(images, name, unpacker, pulled, is_built=identity in built)
        delete_archives_of_deleted_layers(layer_stores_folder())
    return images


def collect_original_image(
    name: str, boot: Callable[[], BootConfig], progress: Progress
) -> ScenarioImageArchives:
    """Take one image from the user's engine or its registry, and pack its layers for the guest.

    A built-in image never stands in for it. Raises Unsupported, NodeError, GuestExitedEarly.
    """
    images = ScenarioImageArchives(built_in=set())
    with _cluster_docker_socket(Scenario(title="images"), "") as socket:
        host = HostImages(socket)
        wanted = WantedImage(name, prefers_original=True)
        ImageSupplier([wanted], {"node-1": host}, progress.log, local_images=True).prepare()
        try:
            if host.find_id(name) in catalogue.built_in_image_records():
                host.pull(name)
            unpacker = _ImageUnpacker(host.engine, host.find_id(name) or "", boot, progress)
        except (ImageTransferFailed, EngineApiError) as error:
            raise Unsupported(f"the image {name} is not available: {error}") from None
        _pack_and_add_image(images, name, unpacker, set(), is_built=False)
    return images


@contextmanager
def _cluster_docker_socket(scenario: Scenario, cluster: str) -> Iterator[Path]:
    if cluster:
        yield require_running_cluster(cluster).nodes[0].config.socket_path
        return
    name = reserve_temporary_cluster_name("images")
    options = ClusterOptions(name=name, nodes=1, settings=scenario.settings, temporary=True, broker="")
    started = lifecycle.start(options, lambda _: None)
    try:
        yield started.nodes[0].config.socket_path
    finally:
        lifecycle.delete(name)


def _pulled_layers(engine: EngineClient) -> set[str]:
    """Return the layer ids of all images that a Docker host has pulled. Raises EngineApiError."""
    layers: set[str] = set()
    for image in engine.send(api.images.ls()):
        if image.repo_digests:
            layers.update(engine.send(api.images.inspect(image.id)).root_fs.layers)
    return layers


def _config_without_build_times(document: bytes, layers: list[str]) -> bytes:
    """Return an image configuration with its layer ids set to ``layers`` and its build times removed."""
    fields = json.loads(document)
    fields["rootfs"]["diff_ids"] = layers
    for dated in (fields, *fields.get("history", ())):
        dated.pop("created", None)
    return json.dumps(fields, sort_keys=True).encode()


def _read_layer_id(archive: CachedArchive) -> str:
    """Return the id of the image layer in a cpio archive, read from the name of the layer's folder."""
    with archive.path.open("rb") as file:
        found = re.search(f"{LAYERS}/layer-([0-9a-f]+)", file.read(1024).decode("latin-1"))
    assert found is not None, "inside/layers.py begins with that folder"
    return f"sha256:{found[1]}"


def _pack_and_add_image(
    images: ScenarioImageArchives, name: str, unpacker: _ImageUnpacker, pulled: set[str], *, is_built: bool
) -> None:
    """Pack each layer of an image into a cached archive, and add the image to ``images``.

    For a locally built image (``is_built``), timestamps are reset so that each build gives the same archives.
    The layers in ``pulled`` come from a registry or the user's engine, and keep their timestamps.
    """
    store = layer_stores_folder() / "guest"
    layers = []
    with unpacker.opened:
        folder = build_folder_once(
            store / unpacker.identity.replace("sha256:", "image-"), unpacker.write_image_config
        )
        description = parse_image_document(document := (folder / DOCUMENT).read_bytes())
        images.needs_group_0 |= bool(IN_GROUP_0.fullmatch(description.config.user))
        for layer in description.rootfs.diff_ids:
            request, kind = Unpack(layer), "exact"
            if is_built and layer not in pulled:
                request = Unpack(layer, is_built=True, drops_umask=not images.needs_group_0)
                kind = "portable" if request.drops_umask else "undated"
            folder = store / layer.replace("sha256:", f"{kind}-")
            archive = get_or_create_cached_archive(folder, partial(unpacker.write_layer, request))
            keep_while_running(folder)
            layers.append(_read_layer_id(archive))
            images.layers[layers[-1]] = archive
            if request.is_built:
                images.built.add(layers[-1])
    if is_built:
        document = _config_without_build_times(document, layers)
    if description.base:
        images.built_in.add(description.base)
    if (reference := parse_image_reference(name)).digest:
        images.renamed[name] = f"{reference.repository_name}:{reference.digest.replace(':', '-')}"
    images.stored.append(Image((images.renamed.get(name, name),), document))


@dataclass(slots=True)
class _ImageUnpacker:
    """Extracts the configuration and the layers of one container image, when the cache lacks them.

    It exports the image as `docker save` does, and boots a guest kernel to unpack the layers.
    """

    engine: EngineClient
    identity: str
    boot: Callable[[], BootConfig]
    progress: Progress
    opened: ExitStack = field(default_factory=ExitStack)
    _saved: Path | None = None
    _machine: GuestMachine | None = None

    def write_image_config(self, folder: Path) -> None:
        with tarfile.open(self._save_image()) as saved:
            document = saved.extractfile(f"blobs/{self.identity.replace(':', '/')}")
            assert document is not None, "a node has written this archive"
            (folder / DOCUMENT).write_bytes(document.read())

    def write_layer(self, request: Unpack, write: Callable[[bytes], object]) -> None:
        if self._machine is None:
            boot = self.boot()
            self.progress.log(f"Unpacking the image {self.identity[7:19]} for the guest, once.")
            writer = CpioWriter((file := self._new_temporary_file()).write)
            writer.add_file(self._save_image(), SAVED)
            writer.close()
            file.flush()
            boot = replace(boot, archives=[*boot.archives, proc_fd_path_of(file)])
            boot = replace(
                boot, memory_mb=boot.memory_mb + 6 * (file.tell() >> 20)
            )  # copies, and their files
            self._machine = self.opened.enter_context(GuestMachine(boot))
        self._machine.queue_message(request)
        while isinstance(message := self._machine.receive_message(), Data) and message.piece:
            write(message.piece)

    def _save_image(self) -> Path:
        if self._saved is None:
            self.engine.download(api.images.save(self.identity), file := self._new_temporary_file())
            file.flush()
            self._saved = proc_fd_path_of(file)
        return self._saved

    def _new_temporary_file(self) -> IO[bytes]:
        return self.opened.enter_context(temporary_file_in_cache())
