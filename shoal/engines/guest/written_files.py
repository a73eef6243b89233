"""Stores the files that a run in the guest has written to its mounts.

They do not go to the user's folders, because those are the input of each replay.
"""

import os
from collections.abc import Mapping
from pathlib import Path

from shoal.cluster.directories import home, make_private_directory
from shoal.cluster.errors import ClusterError
from shoal.cluster.folder_sync.kept import KeptRun
from shoal.engines.guest.messages import WRITTEN_BYTES_MAX, WRITTEN_FILES_MAX, WrittenFiles
from shoal.engines.live.compose.copy_messages import short_path
from shoal.node.model.mount import KEPT
from shoal.scenario.results.fault_effects import counted


def keep_written_files(written: WrittenFiles, sources: Mapping[Path, Path]) -> list[str]:
    """Store the files, and return notes on where they lie. ``sources`` has her path for each in the guest."""
    notes = []
    try:
        if written.files:
            make_private_directory(kept := home().resolve() / KEPT)
            run = KeptRun(kept)
            try:
                notes += _store(written, sources, run.folder)
            finally:
                run.close(is_needed=True)
    except (OSError, ClusterError) as error:
        notes.append(f"the files that services have written to their mounts cannot be stored: {error}")
    if written.left_out:
        limit = f"{WRITTEN_FILES_MAX:,} files or {WRITTEN_BYTES_MAX >> 20} MiB"
        notes.append(
            f"a guest hands out at most {limit}, so it has dropped {counted(written.left_out, 'file')}"
        )
    return notes


def _store(written: WrittenFiles, sources: Mapping[Path, Path], folder: Path) -> list[str]:
    notes = {}
    for name, content in written.files:
        path = Path(os.path.normpath(os.fsdecode(name)))
        for number, (in_guest, source) in enumerate(sources.items(), start=1):
            if path.is_relative_to(in_guest):
                copy = folder / str(number) / source.name
                (file := copy / path.relative_to(in_guest)).parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(content)
                notes[source] = f"what services have written to {short_path(source)} lies in {copy}"
    return [*notes.values()]
