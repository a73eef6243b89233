"""Implements `docker secret` and `docker config`: files that the swarm keeps for its services' tasks.

Both are immutable, except for their labels. Source: swarmkit, manager/controlapi/secret.go.
"""

import random
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from shoal.kvstore.store import VALUE_BYTES_MAX, Compare, Delete, Put, Transaction, absent

from ..errors import Unavailable
from ..interfaces import Clock
from ..model.choices import new_id
from ..model.ids import random_swarm_object_id
from ..model.service import ConfigRecord, SecretRecord
from ..model.times import format_rfc3339
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.swarm_errors import (
    OUT_OF_SEQUENCE,
    already_exists_error,
    invalid_argument_error,
    not_found,
    unknown_error,
)
from ..state.view import View
from .lookup import find, sorted_by_id
from .references import services_using_secret_or_config
from .secret_access import SecretKeyManager

SharedFile = SecretRecord | ConfigRecord

SECRET_BYTES_MAX = 500 * 1024
"""Exclusive limit on the size of a secret."""
CONFIG_BYTES_MAX = 750 * 1024
"""Exclusive limit on the size of a config. The engine's 1000 KiB would not fit in one store record."""
NAME_MAX = 64

_NAME = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9_.-]*[a-zA-Z0-9])?")


@dataclass(eq=False, repr=False)
class SecretOrConfigBackend:
    """The backend of `docker secret` or `docker config`, depending on ``kind``: "secret" or "config".

    ``_access`` encrypts and decrypts secrets, and is None for configs. ``_cache`` returns the swarm's store
    cache, or raises Unavailable if this node is not a manager.
    """

    _cache: Callable[[], StoreCache]
    _kind: str
    _clock: Clock
    _rng: random.Random
    _access: SecretKeyManager | None = None

    def list(self) -> Sequence[SharedFile]:
        """Return all secrets or configs, sorted by id. Raises Unavailable."""
        return sorted_by_id(_records_of_kind(self._cache().view, self._kind))

    def find(self, term: str) -> SharedFile:
        """Find a secret or config by id, name or id prefix.

        Raises NotFound, InvalidParameter, Unavailable.
        """
        return find(self._kind, self.list(), term, lambda record: record.name)

    def version_of(self, record: SharedFile) -> int:
        """Return a secret's or config's version for optimistic locking: the revision of its last change."""
        return self._cache().view.revision_of_key(store_key_of(record))

    async def create(self, spec: SharedFile) -> str:
        """Create a secret or config, and return its id. Raises NodeError.

        ``spec`` has no id and no timestamps yet, and its data is plaintext.
        """
        cache, now = self._cache(), format_rfc3339(self._clock.wall())
        _check_spec(self._kind, spec)
        identity = new_id(self._rng, random_swarm_object_id, f"{self._kind} {spec.name}")
        record = replace(spec, id=identity, created=now, updated=now)
        further: tuple[Put, ...] = ()
        if isinstance(record, SecretRecord) and self._access is not None:
            record, further = self._access.encrypt_secret(record, secret_or_config_data(record))
        await cache.commit_change(
            partial(_build_create_transaction, record=record, kind=self._kind, further=further)
        )
        return record.id

    async def update_labels(self, term: str, version: int, spec: SharedFile) -> None:
        """Change a secret's or config's labels. Raises NodeError, for example if ``version`` is outdated."""
        cache, now = self._cache(), format_rfc3339(self._clock.wall())
        record = self.find(term)
        if spec.name != record.name or (
            secret_or_config_data(spec) and secret_or_config_data(spec) != self._read_plaintext(record)
        ):
            raise invalid_argument_error("only updates to Labels are allowed")
        after = replace(record, labels=spec.labels, updated=now)
        await cache.commit_change(
            partial(_build_update_transaction, record=after, version=version, kind=self._kind)
        )

    def _read_plaintext(self, record: SharedFile) -> bytes:
        """Return a secret's or config's plaintext.

        Raises Unavailable if this manager has not yet received the key that decrypts the secret.
        """
        if not isinstance(record, SecretRecord) or self._access is None:
            return secret_or_config_data(record)
        if (data := self._access.read(record)) is None:
            raise Unavailable(f"this manager cannot read secret {record.name} yet: try again in a moment")
        return data

    async def remove(self, term: str) -> None:
        """Remove a secret or config, unless a service uses it. Raises NodeError."""
        record = self.find(term)
        await self._cache().commit_change(partial(_build_remove_transaction, record=record, kind=self._kind))


def secret_or_config_data(record: SharedFile) -> bytes:
    """Return the data of a secret or config. For a stored secret, the data is still encrypted."""
    return record.sealed if isinstance(record, SecretRecord) else record.data


def store_key_of(record: SharedFile) -> str:
    """Return the store key of a secret or config."""
    return (keys.SECRETS if isinstance(record, SecretRecord) else keys.CONFIGS) + record.id


def _records_of_kind(view: View, kind: str) -> Mapping[str, SharedFile]:
    return view.services.secrets if kind == "secret" else view.services.configs


def _check_spec(kind: str, spec: SharedFile) -> None:
    """Validate the name, driver and size of a new secret or config. Raises InvalidParameter, Failed."""
    if not spec.name:
        raise invalid_argument_error("name must be provided")
    if len(spec.name) > NAME_MAX or not _NAME.fullmatch(spec.name):
        raise invalid_argument_error(
            f"invalid name, only {NAME_MAX} [a-zA-Z0-9-_.] characters allowed, "
            "and the start and end character must be [a-zA-Z0-9]"
        )
    if isinstance(spec, SecretRecord) and spec.driver is not None:
        raise unknown_error(f'plugin "{spec.driver.get("Name", "")}" not found')
    bytes_max = SECRET_BYTES_MAX if kind == "secret" else CONFIG_BYTES_MAX
    if not 0 < len(secret_or_config_data(spec)) < bytes_max:
        raise invalid_argument_error(f"{kind} data must be larger than 0 and less than {bytes_max} bytes")


def _build_create_transaction(
    view: View, record: SharedFile, kind: str, further: tuple[Put, ...]
) -> Transaction:
    if any(other.name == record.name for other in _records_of_kind(view, kind).values()):
        raise already_exists_error(f"{kind} {record.name} already exists")
    written = _build_write_transaction(view, record, absent(store_key_of(record)))
    return Transaction(written.compares, (*written.operations, *further))


def _build_update_transaction(view: View, record: SharedFile, version: int, kind: str) -> Transaction:
    if record.id not in _records_of_kind(view, kind):
        raise not_found(f"{kind} {record.id} not found")
    if view.revision_of_key(store_key_of(record)) != version:
        raise unknown_error(OUT_OF_SEQUENCE)
    return _build_write_transaction(view, record, Compare(store_key_of(record), version))


def _build_write_transaction(view: View, record: SharedFile, compare: Compare) -> Transaction:
    """Build the transaction that stores a secret or config.

    It also rewrites a guard key that all such transactions share. Concurrent writers therefore conflict,
    which keeps names unique.
    """
    value = encode(record)
    if len(value) >= VALUE_BYTES_MAX - len(keys.SERVICES_GUARD):
        raise invalid_argument_error(
            f"{record.name} has too many labels: send less than {VALUE_BYTES_MAX} bytes in all"
        )
    guard, put = _guard_against_concurrent_changes(view)
    return Transaction((compare, guard), (Put(store_key_of(record), value), put))


def _build_remove_transaction(view: View, record: SharedFile, kind: str) -> Transaction:
    """Build the transaction that removes a secret or config, or raise an error if a service uses it.

    The commit fails if a service starts using it in the meantime.
    """
    if record.id not in _records_of_kind(view, kind):
        raise not_found(f"could not find {kind} {record.id}")
    if users := [service.spec.name for service in services_using_secret_or_config(view.services, record.id)]:
        noun = "service" if len(users) == 1 else "services"
        raise invalid_argument_error(
            f"{kind} '{record.name}' is in use by the following {noun}: {', '.join(users)}"
        )
    guard, put = _guard_against_concurrent_changes(view)
    return Transaction((guard,), (Delete(store_key_of(record)), put))


def _guard_against_concurrent_changes(view: View) -> tuple[Compare, Put]:
    last = str(view.last_allocated_vni_or_port(keys.SERVICES_GUARD)).encode()
    return Compare(keys.SERVICES_GUARD, view.revision_of_key(keys.SERVICES_GUARD)), Put(
        keys.SERVICES_GUARD, last
    )
