"""The folder in which all hosts of a user keep layers, each once.

    layer-DIGEST/      files/ to mount, blob as it came, layer.json. Complete, and never changed
    download-DIGEST/   a blob, as far as it has come
    mount-DIGEST/      the files of a RUN --mount=type=cache
    work-NAME/         temporary files of one pull or build
    steps/KEY          the cache of builds: which layer a step has made
    names/KEY          which image the last pull of a name has brought
    hosts/NAME         a link to the list of the layers that a host keeps; it goes with the host's files

Who uses a folder has a shared lock on it (flock(2)), and who deletes it needs an exclusive one. Nobody waits
for a lock here, because a host can be frozen. The locks of a killed host end with it.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import secrets
import stat
from collections.abc import Collection, Iterator
from pathlib import Path

import msgspec

from shoal.stored_formats import LAYERS, MARK, UnknownFormat

from ...errors import Failed
from ...images.content import BuiltStep
from ...model.image import ImageRecord, Layer, digest_of

STEPS_MAX = 20_000
NAMES_MAX = 2_000
KINDS = ("layer", "download", "mount")


class StoredLayer(msgspec.Struct, frozen=True):
    """The file layer.json."""

    layer: Layer
    compression: str
    """Of the blob: "", "gzip" or "zstd"."""


class NewerFile(Failed):
    """A newer Shoal has written a file of the store. It is neither used, changed nor deleted."""


def encoded(value: msgspec.Struct) -> bytes:
    """Return the content of a JSON file of the store."""
    return LAYERS.marked(msgspec.json.encode(value))


def lock(folder: Path, *, is_exclusive: bool = False) -> int | None:
    """Lock a folder until the returned file is closed; None if it is gone, or another has it."""
    try:
        opened = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except FileNotFoundError:
        return None
    with contextlib.suppress(BlockingIOError, FileNotFoundError):
        fcntl.flock(opened, (fcntl.LOCK_EX if is_exclusive else fcntl.LOCK_SH) | fcntl.LOCK_NB)
        if os.path.samestat(os.fstat(opened), folder.stat()):
            return opened
    os.close(opened)
    return None


class LayerStore:
    """Names the folders of the store, and knows who needs them. Its methods raise OSError and NewerFile."""

    def __init__(self, root: Path, host: Path) -> None:
        """``host`` is the directory of this node."""
        self.root = root
        self._own_list = host.absolute() / "layers"

    def prepare(self) -> None:
        """Make the store. Only its user may enter: layers have setuid programs."""
        self.root.mkdir(mode=0o700, parents=True, exist_ok=True)
        # Who can change the store, or put another in its place, can change the programs of all images.
        above = self.root.parent.stat()
        is_open = above.st_mode & stat.S_IWOTH and not above.st_mode & stat.S_ISVTX
        if self.root.lstat().st_uid != os.geteuid() or above.st_uid not in (0, os.geteuid()) or is_open:
            raise OSError(f"another user can change {self.root}: set layer_store to a folder of your own")
        for name in ("steps", "names", "hosts"):
            (self.root / name).mkdir(exist_ok=True)

    def folder(self, kind: str, digest: str) -> Path:
        """The folder of one of KINDS."""
        return self.root / f"{kind}-{digest.removeprefix('sha256:')}"

    def new_name(self) -> Path:
        """A name for temporary files. They are deleted when nobody has them locked."""
        return self.folder("work", secrets.token_hex(8))

    def read(self, identity: str) -> StoredLayer:
        """Describe a layer."""
        path = self.folder("layer", identity) / "layer.json"
        try:
            return msgspec.json.decode(_content(path), type=StoredLayer)
        except msgspec.DecodeError:  # the machine has lost its power before all was written
            path.parent.rename(self.new_name())
            raise FileNotFoundError(f"the layer {identity} was damaged, and is removed") from None

    def keep(self, layers: Collection[str]) -> None:
        """Write down which layers this host needs."""
        if _listed(self._own_list) != set(layers):
            self._own_list.with_suffix(".new").write_text(LAYERS.line + "\n".join(sorted(layers)))
            self._own_list.with_suffix(".new").replace(self._own_list)
        link = self.root / "hosts" / digest_of(bytes(self._own_list))[-16:]
        if layers and not link.is_symlink():
            self.prepare()
            link.symlink_to(self._own_list)

    def kept(self) -> set[str]:
        """The layers that any host needs."""
        return {layer for link in self.root.glob("hosts/*") for layer in _listed(link)}

    def unkept(self) -> Iterator[tuple[str, Path]]:
        """Yield id and folder of all that no host needs."""
        kept = self.kept()
        for kind in KINDS:
            for folder in sorted(self.root.glob(f"{kind}-*")):
                if (identity := folder.name.replace("layer-", "sha256:")) not in kept:
                    yield identity, folder

    def has_left_overs(self) -> bool:
        """Whether there are temporary files that nobody uses."""
        for folder in self.root.glob("work-*"):
            if (opened := lock(folder, is_exclusive=True)) is not None:
                os.close(opened)
                return True
        return False

    def discard(self, identity: str, folder: Path) -> bool:
        """Turn a folder into temporary files; False if somebody needs it."""
        if (opened := lock(folder, is_exclusive=True)) is None:
            return False
        try:
            if identity in self.kept():  # a host writes its list before it gives up its lock
                return False
            folder.rename(self.new_name())
            return True
        finally:
            os.close(opened)

    def recall(self, key: str) -> BuiltStep | None:
        """Find a step in the cache."""
        try:
            return msgspec.json.decode(_content(self.root / "steps" / key), type=BuiltStep)
        except (FileNotFoundError, msgspec.DecodeError):  # another host writes it just now
            return None

    def remember(self, key: str, step: BuiltStep) -> None:
        """Put a step into the cache. A full cache begins anew."""
        _put(self.root / "steps" / key, step, STEPS_MAX)

    def recall_pull(self, name: str, platform: str) -> ImageRecord | None:
        """Find what a name has meant at its last pull. The layers may be gone."""
        try:
            return msgspec.json.decode(_content(self._name_file(name, platform)), type=ImageRecord)
        except (FileNotFoundError, msgspec.DecodeError):
            return None

    def remember_pull(self, name: str, platform: str, image: ImageRecord) -> None:
        """Write down what a name means."""
        _put(self._name_file(name, platform), image, NAMES_MAX)

    def _name_file(self, name: str, platform: str) -> Path:
        return self.root / "names" / digest_of(f"{name} {platform}".encode())


def _content(file: Path) -> bytes:
    try:
        return LAYERS.checked(file.read_bytes(), file)
    except UnknownFormat as error:
        raise NewerFile(str(error)) from None


def _is_newer(file: Path) -> bool:
    try:
        _content(file)
    except NewerFile:
        return True
    except FileNotFoundError:
        pass
    return False


def _put(file: Path, value: msgspec.Struct, files_max: int) -> None:
    """Write an entry of a cache, unless entries of a newer Shoal take its place."""
    if len(names := os.listdir(file.parent)) >= files_max:
        ours = [name for name in names if not _is_newer(file.with_name(name))]
        for name in ours:
            file.with_name(name).unlink(missing_ok=True)
        if len(names) - len(ours) >= files_max:
            return
    if not _is_newer(file):
        file.write_bytes(encoded(value))


def _listed(path: Path) -> set[str]:
    try:
        words = path.read_text().split()
        if words[:1] == [f"{MARK}:"]:
            LAYERS.check("".join(words[1:2]), path.resolve())
            del words[:2]
    except FileNotFoundError:
        return set()
    except UnknownFormat as error:
        raise NewerFile(str(error)) from None
    return set(words)
