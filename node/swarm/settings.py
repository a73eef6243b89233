"""The swarm's own settings, and changes to them: `docker swarm update`, `ca` and `join-token --rotate`.

A swarm whose nodes were started together, as by `shoal up`, has no stored settings at first. Until a user
changes the settings, they are derived from the nodes' config.
"""

import hashlib
import random
from base64 import b64encode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec
from msgspec.structs import replace

from shoal.kvstore.store import Compare, Put, Transaction
from shoal.system.decoding import prepared

from .. import errors
from ..config import NodeConfig
from ..errors import InvalidParameter
from ..interfaces import Clock, SwarmStoreProvider
from ..model.choices import next_choice_key, record_choice
from ..model.join_token import JoinTokens, ca_certificate_fingerprint, new_secret, to_base36
from ..model.member import Role
from ..model.swarm import SwarmRecord, SwarmSpec
from ..model.times import NANOSECONDS, NEVER, format_rfc3339
from ..state import keys, swarm_errors
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import View

EXPIRY_MIN_NS = 3600 * NANOSECONDS
KEYS = keys.SWARM, keys.JOIN_TOKENS
UNLOCK_PREFIX, UNLOCK_BYTES = "SWMKEY-1-", 32
FIXED_AUTHORITY = (
    "the authority of this swarm signs the certificates of all connections, and is not replaced: "
    "form a swarm with `docker swarm init` to try this"
)
FIELDS_WITH_VALID_ZERO = ("TaskHistoryRetentionLimit", "KeepOldSnapshots", "AutoLockManagers")
"""Fields where 0 and False are real values. Elsewhere they mean "unchanged" (moby: convert/swarm.go)."""


@dataclass(eq=False, repr=False)
class SwarmSettingsEditor:
    """Reads and updates the swarm's record: its spec, CA, join tokens and unlock key."""

    _config: NodeConfig
    _cache: StoreCache
    _stores: SwarmStoreProvider
    _clock: Clock
    key_rng: random.Random
    """Generates join tokens and unlock keys, so it must be unpredictable."""

    @property
    def swarm_record(self) -> SwarmRecord:
        """The record with the swarm's settings.

        If the store has none, it is built from this node's config.
        """
        view, config = self._cache.view, self._config
        if view.swarm is not None:
            return view.swarm
        # The ingress network is as old as the swarm and is never removed, so it lends its id and date.
        ingress = next((network for network in view.networks.values() if network.ingress), None)
        created = ingress.created if ingress is not None else NEVER
        return SwarmRecord(
            id=ingress.id if ingress is not None else "",
            created=created,
            updated=created,
            address_pools=config.default_addr_pool,
            subnet_size=config.default_addr_pool_mask_length,
            data_port=config.data_port,
            authority=self._stores.configured_ca_certificate(),
        )

    @property
    def join_tokens(self) -> JoinTokens | None:
        """The swarm's join tokens; None if the swarm uses TLS and has no tokens yet.

        A swarm without TLS keeps no secrets, so its initial tokens are derived from its id.
        """
        swarm, stored = self.swarm_record, self._cache.view.join_tokens
        if stored is not None or self._stores.configured_ca_certificate():
            return stored
        worker, manager = (
            to_base36(int.from_bytes(hashlib.sha256(f"{role} {swarm.id}".encode()).digest()[:16]), 25)
            for role in ("worker", "manager")
        )
        return JoinTokens(ca_certificate_fingerprint(swarm.authority.encode()), worker, manager)

    @property
    def version(self) -> int:
        """The store revision of the swarm's settings. Clients send it with updates, to detect stale ones."""
        view = self._cache.view
        return max(view.revision_of_key(key) for key in KEYS)

    async def update_spec(
        self, version: int, changes: Mapping[str, Any], roles: Sequence[Role] = (), *, renew_key: bool = False
    ) -> None:
        """Merge ``changes`` into the swarm's spec, and rotate the join tokens of ``roles``.

        ``renew_key`` also rotates the managers' unlock key. Raises NodeError.
        """
        spec, authority = merge_swarm_spec(self.swarm_record.spec, changes), ""
        if spec.ca_config.force_rotate != self.swarm_record.spec.ca_config.force_rotate:
            if self.swarm_record.authority == self._stores.configured_ca_certificate():
                raise errors.NotImplemented(FIXED_AUTHORITY)
            authority = self._stores.create_certificate_authority("swarm")

        def build_transaction(view: View) -> Transaction:
            before = self.swarm_record
            if version != self.version:
                raise swarm_errors.unknown_error(swarm_errors.OUT_OF_SEQUENCE)
            view.require_decodable_records(*KEYS)
            after = replace(
                before,
                spec=spec,
                authority=authority or before.authority,
                updated=format_rfc3339(self._clock.wall()),
                unlock_key=self.unlock_key(before, spec, renew=renew_key),
            )
            tokens = self.join_tokens or self.generate_join_tokens(before)
            tokens = replace(tokens, **{role: new_secret(self.key_rng) for role in roles})
            if authority:
                tokens = replace(tokens, authority=ca_certificate_fingerprint(authority.encode()))
            seen = tuple(Compare(key, view.revision_of_key(key)) for key in KEYS)
            return Transaction(seen, (Put(keys.SWARM, encode(after)), Put(keys.JOIN_TOKENS, encode(tokens))))

        await self._cache.commit_change(build_transaction)

    def generate_join_tokens(self, swarm: SwarmRecord) -> JoinTokens:
        """Make the join tokens of a new swarm."""
        worker, manager = new_secret(self.key_rng), new_secret(self.key_rng)
        return JoinTokens(ca_certificate_fingerprint(swarm.authority.encode()), worker, manager)

    def unlock_key(self, before: SwarmRecord, spec: SwarmSpec, *, renew: bool = False) -> str:
        """Return the key that unlocks managers after a restart; "" if autolock is off.

        The format is Docker's (swarmkit: manager/encryption, HumanReadableKey).
        """
        if not spec.encryption_config.auto_lock_managers:
            return ""
        if before.unlock_key and not renew:
            return before.unlock_key
        key = UNLOCK_PREFIX + b64encode(self.key_rng.randbytes(UNLOCK_BYTES)).decode().rstrip("=")
        return record_choice(self.key_rng, next_choice_key(self.key_rng, "unlock key"), key)


def merge_swarm_spec(spec: SwarmSpec, changes: Mapping[str, Any]) -> SwarmSpec:
    """Return the spec updated with the fields that the client sent. Raises InvalidParameter."""
    if isinstance(authority := changes.get("CAConfig"), Mapping) and authority.get("SigningCACert"):
        raise errors.NotImplemented("a swarm cannot take a given authority: leave out --ca-cert and --ca-key")
    try:
        changed = msgspec.convert(_merge_fields(msgspec.to_builtins(spec), changes), prepared(SwarmSpec))
    except msgspec.ValidationError as error:
        raise InvalidParameter(f"invalid spec of the swarm: {error}") from None
    if changed.ca_config.node_cert_expiry < EXPIRY_MIN_NS:
        raise swarm_errors.invalid_argument_error("minimum certificate expiry time is: 1h0m0s")
    return changed


def _merge_fields(before: dict[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    after = dict(before)
    for key, value in changes.items():
        if isinstance(value, Mapping) and isinstance(before.get(key), dict) and key != "Labels":
            after[key] = _merge_fields(before[key], value)
        elif value or (key in FIELDS_WITH_VALID_ZERO and value is not None):
            after[key] = value
    return after


def unlock_key_digest(unlock_key: str) -> str:
    """Return the SHA-256 digest of a swarm's unlock key, or "" if the key is empty.

    A node saves this digest instead of the key itself.
    """
    return hashlib.sha256(unlock_key.encode()).hexdigest() if unlock_key else ""
