"""Validates join requests, and builds the transactions that store join tokens and reserve node names."""

import hmac
import random

import msgspec

from shoal.kvstore.store import Compare, Put, Transaction, absent

from ..errors import Conflict, InvalidParameter
from ..model.join_token import JoinTokens, new_secret
from ..model.member import Role
from ..settings import NODE_NAME
from ..state import keys, swarm_errors
from ..state.codec import encode
from ..state.view import View

NO_TOKEN = "A valid join token is necessary to join this cluster"  # noqa: S105 - not a token


class JoinRequest(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A new node's request to a manager: the join token's secret, its name and address, and a CSR."""

    secret: str
    name: str
    address: str
    """The underlay address of the new node."""
    signing_request: str = msgspec.field(name="request")
    """The certificate signing request, in PEM."""


class JoinResponse(msgspec.Struct, frozen=True):
    """A manager's response to a JoinRequest: the node's certificate and role, and the store's addresses."""

    certificate: str
    role: Role
    store: tuple[str, ...]


def ensure_join_tokens(view: View, authority: str, key_rng: random.Random) -> Transaction:
    """Build a transaction that creates the swarm's join tokens.

    The transaction is empty if tokens already exist for the certificate authority ``authority``.
    """
    if view.join_tokens is not None and view.join_tokens.authority == authority:
        return Transaction()
    return _put_tokens_transaction(view, JoinTokens(authority, new_secret(key_rng), new_secret(key_rng)))


def check_join_request(view: View, request: JoinRequest) -> Role:
    """Validate a join request, and return the role (manager or worker) that its token's secret grants.

    A secret does not prove an identity, so a new node may not take another node's name or a live node's
    address. Raises InvalidParameter, Conflict, Unavailable.
    """
    view.require_decodable_records(keys.JOIN_TOKENS)
    role = _role_for_secret(view.join_tokens, request.secret)
    if role is None:
        raise swarm_errors.invalid_argument_error(NO_TOKEN)
    if not NODE_NAME.fullmatch(request.name):
        raise InvalidParameter(
            f'"{request.name}" cannot name a host: use letters, digits and . _ - (at most 63)'
        )
    if view.revision_of_key(keys.NODES + request.name):
        raise Conflict(
            f"the swarm has a host {request.name} already: choose another name, or remove that one first "
            f'("docker node rm {request.name}" on a manager)'
        )
    if view.revision_of_key(keys.JOINING + request.name):
        raise Conflict(f"another host {request.name} is joining at this moment: choose another name")
    for member in view.members.values():
        if member.underlay_address == request.address:
            raise Conflict(
                f"{request.address} is the address of host {member.name}: give the new host its own"
            )
    return role


def reserve_joining_node_name(view: View, request: JoinRequest, lease: int) -> Transaction:
    """Build a transaction that reserves a joining node's name, so that no concurrent join can take it.

    Raises InvalidParameter, Conflict.
    """
    check_join_request(view, request)
    key = keys.JOINING + request.name
    return Transaction((absent(keys.NODES + request.name), absent(key)), (Put(key, b"", lease),))


def _role_for_secret(tokens: JoinTokens | None, secret: str) -> Role | None:
    """Return the role whose join token has this secret, or None. Secrets are compared in constant time."""
    if tokens is None:
        return None
    if hmac.compare_digest(tokens.manager.encode(), secret.encode()):
        return "manager"
    return "worker" if hmac.compare_digest(tokens.worker.encode(), secret.encode()) else None


def _put_tokens_transaction(view: View, tokens: JoinTokens) -> Transaction:
    key = keys.JOIN_TOKENS
    return Transaction((Compare(key, view.revision_of_key(key)),), (Put(key, encode(tokens)),))
