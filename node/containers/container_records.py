"""Container records, kept in the node's local store so that they survive a restart of the node."""

import re
from collections.abc import Callable, Sequence

import msgspec

from shoal.kvstore.store import Compare, Delete, Put, Transaction, absent

from ..errors import Conflict, InvalidParameter, NotFound
from ..model.container import ContainerRecord
from ..model.ids import ALIAS_LABEL, NAME_PATTERN
from ..model.link import link_names_by_target, with_link_target_renamed
from ..model.mount import VolumeRecord
from ..model.network import PublishedPort
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import View
from . import volume_records

CONTAINERS_MAX = 10_000
"""The maximum number of containers on one node."""


class ContainerRecordStore:
    """Finds, adds, changes and removes container records."""

    def __init__(self, cache: StoreCache) -> None:
        self._cache = cache

    def all_newest_first(self) -> list[ContainerRecord]:
        """Return all containers, the newest first, as `docker ps` lists them."""
        return sorted(self._cache.view.containers.values(), key=lambda c: (c.created, c.id), reverse=True)

    def stored_ids(self) -> set[str]:
        """Return the ids of all containers in the store, including those with unreadable records.

        Cleanup code must not delete the files of any of these containers.
        """
        view = self._cache.view
        return {*view.containers, *(key.removeprefix(keys.CONTAINERS) for key in view.undecodable)}

    def get(self, identity: str) -> ContainerRecord | None:
        """Return the container with this full id; None if it has been removed."""
        return self._cache.view.containers.get(identity)

    def find(self, term: str) -> ContainerRecord:
        """Look up a container by id, id prefix, name, alias, or a `--link` name such as "web/store".

        Raises NotFound if nothing matches, and InvalidParameter if an id prefix is ambiguous.
        """
        containers = self._cache.view.containers
        if term in containers:
            return containers[term]
        name = term.removeprefix("/")
        for container in containers.values():
            if container.name == name:
                return container
        for container in containers.values():
            if name and container.spec.labels.get(ALIAS_LABEL) == name:
                return container
        if "/" in name and (linked := self._link_target(name)) is not None:
            return linked
        begun = [container for container in containers.values() if term and container.id.startswith(term)]
        if len(begun) > 1:
            raise InvalidParameter(f"multiple IDs found with provided prefix: {term}")
        if not begun:
            raise NotFound(f"No such container: {term}")
        return begun[0]

    def _link_target(self, name: str) -> ContainerRecord | None:
        """Return the container that a `--link` name of the form "CONTAINER/ALIAS" points to, or None."""
        named = link_names_by_target(self._cache.view.containers.values())
        return next((self.get(target) for target, names in named.items() if name in names), None)

    async def add(self, container: ContainerRecord, volumes: Sequence[VolumeRecord]) -> list[VolumeRecord]:
        """Save the records of a new container and its volumes in one transaction.

        Returns the volumes that did not exist before. Raises Conflict, for example if the name is taken.
        """
        new: list[VolumeRecord] = []

        def build_transaction(view: View) -> Transaction:
            if len(view.containers) >= CONTAINERS_MAX:
                raise Conflict(f"this host holds {CONTAINERS_MAX} containers already; remove some first")
            _check_name_free(view, container.name)
            new[:] = [volume for volume in volumes if volume.name not in view.volumes]
            compares, operations = volume_records.store_changes_to_add_volumes(view, volumes)
            key = keys.CONTAINERS + container.id
            return Transaction((absent(key), *compares), (Put(key, encode(container)), *operations))

        await self._cache.commit_change(build_transaction)
        return new

    async def update_record(
        self, identity: str, edit: Callable[[ContainerRecord], ContainerRecord]
    ) -> ContainerRecord:
        """Replace a container's record with ``edit(record)``, and return the result. Raises NotFound."""
        edited: list[ContainerRecord] = []

        def build_transaction(view: View) -> Transaction:
            running = view.containers.get(identity)
            if running is None:
                raise NotFound(f"No such container: {identity}")
            edited[:] = [edit(running)]
            key = keys.CONTAINERS + identity
            return Transaction((Compare(key, view.revision_of_key(key)),), (Put(key, encode(edited[0])),))

        await self._cache.commit_change(build_transaction)
        return edited[0]

    async def change_state(self, identity: str, **fields: object) -> ContainerRecord:
        """Change fields of a container's state. Raises NotFound, Unavailable."""
        return await self.update_record(
            identity,
            lambda container: msgspec.structs.replace(
                container, state=msgspec.structs.replace(container.state, **fields)
            ),
        )

    async def record_start(
        self, identity: str, *, pid: int, ports: tuple[PublishedPort, ...], started: str, restarts: int
    ) -> ContainerRecord:
        """Record in the store that a container is running.

        Raises Unavailable if the write fails. The caller must then stop the container.
        """
        return await self.change_state(
            identity,
            status="running",
            exit_code=0,
            error="",
            limitation="",
            out_of_memory=False,
            pid=pid,
            ports=ports,
            started=started,
            restarts=restarts,
            stopped_by_user=False,
        )

    async def save_inherited_hostname(self, identity: str, hostname: str) -> ContainerRecord:
        """Record the hostname that a container with `--network container:OTHER` inherits from OTHER."""
        return await self.update_record(
            identity,
            lambda c: msgspec.structs.replace(c, spec=msgspec.structs.replace(c.spec, hostname=hostname)),
        )

    async def remove_link(self, identity: str, alias: str) -> ContainerRecord:
        """Remove the link with this alias from a container."""

        def edit(container: ContainerRecord) -> ContainerRecord:
            links = tuple(link for link in container.links if link.alias != alias)
            return msgspec.structs.replace(container, links=links)

        return await self.update_record(identity, edit)

    async def rename(self, identity: str, name: str) -> None:
        """Rename a container, and update the links to it. Raises Conflict, InvalidParameter."""
        check_name(name, shown=f"/{name}")

        def build_transaction(view: View) -> Transaction:
            running = view.containers.get(identity)
            if running is None:
                raise NotFound(f"No such container: {identity}")
            _check_name_free(view, name)
            changed = [msgspec.structs.replace(running, name=name)]
            changed += [
                with_link_target_renamed(other, identity, name)
                for other in view.containers.values()
                if any(link.target == identity for link in other.links)
            ]
            entries = [(keys.CONTAINERS + container.id, container) for container in changed]
            return Transaction(
                tuple(Compare(key, view.revision_of_key(key)) for key, _ in entries),
                tuple(Put(key, encode(container)) for key, container in entries),
            )

        await self._cache.commit_change(build_transaction)

    async def remove(self, identity: str, *, volumes: bool) -> list[VolumeRecord]:
        """Remove a container's record, if it exists, and return the volumes that were removed with it.

        If ``volumes`` is set, its anonymous volumes are removed too, unless another container mounts them.
        """
        removed: list[VolumeRecord] = []

        def build_transaction(view: View) -> Transaction:
            container = view.containers.get(identity)
            if container is None:
                return Transaction((), ())
            removed[:] = volume_records.unshared_anonymous_volumes(view, container) if volumes else []
            compares, operations = volume_records.store_changes_to_remove_volumes(view, removed)
            return Transaction(compares, (Delete(keys.CONTAINERS + identity), *operations))

        await self._cache.commit_change(build_transaction)
        return removed


def check_name(name: str, shown: str = "") -> None:
    """Raise InvalidParameter if Docker would reject this container name (moby: daemon/names.go).

    ``shown``, if given, replaces the name in the error message.
    """
    if not re.fullmatch(f"{NAME_PATTERN}+", name):
        raise InvalidParameter(f"Invalid container name ({shown or name}), only {NAME_PATTERN} are allowed")


def _check_name_free(view: View, name: str) -> None:
    for other in view.containers.values():
        if other.name == name:
            raise Conflict(
                f'Conflict. The container name "/{name}" is already in use by container "{other.id}". '
                "You have to remove (or rename) that container to be able to reuse that name."
            )
