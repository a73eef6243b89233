"""Creates the key ring of encrypted overlays, and rotates its keys while this node leads the swarm.

The keys are stored just before the first encrypted network, so a node that sees the network has them. When
the leader changes, the timer for the next rotation restarts (swarmkit: manager/keymanager/keymanager.go).
"""

import random
from dataclasses import dataclass
from functools import partial

from shoal.kvstore.store import Compare, Put, Transaction, absent

from ..errors import Unavailable
from ..interfaces import Clock, Telemetry
from ..model.encryption import KeyRing, is_encrypted
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import View
from .membership import Membership

RETRY_S = 1.0


@dataclass(eq=False, repr=False)
class OverlayKeyRotator:
    """Creates and periodically rotates the keys of encrypted overlay networks.

    ``_key_rng`` generates the keys, so it must be unpredictable.
    """

    _cache: StoreCache
    _membership: Membership
    _clock: Clock
    _key_rng: random.Random
    _telemetry: Telemetry
    _interval_s: float

    async def ensure_key_ring(self) -> None:
        """Create the key ring if the swarm has none yet. Raises Unavailable."""

        def build_transaction(view: View) -> Transaction:
            view.require_decodable_records(keys.NETWORK_KEYS)
            if view.key_ring is not None:
                return Transaction()
            ring = KeyRing.generate_initial_keys(self._key_rng)
            return Transaction((absent(keys.NETWORK_KEYS),), (Put(keys.NETWORK_KEYS, encode(ring)),))

        await self._cache.commit_change(build_transaction)

    async def rotate_periodically(self) -> None:
        """Rotate the keys once per interval while this node is the leader, until cancelled."""
        while True:
            await self._cache.wait_until(self._is_responsible_for_rotation)
            view = self._cache.view
            seen = tuple(Compare(key, view.revision_of_key(key)) for key in (keys.LEADER, keys.NETWORK_KEYS))
            try:
                if view.key_ring is None:  # somebody has deleted it
                    await self.ensure_key_ring()
                elif await self._wait_until_rotation_due(seen):
                    await self._cache.commit_change(partial(self._build_rotation_transaction, seen))
                    if (ring := self._cache.view.key_ring) is not None:
                        self._telemetry.emit("swarm.keys_turned", tag=ring.sending_key.tag)
            except Unavailable as error:
                self._telemetry.emit("swarm.keys_not_turned", reason=str(error))
                await self._clock.sleep(RETRY_S)

    def _is_responsible_for_rotation(self, view: View) -> bool:
        leader = view.services.leader
        if leader is None or leader.node != self._membership.me.id or keys.NETWORK_KEYS in view.undecodable:
            return False
        return view.key_ring is not None or any(
            map(is_encrypted, view.index.of_driver.get("overlay", {}).values())
        )

    async def _wait_until_rotation_due(self, seen: tuple[Compare, ...]) -> bool:
        """Wait until the next key rotation is due; return False early if the leader or the keys change."""
        due = self._clock.now() + self._interval_s
        while _are_store_keys_unchanged(self._cache.view, seen):
            if self._clock.now() >= due:
                return True
            await self._clock.sleep(RETRY_S)
        return False

    def _build_rotation_transaction(self, seen: tuple[Compare, ...], view: View) -> Transaction:
        if view.key_ring is None or not _are_store_keys_unchanged(view, seen):
            return Transaction()
        return Transaction(
            seen, (Put(keys.NETWORK_KEYS, encode(view.key_ring.with_rotated_keys(self._key_rng))),)
        )


def _are_store_keys_unchanged(view: View, seen: tuple[Compare, ...]) -> bool:
    return all(view.revision_of_key(compare.key) == compare.modified for compare in seen)
