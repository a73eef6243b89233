"""Prepares the kernel, the images and the mounted files that a guest needs to play a scenario.

It also hashes each of them, so that a replay can tell what has changed.
"""

import json
import mmap
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from msgspec import structs

from shoal.cluster.layout import FROM_ENVIRONMENT
from shoal.docker.compose.portable import folder_independent_config, project_prefixed_name_pattern
from shoal.docker.compose.program.project_files import is_project_named_after_folder
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.guest.archives import images, system
from shoal.engines.guest.archives.built_in import pack_built_in_images, pack_owned_folders
from shoal.engines.guest.archives.closed_folders import pack_mounted_files
from shoal.engines.guest.archives.cpio import CachedArchive, proc_fd_path_of
from shoal.engines.guest.archives.environment import VirtualEnvironment
from shoal.engines.guest.archives.mounts import (
    GuestMountMapper,
    describe_writable_mounts,
    mounted_paths,
    paths_used_with_own_id,
)
from shoal.engines.guest.dates import guest_clock_start_date
from shoal.engines.guest.inputs import RunInputHash, sha256_of_values
from shoal.engines.guest.kernel.build import find_or_build_kernel, temporary_file_in_cache
from shoal.engines.guest.machine import MEMORY, BootConfig, GuestExitedEarly
from shoal.engines.guest.messages import Deploy, Play
from shoal.engines.guest.processor import processor_identity
from shoal.engines.live.temporary import required_etcd_member_count
from shoal.engines.progress import Progress
from shoal.node.builtin_images.interpreter import probe_interpreter
from shoal.runs.deployment import deployment_only_scenario
from shoal.scenario.files.paths import map_folder_paths
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema.injections import has_call_faults
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import measures_throughput
from shoal.scenario.validation.durability import watches_volumes
from shoal.testbed.interface import Unsupported


class PreparedGuestFiles:
    """Gathers all that a guest needs to play a scenario: the kernel, and archives of images and files.

    The slow kernel build comes last, so that errors such as a misspelled image show early. The constructor
    raises Unsupported, NodeError and ClusterError.
    """

    def __init__(
        self,
        scenario: Scenario,
        project: DeployableComposeProject | None,
        progress: Progress,
        *,
        sources: images.ImageSources,
        kept: Path | None,
        downloads: bool,
    ) -> None:
        """Pack the scenario's images and mounted files, and find or build the kernel.

        ``kept`` is the output folder of the option --keep, which is not copied into the guest.
        """

        def boot_config_without_images() -> BootConfig:
            paths = [archive.path for archive in system.pack_system_archives(progress).values()]
            return BootConfig(find_or_build_kernel(progress, downloads=downloads), paths)

        paths = mounted_paths(scenario, project.model if project else {})
        try:
            self._images = images.collect_scenario_images(
                scenario, project, sources, boot_config_without_images, progress
            )
        except GuestExitedEarly as error:
            raise Unsupported(f"an image cannot be unpacked: {error}") from None
        self.notes = tuple(self._images.notes)
        if project:
            self.notes += tuple(describe_writable_mounts(project))
        self._python = scenario.settings.get("python") or sys.executable
        own_images = pack_built_in_images(self._images.built_in, Path(self._python), downloads=downloads)
        environment = None
        if "python" in self._images.built_in:
            environment = VirtualEnvironment.of_interpreter(
                probe_interpreter(Path(self._python)), self._images, progress
            )

        self._mounts = GuestMountMapper(
            [*paths, *environment.editable_source_folders] if environment else paths,
            paths_used_with_own_id(project, self._images.users) if project else (),
        )
        places = {Path(self._mounts.guest_path_of(str(path))): path for path in paths}
        self.mounted_sources = {
            place: places[place] for place in places if places.keys().isdisjoint(place.parents)
        }
        """The user's paths, by their paths in the guest."""
        left_out = [kept.resolve()] if kept else []
        if environment:
            self._python = environment.guest_interpreter_path
            own_images.archives["python, in its packages"] = environment.pack_cpio_archive(
                self._mounts, progress
            )
            own_images.shared = [
                folder for folder in own_images.shared if not environment.contains_path(Path(folder))
            ]
            if not any(map(environment.root_folder.is_relative_to, paths)):
                left_out.append(environment.root_folder.resolve())
        self._files = temporary_file_in_cache()
        self._contents = pack_mounted_files(
            self._mounts, self._files, left_out, keeps_modes=self._images.needs_group_0
        )
        self._files.flush()
        self._model = project and self._compose_project_with_guest_paths(project, scenario)

        tools = system.pack_system_archives(progress)
        if project:
            tools |= system.pack_docker_compose_archives(project, downloads=downloads)
        archives = [*tools.values(), *own_images.archives.values(), *self._images.layers.values()]
        archives += pack_owned_folders(own_images.shared)
        self.boot = BootConfig(
            find_or_build_kernel(progress, downloads=downloads),
            [*(archive.path for archive in archives), proc_fd_path_of(self._files)],
            own_images.shared,
        )
        self._of_user = [
            *self._contents.files.values(),
            *_hash_compose_sections(self._model or {}),
            *self._images.input_hashes_for_replay(),
            *own_images.input_hashes_for_replay(),
        ]
        self._of_shoal = self._hash_shoal_and_machine(tools)

    def _hash_shoal_and_machine(self, tools: Mapping[str, CachedArchive]) -> list[RunInputHash]:
        """Hash the inputs of a run that are not the user's: kernel, Shoal's tools, processor and memory."""
        return [
            RunInputHash(
                "kernel", "the guest kernel", sha256_of_values(self.boot.kernel.executable_path.read_bytes())
            ),
            *(RunInputHash("shoal", name, archive.digest) for name, archive in tools.items()),
            RunInputHash("machine", "the processor", sha256_of_values(processor_identity())),
            RunInputHash("machine", MEMORY, str(self.boot.memory_mb)),
        ]

    def _compose_project_with_guest_paths(
        self, project: DeployableComposeProject, scenario: Scenario
    ) -> dict[str, Any]:
        """Return the Compose project with the real machine's paths replaced by their paths in the guest.

        By default Compose names a project after its folder, so checkouts in different folders would run
        differently. Such a name is therefore dropped, unless the scenario, a file or an image refers to it.
        """
        unnamed = self._mounts.with_guest_paths(folder_independent_config(project, keeps_name=False))
        pathless = map_folder_paths(structs.replace(scenario, compose=""), self._mounts.guest_path_of)
        texts = [json.dumps(unnamed).encode(), scenario_to_yaml(pathless).encode()]
        texts += [image.document for image in self._images.stored]
        archives = [
            proc_fd_path_of(self._files),
            *(self._images.layers[layer].path for layer in self._images.built),
        ]
        names = project_prefixed_name_pattern(project)
        is_used = any(map(names.search, texts)) or any(
            _file_contains_pattern(path, names) for path in archives
        )
        if is_used or not is_project_named_after_folder(scenario.compose_files):
            return self._mounts.with_guest_paths(folder_independent_config(project, keeps_name=True))
        return unnamed

    def close(self) -> None:
        """Delete the temporary archive of the files that containers mount."""
        self._files.close()

    @property
    def files_hash(self) -> str:
        """A hash of the mounted files."""
        return sha256_of_values([file.digest for file in self._contents.files.values()])

    def start_date(self, scenario: Scenario, now: int) -> int:
        """Return the Unix time to which the guest's clock is set at boot. Raises NodeError.

        The first run of a scenario uses ``now``. Later runs with the same files and images reuse that time,
        so that they are reproducible.
        """
        content = sha256_of_values(
            [entry.digest for entry in self._of_user], self.build_play_request(scenario).scenario
        )
        return guest_clock_start_date(content, self._contents.deadlines, now)

    def input_hashes_for_replay(self, scenario: Scenario, without: Sequence[str] = ()) -> list[RunInputHash]:
        """Return a named hash of each thing that a run depends on: kernel, scenario, files, images, CPU.

        The seed, the start date and the kernel's mode (fast or safe) are not included.
        """
        scenario = structs.replace(scenario, spare=(), installed=None)  # a detour changes these two keys
        played = RunInputHash(
            "project", "the scenario", sha256_of_values(self.build_play_request(scenario).scenario, without)
        )
        return [*self._of_shoal, played, *self._of_user]

    def build_play_request(self, scenario: Scenario, without: Sequence[str] = (), seed: int = 0) -> Play:
        """Return the Play message that asks a guest to play a scenario with a seed."""
        return Play(self._scenario_text(scenario), tuple(without), seed)

    def build_deploy_request(self, scenario: Scenario) -> Deploy:
        """Return the Deploy message that asks a guest to start the scenario's cluster and containers."""
        return Deploy(
            scenario=self._scenario_text(deployment_only_scenario(scenario)),
            model=json.loads(self._replace_digests_with_tags(json.dumps(self._model))),
            images=tuple(self._images.stored),
            shared=tuple(self.boot.shared),
            etcd_members=required_etcd_member_count(scenario),
            observes_packets=not measures_throughput(scenario),
            times_output=bool(scenario.judge),
            follows_calls=has_call_faults(scenario),
            watches_volumes=watches_volumes(scenario),
        )

    def _scenario_text(self, scenario: Scenario) -> str:
        """Serialize a scenario, with the paths and image names that are valid in the guest."""
        settings = {name: value for name, value in scenario.settings.items() if name not in FROM_ENVIRONMENT}
        settings.pop("python", None)
        if "python" in self._images.built_in:
            settings["python"] = self._python
        scenario = structs.replace(scenario, settings=settings, compose=scenario.compose and "compose.yaml")
        scenario = structs.replace(scenario, random_latencies=None)  # the kernel gets that with its order
        return self._replace_digests_with_tags(
            scenario_to_yaml(map_folder_paths(scenario, self._mounts.guest_path_of))
        )

    def _replace_digests_with_tags(self, text: str) -> str:
        for name, tag in self._images.renamed.items():
            text = text.replace(name, tag)
        return text


def _file_contains_pattern(path: Path, pattern: re.Pattern[bytes]) -> bool:
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return pattern.search(content) is not None


def _hash_compose_sections(model: Mapping[str, Any]) -> Iterator[RunInputHash]:
    """Yield a named hash of each service in a Compose project, and of each other top-level section.

    A replay uses the hashes to tell which part of the project has changed.
    """
    for name, service in model.get("services", {}).items():
        yield RunInputHash(
            "project", f"the service {name} in the Compose file or its variables", sha256_of_values(service)
        )
    for name, section in model.items():
        if name != "services":
            yield RunInputHash(
                "project", f'"{name}" in the Compose file or its variables', sha256_of_values(section)
            )
