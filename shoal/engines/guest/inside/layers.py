"""Unpacks image layers in one guest, and installs them in later guests, so that each is unpacked only once.

Unpacking is done in a guest to preserve the owners of files. On the real machine, a user without subordinate
UIDs could not do that.
"""

import hashlib
import os
import stat
import time
from pathlib import Path

import msgspec
from msgspec.structs import replace

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.engines.guest.archives.cpio import PIECE_BYTES, TIME, CpioWriter, walk_sorted
from shoal.engines.guest.inside.device import GuestToHostConnection
from shoal.engines.guest.messages import (
    ATTRIBUTES,
    HOME,
    LAYERS,
    SAVED,
    UNPACKING_DATE,
    Data,
    Request,
    Unpack,
    Unplayable,
)
from shoal.engines.live.images.hosts import HostImages, ImageTransferFailed
from shoal.node.edge.images.store import LayerStore, encode_store_file
from shoal.node.keeper.user_ids import FIRST_ID
from shoal.system.decoding import prepared

STORE = LayerStore(Path(HOME, f".cache/shoal/layers/ids-{FIRST_ID}"), Path(HOME))
Attributes = list[tuple[bytes, str, bytes]]
"""The path, name and value of each extended attribute."""


def send_image_layers_to_host(device: GuestToHostConnection, request: Request) -> None:
    """Unpack a `docker save` archive in this guest, and send its layers to the Shoal process outside.

    That process asks for each layer with an Unpack message, and receives the layer as a cpio archive.
    ``request`` is the first of these messages.
    """
    cluster = lifecycle.start(ClusterOptions(nodes=1, temporary=True, broker=""), lambda _: None)
    with open(SAVED, "rb") as saved:
        try:
            HostImages(cluster.nodes[0].config.socket_path).load(saved)
        except ImageTransferFailed as error:
            device.send(Unplayable(str(error)))
    while isinstance(request, Unpack):
        folder = STORE.folder_for_digest("layer", request.layer)
        (folder / "blob").unlink()
        attributes = [
            (bytes(path.relative_to(folder)), name, os.getxattr(path, name, follow_symlinks=False))
            for path in walk_sorted(folder)
            for name in os.listxattr(path, follow_symlinks=False)
        ]
        (folder / ATTRIBUTES).write_bytes(msgspec.msgpack.encode(attributes))
        if request.drops_umask:
            _remove_group_write_permission(folder)
        _reset_timestamps(folder, is_built=request.is_built)
        layer = _assign_content_id(request.layer) if request.is_built else request.layer
        _send_layer(device, folder, STORE.folder_for_digest("layer", layer).name)
        request = device.receive()


def _remove_group_write_permission(folder: Path) -> None:
    """Remove the group write permission from a layer's files that have root's group and mode 664 or 775."""
    root_group = folder.stat().st_gid
    for path in walk_sorted(folder / "files"):
        status = path.lstat()
        if status.st_gid == root_group and stat.S_IMODE(status.st_mode) in (0o664, 0o775):
            path.chmod(status.st_mode & ~stat.S_IWGRP)


def _reset_timestamps(folder: Path, *, is_built: bool) -> None:
    """Make an unpacked image layer reproducible by setting file timestamps to a fixed time.

    This applies to timestamps that were set during unpacking. In a locally built layer (``is_built``), it
    also applies to all other files, except Python sources next to a __pycache__ folder.
    """
    for path in walk_sorted(folder):
        # Python would ignore the compiled file of a module whose time has changed.
        is_compiled = path.suffix == ".py" and os.path.lexists(path.with_name("__pycache__"))
        if (is_built and not is_compiled) or UNPACKING_DATE <= path.lstat().st_mtime <= time.time():
            os.utime(path, (TIME, TIME), follow_symlinks=False)


def _assign_content_id(layer: str) -> str:
    """Replace an image layer's id with a hash of its files, so that equal builds get equal ids. Return it."""
    folder, stored = STORE.folder_for_digest("layer", layer), STORE.read(layer)
    digest = hashlib.sha256((folder / ATTRIBUTES).read_bytes())
    CpioWriter(digest.update, is_exact=True).add_file_or_folder(folder / "files", "/")
    renamed = replace(stored.layer, id=f"sha256:{digest.hexdigest()}")
    (folder / "layer.json").write_bytes(encode_store_file(replace(stored, layer=renamed)))
    os.utime(folder / "layer.json", (TIME, TIME))
    return renamed.id


def _send_layer(device: GuestToHostConnection, folder: Path, name: str) -> None:
    waiting = bytearray()

    def write(data: bytes, least: int = PIECE_BYTES) -> None:
        waiting.extend(data)
        if len(waiting) >= least:
            device.send(Data(bytes(waiting)))
            waiting.clear()

    writer = CpioWriter(write, is_exact=True)
    writer.add_file_or_folder(folder, f"{LAYERS}/{name}")
    writer.close()
    write(b"", least=1)
    device.send(Data(b""))


def install_image_layers() -> None:
    """Move the image layers from the guest's boot archives into the directory where nodes look for layers."""
    STORE.create_directories()
    for folder in sorted(Path(LAYERS).glob("*")):
        for path, name, value in msgspec.msgpack.decode(
            (folder / ATTRIBUTES).read_bytes(), type=prepared(Attributes)
        ):
            os.setxattr(folder / os.fsdecode(path), name, value, follow_symlinks=False)
        folder.rename(STORE.root / folder.name)
