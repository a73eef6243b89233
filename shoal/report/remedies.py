"""Names what would have prevented a loss: a volume, or a setting that the database's record knows."""

from collections.abc import Collection, Iterator

from shoal.databases.catalog import SYSTEMS
from shoal.databases.record import Occasion
from shoal.scenario.results.stores import StoreResult, join_names


def remedies_for(store: StoreResult, occasions: Collection[Occasion], hit: Collection[str]) -> list[str]:
    """Return a sentence for each setting that explains a loss on these occasions. The faults have ``hit``."""
    sentences = [*_unkept_data(store, occasions, hit)]
    if store.system not in SYSTEMS:  # the result is from a Shoal that has more records
        return sentences
    for name in [name for name in store.settings if name in hit] or store.settings:
        settings = {**store.settings[name], "consistency": store.consistency}
        sentences += SYSTEMS[store.system].remedies(settings, occasions)
    return list(dict.fromkeys(sentences))


def _unkept_data(store: StoreResult, occasions: Collection[Occasion], hit: Collection[str]) -> Iterator[str]:
    containers: dict[str, list[str]] = {}
    for place in store.places:
        is_lost = place.storage == "memory" or ("replacement" in occasions and place.storage != "volume")
        if is_lost and place.container in hit:
            containers.setdefault(place.folder, []).append(place.container)
    for folder, names in containers.items():
        yield f"The data of {join_names(names)} lie in {folder}, outside every named volume: mount one there."
