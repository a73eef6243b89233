"""Checks the requests of new nodes to join the swarm, and builds the transactions that keep join tokens."""

from __future__ import annotations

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
    """What a new node sends to a manager."""

    secret: str
    name: str
    address: str
    """The underlay address of the new node."""
    signing_request: str = msgspec.field(name="request")
    """PEM."""


class JoinResponse(msgspec.Struct, frozen=True):
    """What a new node gets from a manager. ``store``: the addresses of the swarm's store."""

    certificate: str
    role: Role
    store: tuple[str, ...]


def offer_tokens(view: View, authority: str, key_rng: random.Random) -> Transaction:
    """Create tokens for this certificate authority, unless it has some."""
    if view.join_tokens is not None and view.join_tokens.authority == authority:
        return Transaction()
    return _written(view, JoinTokens(authority, new_secret(key_rng), new_secret(key_rng)))


def check_request(view: View, request: JoinRequest) -> Role:
    """The role that the secret gives to a new node. Raises InvalidParameter, Conflict, Unavailable.

    A secret does not prove an identity. So a new node cannot get the name of another node, or the address of
    a living one.
    """
    view.require(keys.JOIN_TOKENS)
    role = _role_of(view.join_tokens, request.secret)
    if role is None:
        raise swarm_errors.invalid(NO_TOKEN)
    if not NODE_NAME.fullmatch(request.name):
        raise InvalidParameter(
            f'"{request.name}" cannot name a node: use letters, digits and . _ - (at most 63)'
        )
    if view.modified(keys.NODES + request.name):
        raise Conflict(
            f"the swarm has a node {request.name} already: choose another name, or remove that one first "
            f'("docker node rm {request.name}" on a manager)'
        )
    if view.modified(keys.JOINING + request.name):
        raise Conflict(f"another node {request.name} is joining at this moment: choose another name")
    for member in view.members.values():
        if member.underlay_address == request.address:
            raise Conflict(
                f"{request.address} is the address of node {member.name}: give the new node its own"
            )
    return role


def reserve_name(view: View, request: JoinRequest, lease: int) -> Transaction:
    """Reserve the name for a new node: of two that ask two managers at the same time, only one gets it.

    Raises InvalidParameter, Conflict.
    """
    check_request(view, request)
    key = keys.JOINING + request.name
    return Transaction((absent(keys.NODES + request.name), absent(key)), (Put(key, b"", lease),))


def _role_of(tokens: JoinTokens | None, secret: str) -> Role | None:
    """The role that a secret gives. The comparison takes the same time for every wrong secret."""
    if tokens is None:
        return None
    if hmac.compare_digest(tokens.manager.encode(), secret.encode()):
        return "manager"
    return "worker" if hmac.compare_digest(tokens.worker.encode(), secret.encode()) else None


def _written(view: View, tokens: JoinTokens) -> Transaction:
    key = keys.JOIN_TOKENS
    return Transaction((Compare(key, view.modified(key)),), (Put(key, encode(tokens)),))
