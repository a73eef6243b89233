"""The keys of encrypted overlays, and which networks use them (swarmkit: manager/keymanager).

A swarm has three keys: old, current and next. Hosts encrypt with the current key, and decrypt with any of the
three. A rotation drops the old key and adds a new one. So hosts that are one rotation apart can communicate,
and hosts that are two rotations apart cannot.
"""

import random

import msgspec

from .network import NetworkRecord, NetworkSpec

ENCRYPTED_OPTION = "encrypted"
"""An overlay option. Its value is ignored; only its presence matters."""
CURSOR_MARK = "encrypted:upgrade-shoal"
"""The first word in last_address/ of an encrypted network.

Releases without encryption would ignore the option, and send clear frames. They cannot parse this word, and
they refuse every change that writes an unreadable key. So they cannot give the network an endpoint.
"""
KEY_BYTES = 16
FIRST_TAGS = 1 << 16


class OverlayEncryptionKey(msgspec.Struct, frozen=True):
    """An AES-128 key for encrypted overlays. ``tag`` is its serial number, which is not secret."""

    tag: int
    secret: bytes

    def __repr__(self) -> str:
        return f"OverlayEncryptionKey(tag={self.tag})"


class KeyRing(msgspec.Struct, frozen=True):
    """The three keys that a swarm uses for all its encrypted overlays: old, current and next."""

    keys: tuple[OverlayEncryptionKey, OverlayEncryptionKey, OverlayEncryptionKey]

    def __post_init__(self) -> None:
        if any(len(key.secret) != KEY_BYTES or key.tag < 0 for key in self.keys):
            raise ValueError(f"a key has {KEY_BYTES} bytes, and a tag that is not negative")

    @classmethod
    def generate_initial_keys(cls, key_rng: random.Random) -> KeyRing:
        """Generate a swarm's initial three encryption keys: old, current and next."""
        tag = key_rng.randrange(FIRST_TAGS)
        old, current, following = (
            OverlayEncryptionKey(tag + n, key_rng.randbytes(KEY_BYTES)) for n in range(3)
        )
        return cls((old, current, following))

    @property
    def sending_key(self) -> OverlayEncryptionKey:
        """The key that encrypts outgoing packets."""
        return self.keys[1]

    def with_rotated_keys(self, key_rng: random.Random) -> KeyRing:
        """Return a copy of the key ring with the oldest key dropped and a newly generated key added."""
        _, current, following = self.keys
        return KeyRing(
            (current, following, OverlayEncryptionKey(following.tag + 1, key_rng.randbytes(KEY_BYTES)))
        )


def is_encrypted(network: NetworkRecord | NetworkSpec) -> bool:
    """Return whether a network is an overlay whose traffic between hosts is encrypted."""
    return network.driver == "overlay" and ENCRYPTED_OPTION in network.options
