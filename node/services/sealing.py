"""Envelope encryption of secrets, so that only the nodes that need them can read them.

Each secret is encrypted ("sealed") with its own data key, so anyone may see the result. The data key is then
sealed separately for each node that may read the secret.

Each node has an X25519 key pair. A data key is sealed for a node by encrypting it with a key derived from the
node's public key and an ephemeral key pair, as in RFC 9180. The ``rng`` arguments must be unpredictable.
"""

import random

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

KEY_BYTES = 32
NONCE = bytes(12)
"""A constant nonce is safe, because every key encrypts only one message."""


class DecryptionError(Exception):
    """Decryption failed: the key is wrong, or the data was tampered with."""


def public_key_of(private_key: bytes) -> bytes:
    """Return the public key that belongs to a node's private key."""
    return X25519PrivateKey.from_private_bytes(private_key).public_key().public_bytes_raw()


def encrypt_with_new_key(data: bytes, rng: random.Random) -> tuple[bytes, bytes]:
    """Encrypt data with a new key; return the sealed data, and the key."""
    key = rng.randbytes(KEY_BYTES)
    return AESGCM(key).encrypt(NONCE, data, None), key


def decrypt_with_key(sealed: bytes, key: bytes) -> bytes:
    """Decrypt sealed data with its key. Raises DecryptionError."""
    try:
        return AESGCM(key).decrypt(NONCE, sealed, None)
    except InvalidTag, ValueError:
        raise DecryptionError("it was sealed with another key") from None


def encrypt_key_for_node(key: bytes, public_key: bytes, rng: random.Random) -> bytes:
    """Encrypt a key for the node with this public key."""
    once = X25519PrivateKey.from_private_bytes(rng.randbytes(KEY_BYTES))
    own = once.public_key().public_bytes_raw()
    shared = once.exchange(X25519PublicKey.from_public_bytes(public_key))
    return own + AESGCM(_derive_key(shared, own + public_key)).encrypt(NONCE, key, None)


def decrypt_key_for_node(sealed: bytes, private_key: bytes) -> bytes:
    """Decrypt a data key with the private key of the node that it was sealed for. Raises DecryptionError."""
    other, rest = sealed[:KEY_BYTES], sealed[KEY_BYTES:]
    try:
        own = X25519PrivateKey.from_private_bytes(private_key)
        shared = own.exchange(X25519PublicKey.from_public_bytes(other))
    except ValueError:
        raise DecryptionError("it is not a sealed key") from None
    return decrypt_with_key(rest, _derive_key(shared, other + own.public_key().public_bytes_raw()))


def _derive_key(shared: bytes, pair: bytes) -> bytes:
    return HKDF(SHA256(), KEY_BYTES, salt=None, info=b"shoal secret" + pair).derive(shared)
