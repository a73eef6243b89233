"""Describes the credentials of a ready client, and keeps its password secret."""

from dataclasses import dataclass, field

from shoal.system.masking.known import REFERENCE, known_secrets
from shoal.system.masking.rules import Source


@dataclass(frozen=True, slots=True)
class Login:
    """The credentials of a ready client. An empty field is not sent."""

    user: str = ""
    password: str = field(default="", repr=False)
    database: str = ""


def mask_password(system: str, password: str | None) -> None:
    """Keep a ready client's password out of reports and saved scenarios."""
    if system:
        known_secrets.add_public_names([system])
    if password and not REFERENCE.search(password):
        known_secrets.add_variables({f"{system.upper()}_CLIENT_PASSWORD": password}, Source.AMBIENT)
