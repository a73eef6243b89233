"""Finds what two copies of a project would share, so that only one copy may run."""

import itertools
import os
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from shoal.docker.compose.binds import Bind
from shoal.docker.compose.project import DeployableComposeProject
from shoal.trial.docker_proxy.state import EngineState
from shoal.trial.options import TryCommandOptions
from shoal.trial.stage.junit_files import report_patterns

FILES_MAX = 10_000
CACHES = ("__pycache__", "node_modules")


def shared_by_services(project: DeployableComposeProject, binds: Sequence[Bind]) -> Iterator[str]:
    """Yield each reason that lies in the services. ``binds`` are the mounts that copies would share."""
    for bind in binds:
        if bind.is_writable:
            yield f"{bind.service} can write to your {os.path.relpath(bind.source)}: add :ro, or use a volume"
    for name, service in project.services_in_dependency_order.items():
        if service.get("network_mode") == "host":
            yield f"{name} uses its host's network"
    for key, volume in project.model.get("volumes", {}).items():
        if (volume or {}).get("external") and project.services_mounting_volume(key):
            yield f"the volume {key} is external"


def shared_by_containers_of_tests(state: EngineState, copied: Sequence[Path]) -> Iterator[str]:
    """Yield each reason that lies in the tests' own containers. Views have the ``copied`` folders."""
    if state.shared_by_containers:
        yield f"the tests start a container that {state.shared_by_containers}"
    for path in sorted(state.mounted_paths):
        if not any(map(path.is_relative_to, copied)):
            yield f"the tests start a container that mounts {os.path.relpath(path)}"


def written_by_tests(binds: Sequence[Bind], folder: Path, since: float) -> Iterator[str]:
    """Yield a reason for each mount in the tests' ``folder`` that has changed since a time (Unix seconds).

    A service would not see what isolated tests write there.
    """
    inside = [bind for bind in binds if folder.resolve() in bind.source.parents]
    return describe_changed_binds(inside, since)


def describe_changed_binds(binds: Sequence[Bind], since: float) -> Iterator[str]:
    """Yield a sentence for each mount with a file that has changed since a time (Unix seconds)."""
    for bind in binds:
        paths = itertools.islice(_files_in(bind.source), FILES_MAX)
        if any(os.path.exists(path) and path.stat().st_mtime > since for path in paths):
            yield f"the tests write to {os.path.relpath(bind.source)}, which {bind.service} mounts"


def _files_in(top: Path) -> Iterator[Path]:
    """Yield a file, or the files in a folder without the caches of test runners."""
    if os.path.isfile(top):
        yield top
    for parent, folders, files in os.walk(top):
        folders[:] = [name for name in folders if not name.startswith(".") and name not in CACHES]
        yield from (Path(parent, name) for name in files)


def shared_by_tests(options: TryCommandOptions, private_folders: Sequence[Path]) -> Iterator[str]:
    """Yield each reason that lies in tests on this machine, which get their own ``private_folders``."""
    for pattern in report_patterns(options.command, options.test_report):
        path = Path(os.path.normpath(Path(options.folder, pattern)))
        if path != path.resolve() or not any(map(path.is_relative_to, private_folders)):
            yield f"copies would share the JUnit file {pattern}: write it into the current folder"
    for command in ("nsenter", "unshare"):
        if not shutil.which(command):
            yield f"the command {command} is missing: install util-linux"
