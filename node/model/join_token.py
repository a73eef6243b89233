"""Makes and parses join tokens. A new node needs one to join the swarm.

    SWMTKN-1-<SHA-256 of the CA certificate>-<secret>      50 and 25 base-36 digits

The format is that of Docker Swarm (swarmkit: ca/config.go, GenerateJoinToken).
"""

import hashlib
import random
import re

import msgspec

from .choices import new_id
from .member import Role

_BASE36 = "0123456789abcdefghijklmnopqrstuvwxyz"
_TOKEN = re.compile(r"SWMTKN-1-([0-9a-z]{50})-([0-9a-z]{25})")


class JoinTokens(msgspec.Struct, frozen=True):
    """The parts of a swarm's join tokens: the CA's fingerprint, and the secrets for workers and managers."""

    authority: str
    worker: str
    manager: str

    def token_for_role(self, role: Role) -> str:
        """Return the join token for a role."""
        return f"SWMTKN-1-{self.authority}-{self.worker if role == 'worker' else self.manager}"


def parse(token: str) -> tuple[str, str] | None:
    """Return a join token's CA fingerprint and secret, or None if the token is malformed."""
    found = _TOKEN.fullmatch(token.strip())
    return (found[1], found[2]) if found else None


def ca_certificate_fingerprint(authority: bytes) -> str:
    """Return the fingerprint of a CA certificate (PEM) in the form used in join tokens."""
    return to_base36(int.from_bytes(hashlib.sha256(authority).digest()), 50)


def new_secret(key_rng: random.Random) -> str:
    """Return 128 random bits as 25 base-36 digits. ``key_rng`` must be cryptographically secure."""
    return new_id(key_rng, lambda rng: to_base36(rng.getrandbits(128), 25), "a join token")


def to_base36(number: int, length: int) -> str:
    """Format a number in base 36, zero-padded to ``length`` digits."""
    text = ""
    while number:
        number, digit = divmod(number, 36)
        text = _BASE36[digit] + text
    return text.rjust(length, "0")
