"""Tells which images of a run may be Shoal's imitations, and words the note on each."""

import os
from collections.abc import Iterable, Mapping
from dataclasses import replace

from shoal.cluster.record import require_running_cluster
from shoal.engines.live.images.wanted import WantedImage, is_wanted
from shoal.node.images.images import built_in_substitute_for
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.scenario.files.node_settings import MIRROR, has_internet, permitted_settings


def stand_in_for(use: WantedImage) -> catalogue.Image | None:
    """Return the imitation that can take an image's place; None if there is none, or the name asks for it."""
    image = built_in_substitute_for(name := parse_image_reference(use.name))
    return image if image and catalogue.is_stand_in(name, image) else None


def has_registry(settings: Mapping[str, str], cluster: str = "") -> bool:
    """Return whether a run may ask a registry. Without one, the user has chosen the built-in images.

    ``cluster`` is the running cluster of the run, if it has one already.
    """
    # The record of a connected cluster lacks the settings of its hosts, so the user's variables decide.
    if cluster and not (record := require_running_cluster(cluster)).is_remote:
        config = record.nodes[0].config
        return not record.is_simulated and bool(config.internet or config.registry_mirror)
    mirror = permitted_settings(settings).get("registry_mirror") or os.environ.get(MIRROR)
    is_offline = settings.get("internet", "").lower() == "false" or not has_internet()
    return bool(mirror) or not is_offline


def with_originals_for_services(used: Iterable[WantedImage]) -> list[WantedImage]:
    """Let the names in a Compose file mean the originals. Those in a scenario mean built-in images."""
    return [preferring_original(use) if use.is_of_service else use for use in used]


def preferring_original(use: WantedImage) -> WantedImage:
    """Return a use that takes an imitation only if the original cannot be had."""
    return replace(use, prefers_original=True) if stand_in_for(use) else use


def describe_stand_in(use: WantedImage, image: catalogue.Image) -> str:
    """Return the note for a report that the built-in ``image`` has stood in, with the way to the original."""
    pull = catalogue.pull_command(parse_image_reference(use.name), image)
    remedy = f'run "{pull}"' if is_wanted(use) else f'name a version, and run "{pull}:VERSION"'
    return (
        f"{use.name} is Shoal's built-in imitation, not the original. For that, {remedy} with your own engine"
    )
