"""Chooses the layers that the store no longer keeps for later builds and loads.

A temporary cluster is deleted after each run, so no host needs the layers of a project between two runs.
The store therefore remembers which layers each build and load has used, and keeps the latest ones.
"""

import contextlib
from collections.abc import Collection, Iterator, Mapping, Sequence

from ...images.content import UnusedImageCacheEntry
from .store import LayerStore, LayerUse, NewerFormatError

VERSIONS_MAX = 2
"""How many versions of an image stay. With two, going back to the previous branch is still cached."""
UNUSED_BYTES_MAX = 5 << 30
"""The limit on the files of all unused layers."""
IN_USE_S = 24 * 3600
"""Layers of such recent use may exceed that limit, or a larger project would never be cached."""


def choose_old_layers(
    uses: Mapping[LayerUse, float], unused: Sequence[UnusedImageCacheEntry], now_s: float
) -> set[str]:
    """Return those of the ``unused`` layers that are to be deleted. ``uses`` has each use's Unix time."""
    current_s: dict[str, float] = {}
    for use in _current_uses(uses):
        for layer in use.layers:
            current_s.setdefault(layer, uses[use])
    replaced = {layer for use in uses for layer in use.layers} - current_s.keys()
    old, kept_bytes = set(), 0
    used_s = {layer: current_s.get(layer.id, layer.created_s) for layer in unused}
    for entry in sorted(unused, key=used_s.__getitem__, reverse=True):
        is_too_much = kept_bytes + entry.size > UNUSED_BYTES_MAX and used_s[entry] < now_s - IN_USE_S
        if entry.id in replaced or is_too_much:
            old.add(entry.id)
        else:
            kept_bytes += entry.size
    return old


def _current_uses(uses: Mapping[LayerUse, float]) -> Iterator[LayerUse]:
    """Yield the uses that newer versions of their image have not replaced, the latest first."""
    versions: dict[str, list[set[str]]] = {}
    for use in sorted(uses, key=uses.__getitem__, reverse=True):
        if all([_add_version(versions.setdefault(name, []), {*use.layers}) for name in use.series]):  # noqa: C419 - each series must count it
            yield use


def _add_version(versions: list[set[str]], layers: set[str]) -> bool:
    """Add a version to a series, and return False if the series is full.

    A failed build, or a load of a built image, has a part of a version's layers, and is no further version.
    """
    for version in versions:
        if layers <= version or version <= layers:
            version.update(layers)
            return True
    if has_room := len(versions) < VERSIONS_MAX:
        versions.append(layers)
    return has_room


def discard_old_layers(store: LayerStore, now_s: float) -> None:
    """Mark old layers for deletion, except those of any host's images and of pulled names.

    Raises OSError and NewerFormatError if it cannot tell what is needed.
    """
    uses, unused = store.recorded_uses(), [*_unused_layers(store, ())]
    if choose_old_layers(uses, unused, now_s):  # the pulled names take longer to read
        unused = [*_unused_layers(store, store.pulled_layers())]
        for identity in choose_old_layers(uses, unused, now_s):
            store.mark_for_deletion(identity, store.folder_for_digest("layer", identity))


def _unused_layers(store: LayerStore, pulled: Collection[str]) -> Iterator[UnusedImageCacheEntry]:
    for identity, folder in store.unneeded_folders():
        if identity.startswith("sha256:") and identity not in pulled:
            with contextlib.suppress(FileNotFoundError, NewerFormatError):  # gone, or not ours to delete
                size = store.read(identity).layer.size
                yield UnusedImageCacheEntry(identity, size, folder.stat().st_mtime)
