"""Chooses the image for a platform from an index (opencontainers/image-spec, image-index.md)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from ...errors import NotFound
from ...model.image import Platform, parse_image_document
from ...model.visible import escape_control_characters
from .manifests import CONFIG_TYPES, Descriptor, Manifest

MANIFESTS_MAX = 16
"""How many entries of an index, and of indexes in it, one search reads."""
_ALSO_RUNS = {"linux/amd64": "linux/386", "linux/arm64": "linux/arm/v8"}


class ManifestSource(Protocol):
    """A registry or an archive, as the source of the documents that an index names."""

    async def fetch_manifest(self, version: str) -> tuple[Descriptor, Manifest]:
        """Return the manifest or index with this digest."""

    async def fetch_image_config(self, manifest: Manifest) -> bytes:
        """Return the configuration of an image."""


def runnable_platforms(native: str) -> list[str]:
    """Return the platforms whose images run on the platform ``native``, the best first."""
    return [native, _ALSO_RUNS.get(native, native)]


async def manifest_for_platform(source: ManifestSource, index: Manifest, wanted: Sequence[str]) -> Manifest:
    """Fetch the manifest that best fits the ``wanted`` platforms from a multi-platform image index.

    ``wanted`` is in order of preference. Nested indexes and entries without a platform are searched too
    (image-spec, image-index.md).
    """
    offered = [child.platform for child in index.manifests if child.platform]
    entries = _index_entries_for_platforms(index, wanted)
    for _ in range(MANIFESTS_MAX):
        if not entries:
            break
        _, manifest = await source.fetch_manifest((entry := entries.pop(0)).digest)
        if manifest.manifests:
            offered += [child.platform for child in manifest.manifests if child.platform]
            entries[:0] = _index_entries_for_platforms(manifest, wanted)
        elif entry.platform:
            return manifest
        elif manifest.config and manifest.config.media_type in (
            "",
            *CONFIG_TYPES,
        ):  # else a signature or such
            offered.append(
                image_platform := parse_image_document(await source.fetch_image_config(manifest)).platform
            )
            if any(map(image_platform.runs_on_platform, wanted)):
                return manifest
    others = ", ".join(
        dict.fromkeys(str(platform) for platform in offered if platform.os not in ("", "unknown"))
    )
    unread = f"; only {MANIFESTS_MAX} entries were read" if entries else ""
    raise NotFound(
        f"no matching manifest for {wanted[0]} in the manifest list entries: "
        f"there is {escape_control_characters(others[:500]) or 'no image'}{unread}"
    )


def _index_entries_for_platforms(index: Manifest, wanted: Sequence[str]) -> list[Descriptor]:
    """List the manifests of a multi-platform image that may suit the ``wanted`` platforms, best first.

    Manifests that declare no platform come last.
    """
    entries = []
    for platform in wanted:
        fitting = [
            entry for entry in index.manifests if entry.platform and entry.platform.runs_on_platform(platform)
        ]
        entries += sorted(
            fitting, key=lambda entry: (entry.platform or Platform()).variant_sort_key(platform)
        )
    return entries + [entry for entry in index.manifests if not entry.platform]
