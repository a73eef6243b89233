"""Defines what a run has learned about the servers behind a ready client."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Literal

import msgspec

type Storage = Literal["volume", "anonymous volume", "container", "memory"]
"""What lies behind a folder. Only a "volume", named or a bind mount, outlasts `docker compose down`."""
_NOT_KEPT: dict[Storage, str] = {
    "anonymous volume": "outside every named volume, so `docker compose down` and `up` lose them",
    "container": "outside every volume, so `docker compose down` and `up` lose them",
    "memory": "a tmpfs, so each restart loses them",
}


class DataPlace(msgspec.Struct, frozen=True, kw_only=True):
    """A folder in which a server really keeps its data."""

    container: str
    folder: str
    mount_point: str
    """"/" if the folder lies among the container's own files."""
    storage: Storage
    misses_data_key: bool = False
    """Whether the scenario gives the container `data` folders, and this folder lies in none of them."""


class Failover(msgspec.Struct, frozen=True, kw_only=True):
    """A change of the primary of a store, or of one of its shards."""

    old: str
    new: str
    since: float
    """When Shoal last saw the old primary in its role."""
    at: float
    """When Shoal first saw the new primary in its role."""


class StoreResult(msgspec.Struct, frozen=True, kw_only=True):
    """The servers that had the store of a workload."""

    system: str
    consistency: str
    members: tuple[str, ...]
    holders: tuple[str, ...] = ()
    """The members that were seen to hold data of the store."""
    shards: int = 1
    has_primary: bool = False
    """Whether the store is replicated, and each shard has one primary."""
    failovers: tuple[Failover, ...] = ()
    """Shoal asks the members after each fault, so it misses a change that was undone in between."""
    places: tuple[DataPlace, ...] = ()
    settings: dict[str, dict[str, str]] = {}
    """By member: the settings that decide whether it can lose a write."""

    @property
    def name(self) -> str:
        """The system and its members, as in "redis (r1, r2)"."""
        return f"{self.system} ({', '.join(self.members)})"

    def describe_holders(self) -> Iterator[str]:
        """Yield a sentence on which members held data, if the store has several members."""
        if len(self.members) < 2 or not self.holders:
            return
        shards = f", in {self.shards} shards" if self.shards > 1 else ""
        others = [name for name in self.members if name not in self.holders]
        rest = f"; no data were seen in {join_names(others)}" if others else ""
        yield f"data were seen in {join_names(self.holders)}{shards}{rest}"

    def describe_unkept_data(self) -> Iterator[str]:
        """Yield a sentence for each folder with data that a new container would not have."""
        containers: dict[tuple[str, Storage], list[str]] = {}
        for place in self.places:
            if place.storage in _NOT_KEPT:
                containers.setdefault((place.folder, place.storage), []).append(place.container)
        for (folder, storage), names in containers.items():
            yield f"the data of {join_names(names)} lie in {folder}, {_NOT_KEPT[storage]}"


def peers_of_members(members: Collection[str], calls: Iterable[tuple[str, str]]) -> set[str]:
    """Return the other containers that talk with several members, as whatever decides a failover must."""
    partners: dict[str, set[str]] = {}
    for caller, callee in calls:
        for name, partner in ((caller, callee), (callee, caller)):
            if partner in members and name not in members:
                partners.setdefault(name, set()).add(partner)
    return {name for name, reached in partners.items() if len(reached) > 1}


def join_names(names: Sequence[str]) -> str:
    """Join names as in "a, b and c"."""
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))
