"""Chooses the image for a platform from an index (opencontainers/image-spec, image-index.md)."""

from collections.abc import Sequence
from typing import Protocol

from ...errors import NotFound
from ...images.content import NotAnImage
from ...model.image import Platform, parse_image_document
from ...model.visible import escape_control_characters
from .manifests import Descriptor, Manifest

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
    (image-spec, image-index.md). Raises NotAnImage if the index has only artifacts, and otherwise NotFound.
    """
    offered = _platforms_of_images(index)
    entries = _index_entries_for_platforms(index, wanted)
    for _ in range(MANIFESTS_MAX):
        if not entries:
            break
        _, manifest = await source.fetch_manifest((entry := entries.pop(0)).digest)
        if manifest.manifests:
            offered += _platforms_of_images(manifest)
            entries[:0] = _index_entries_for_platforms(manifest, wanted)
        elif not manifest.is_image:
            if entry.platform and entry.platform in offered:
                offered.remove(entry.platform)
        elif entry.platform:
            return manifest
        else:
            offered.append(
                image_platform := parse_image_document(await source.fetch_image_config(manifest)).platform
            )
            if any(map(image_platform.runs_on_platform, wanted)):
                return manifest
    others = ", ".join(
        dict.fromkeys(str(platform) for platform in offered if platform.os not in ("", "unknown"))
    )
    unread = f"; only {MANIFESTS_MAX} entries were read" if entries else ""
    raise (NotFound if others or unread else NotAnImage)(
        f"no matching manifest for {wanted[0]} in the manifest list entries: "
        f"there is {escape_control_characters(others[:500]) or 'no image'}{unread}"
    )


def _platforms_of_images(index: Manifest) -> list[Platform]:
    return [entry.platform for entry in index.manifests if entry.platform and not entry.names_artifact]


def _index_entries_for_platforms(index: Manifest, wanted: Sequence[str]) -> list[Descriptor]:
    """List the manifests of a multi-platform image that may suit the ``wanted`` platforms, best first.

    Manifests that declare no platform come last.
    """
    entries, candidates = [], [entry for entry in index.manifests if not entry.names_artifact]
    for platform in dict.fromkeys(wanted):
        fitting = [
            entry for entry in candidates if entry.platform and entry.platform.runs_on_platform(platform)
        ]
        entries += sorted(
            fitting, key=lambda entry: (entry.platform or Platform()).variant_sort_key(platform)
        )
    return entries + [entry for entry in candidates if not entry.platform]
