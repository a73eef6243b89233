"""Finds calls in connections that Shoal cannot parse."""

from .conversation import Conversation, Request
from .stream import Content, summarize
from .traits import ProtocolTraits

OPAQUE_TRAITS = ProtocolTraits(
    is_readable=False,
    tells_writes=False,
    can_be_answered=False,
    is_web=False,
    has_paths=False,
    kinds_name_tables=False,
    has_one_timeout=False,
    replies_name_request=False,
    open_call_shows_waiting=False,
    cancels_by_closing=False,
    idempotent_verbs=(),
    reply_timeout_advice="",
    connect_timeout_advice="",
    keepalive_advice="",
    pool_check_advice="",
)

PAUSE_S = 0.03
"""After a pause of this length, the caller's data begins a new call, even if no reply has come."""
MAX_UNANSWERED = 64


def read_opaque_request(calls: Conversation, data: bytes, *, is_after_pause: bool) -> None:
    """Add the caller's data to the latest open call, or begin a new one."""
    waiting = calls.open_calls.values()
    call = next(reversed(waiting), None)
    if call is None or is_after_pause:
        if call:
            calls.end_request(call)
        while len(waiting) >= MAX_UNANSWERED:
            calls.cancel(next(iter(waiting)), is_by_caller=True)
        call = calls.begin_request(Request(""))
    calls.grow_request(call, data)


def read_opaque_reply(calls: Conversation, data: bytes) -> None:
    """End all open calls with the callee's data, also those that a parser has left open."""
    content = summarize(data, Content())
    if not calls.open_calls:
        calls.push(content)
    for call in list(calls.open_calls.values()):
        call.reply = content
        calls.end_reply(call)
