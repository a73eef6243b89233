"""Makes the folder /out, in which a container of a scenario leaves its results.

It is a folder beside the container's layers, so that it is writable even with a read-only root file system.
"""

import stat
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from ...errors import Failed
from ...model.container import ContainerRecord
from ...model.mount import OUT_FOLDER, OUT_LABEL


def own_out_folder(directory: Path) -> Path:
    """Return where the container with this directory has its /out, if the host has made it."""
    return directory / "out"


def prepare_out_folder(container: ContainerRecord, directory: Path, layers: Sequence[Path]) -> Path | None:
    """Make and return the folder to mount at /out; None if there is to be none. Raises Failed."""
    is_mounted = any(mount.destination == OUT_FOLDER for mount in container.mounts)
    if OUT_LABEL not in container.spec.labels or is_mounted or _image_has_it(layers):
        return None
    folder = own_out_folder(directory)
    try:
        with suppress(FileExistsError):
            folder.mkdir()
            folder.chmod(0o777)
    except OSError as error:
        raise Failed(f"cannot make the container's {OUT_FOLDER}: {error.strerror}") from None
    return folder


def _image_has_it(layers: Sequence[Path]) -> bool:
    """Return whether an image has /out. The topmost layer that names it decides, and may have deleted it."""
    for layer in layers:
        with suppress(FileNotFoundError):
            return not stat.S_ISCHR((layer / OUT_FOLDER.lstrip("/")).lstat().st_mode)
    return False


def is_empty(folder: Path) -> bool:
    """Return whether a folder is known to be empty. A container may have closed it to this process."""
    try:
        return not any(folder.iterdir())
    except PermissionError:
        return False
