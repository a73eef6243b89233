"""Deletes the guest's archive of a layer once the layer store has deleted that layer."""

import os
import re
import shutil
from pathlib import Path

from shoal.node.edge.images.store import lock

_ARCHIVE = re.compile(r"(?:exact|portable|undated)-([0-9a-f]{64})")
_locks: dict[Path, int | None] = {}


def keep_while_running(folder: Path) -> None:
    """Protect an archive until this process ends, because a search boots guests from it for hours."""
    if _locks.get(folder) is None:
        _locks[folder] = lock(folder)


def delete_archives_of_deleted_layers(stores: Path) -> None:
    """Delete the archives that no process uses, and whose layer none of the user's layer stores has."""
    stored = {layer.name.removeprefix("layer-") for layer in stores.glob("ids-*/layer-*")}
    for folder in stores.glob("guest/*"):
        named = _ARCHIVE.fullmatch(folder.name)
        if named and named[1] not in stored and (opened := lock(folder, is_exclusive=True)) is not None:
            try:
                # Under this name, a half-deleted archive counts as an unfinished one.
                shutil.rmtree(unfinished := folder.with_suffix(".new"), ignore_errors=True)
                shutil.rmtree(folder.rename(unfinished), ignore_errors=True)
            finally:
                os.close(opened)
