"""Words what the user is told about private copies."""

import os
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

from shoal.cluster.folder_sync.client import FolderSync, SyncFailed
from shoal.docker.compose.binds import Bind
from shoal.node.edge.oci.limitations import describe_foreign_owner, is_foreign
from shoal.node.model.gaps import Gap
from shoal.scenario.results.fault_effects import list_paths
from shoal.testbed.interface import Unsupported


def short_path(path: Path) -> str:
    """Return a path of the user as she would write it in the current folder."""
    return f"./{path.relative_to(Path.cwd())}" if Path.cwd() in path.parents else str(path)


def services_mounting(binds: Iterable[Bind], source: Path) -> str:
    """Name the services that mount a path, or a part of it."""
    return ", ".join(dict.fromkeys(bind.service for bind in binds if bind.source.is_relative_to(source)))


def cannot_copy(binds: Iterable[Bind], source: Path, error: Exception) -> Unsupported:
    """Return the refusal for a path that cannot be copied."""
    reason = _describe_unreadable_path(source) or error
    return Unsupported(
        f"{services_mounting(binds, source)} cannot get a private copy of {short_path(source)}: {reason}"
    )


def _describe_unreadable_path(top: Path) -> str:
    """Name a path in a folder that no container can read, its owner and the remedy; "" if none is seen."""
    below = (Path(parent, name) for parent, folders, files in os.walk(top) for name in (*folders, *files))
    for path in filter(os.path.lexists, (top, *below)):
        if not path.lstat().st_mode & stat.S_IROTH and is_foreign(path):
            return describe_foreign_owner(path, "read", top)
    return ""


def gaps_of_sync(sync: FolderSync) -> Iterator[Gap]:
    """Yield a gap wherever the tests and the services may have seen different files."""
    try:
        observed = sync.observe()
    except SyncFailed as error:
        yield Gap("trouble", str(error))
        return
    for problem in observed["problems"]:
        yield Gap("trouble", f"a change has not reached the private copy of {problem}")
    for path in map(Path, observed["stale_reads"]):
        yield Gap(
            "imitated",
            f"a program on this machine has read your {short_path(path)}, "
            "which a service had changed only in its private copy",
            "delete the file before the run, or read it in the service's container",
        )


def finish_copies(sync: FolderSync) -> list[str]:
    """End the copies of a run, and return a note on each that stays."""
    try:
        kept = sync.finish()
    except SyncFailed as error:
        return [f"the private copies lie in {sync.kept_in}, because {error}"]
    return [
        f"what services have changed or deleted in {short_path(Path(copy['source']))} "
        f"({list_paths(copy['first_paths'], copy['count'])}) is only in the private copy {copy['copy']}"
        for copy in kept
    ]
