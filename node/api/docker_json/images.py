"""Builds the JSON of images for `docker images`, `inspect`, `history` and `df` (moby: api/types/image)."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from ...images.content import UnusedImageCacheEntry
from ...model import times
from ...model.image import ImageRecord, short_digest, to_epoch_seconds
from ...runtime.catalogue import all_layers, image_size_bytes
from .containers import STORAGE_DRIVER


def render_image_list_entry(image: ImageRecord) -> dict[str, Any]:
    """Build one element of GET /images/json."""
    return {
        "Containers": -1,
        "Created": int(image.created_s),
        "Id": image.id,
        "Labels": image.container_defaults.labels or None,
        "ParentId": image.parent,
        "RepoDigests": image.digests,
        "RepoTags": image.tags,
        "SharedSize": -1,
        "Size": image_size_bytes(image),
    }


def render_image_inspect(image: ImageRecord, architecture: str) -> dict[str, Any]:
    """Build the response to GET /images/{name}/json."""
    description = image.parsed_oci_config
    return {
        "Id": image.id,
        "RepoTags": image.tags,
        "RepoDigests": image.digests,
        "Parent": image.parent,
        "Comment": description.comment,
        "Created": description.created if image.created_s else times.format_rfc3339(0),
        "DockerVersion": "",
        "Author": description.author,
        "Config": image.container_defaults,
        "Architecture": architecture,
        **({"Variant": description.variant} if description.variant else {}),
        "Os": description.os,
        "Size": image_size_bytes(image),
        "GraphDriver": {"Data": None, "Name": STORAGE_DRIVER},
        "RootFS": {"Type": "layers", "Layers": [layer.id for layer in all_layers(image)]},
        "Metadata": {"LastTagTime": times.NEVER},
    }


def render_image_history(image: ImageRecord) -> list[dict[str, Any]]:
    """Build the response to GET /images/{name}/history."""
    sizes, steps = (layer.size for layer in all_layers(image)), image.parsed_oci_config.history
    return [
        {
            "Id": image.id if number == len(steps) else "<missing>",
            "Created": int(to_epoch_seconds(step.created)),
            "CreatedBy": step.created_by,
            "Tags": image.tags if number == len(steps) else None,
            "Size": 0 if step.empty_layer else next(sizes, 0),
            "Comment": step.comment,
        }
        for number, step in enumerate(steps, start=1)
    ][::-1]


def disk_usage(
    images: Sequence[ImageRecord], used: Sequence[str], cache: Sequence[UnusedImageCacheEntry]
) -> dict[str, Any]:
    """Build the image and build cache sections of the response to `docker system df`.

    ``used`` has one image id for each container. Built-in images cannot be pruned, so their size is reported
    as shared, and is not included in the total (LayersSize).
    """
    sharers = Counter(layer for image in images for layer in set(image.layers))
    return {
        "LayersSize": sum(layer.size for layer in sharers),
        "Images": [
            {
                **render_image_list_entry(image),
                "Containers": used.count(image.id),
                "SharedSize": sum(layer.size for layer in all_layers(image) if sharers[layer] != 1),
            }
            for image in images
        ],
        "BuildCache": [
            {
                "ID": short_digest(entry.id),
                "Type": "regular",
                "Description": "no host uses it",
                "InUse": False,
                "Shared": False,
                "Size": entry.size,
                "CreatedAt": times.format_rfc3339(entry.created_s),
                "UsageCount": 1,
            }
            for entry in cache
        ],
    }
