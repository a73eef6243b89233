"""Defines what faults and experiments must know about a protocol."""

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class ProtocolTraits:
    """What a protocol can do. No field has a default, so that a new protocol must decide each of them.

    A piece of advice names the settings of common drivers. It is "" if Shoal knows none.
    """

    is_readable: bool
    """Whether Shoal can tell the kinds of its calls."""
    tells_writes: bool
    """Whether a request normally shows if it is a write or a read."""
    can_be_answered: bool
    """Whether a fault can answer in place of the callee."""
    is_web: bool
    """Whether the callee is an application rather than a store.

    Then a write may be a query, and the caller has no driver that reconnects at once.
    """
    has_paths: bool
    """Whether a kind is a method and the path of a URL."""
    kinds_name_tables: bool
    """Whether the last word of a kind with several words is its table or collection."""
    has_one_timeout: bool
    """Whether drivers have one timeout for all calls, so that one read and one write stand for all kinds."""
    replies_name_request: bool
    """Whether a reply names its request, so that a late one cannot be taken for that of the next call."""
    open_call_shows_waiting: bool
    """Whether a call that stays open shows that its caller still waits."""
    cancels_by_closing: bool
    """Whether a connection carries one request at a time, and a caller gives it up by closing."""
    idempotent_verbs: tuple[str, ...]
    """The first words of the kinds of writes that may be repeated by definition."""
    reply_timeout_advice: str
    """How to limit the wait for a reply, while TCP still acknowledges the request."""
    connect_timeout_advice: str
    """How to limit the wait for a new connection."""
    keepalive_advice: str
    """What to do about idle connections that the network drops silently."""
    pool_check_advice: str
    """What to do if the first request after a restart of the server fails."""
