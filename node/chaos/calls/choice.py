"""Decides which calls a fault hits."""

import re

from ...calls.events import RequestBegan
from ...calls.kinds import matches_kind
from ...calls.protocols import traits_of
from ...model.call_protocols import CallProtocol
from ..applier import FaultApplier
from ..impairments.calls import ANY_CALL, CallAction, CallFault

SEARCHED_BYTES = 256
"""How many bytes at the start of a segment are searched for the word of a LostReply."""


class CallChooser:
    """Holds the state of one fault of calls on one node."""

    def __init__(self, active: FaultApplier, kind: CallFault) -> None:
        self.active, self.kind = active, kind
        self.is_over = False
        self._matched = self._chosen = 0
        self._alternates = kind.action is CallAction.LOSE_REPLY and not kind.times
        self._word: re.Pattern[bytes] | None = None
        if self._alternates and not kind.skip and kind.request != ANY_CALL:
            # A word may follow a binary length, whose last byte can happen to be a letter.
            word = re.escape(kind.request.encode())
            self._word = re.compile(rb"(?:(?<![\w/-])|(?<=[\x00-\x08].))%b(?![\w-])" % word, re.IGNORECASE)

    def matches(self, request: RequestBegan, protocol: CallProtocol) -> bool:
        """Return whether the fault is for calls like this one."""
        if self.kind.forged_reply and not traits_of(protocol).can_be_answered:
            return False
        if self.kind.request == ANY_CALL:
            return not request.is_setup
        return matches_kind(self.kind.request, request.kind)

    def finds_word(self, data: bytes) -> bool:
        """Return whether the fault also selects requests by a word, and these bytes have it."""
        return self._word is not None and self._word.search(data, 0, SEARCHED_BYTES) is not None

    def takes_turn(self, *, is_free: bool) -> bool:
        """Count a matching call, and return whether to hit it. A call that is not free is only counted."""
        self._matched += 1
        turn = self._matched - self.kind.skip
        is_spared = turn <= 0 or (self._alternates and turn % 2 == 0) or 0 < self.kind.times <= self._chosen
        self._chosen += is_free and not is_spared
        return is_free and not is_spared

    def note_if_unreadable(
        self, kind: str, protocol: CallProtocol, port: int, *, is_from_start: bool
    ) -> None:
        """Record for the user if a call did not match only because the fault cannot read or answer it."""
        if self.kind.forged_reply and not traits_of(protocol).can_be_answered:
            reason = f"cannot be answered, because their protocol is {protocol}, not HTTP/1: use lose-request"
        elif kind or (self._word is not None and protocol is CallProtocol.UNKNOWN and self._matched):
            return
        elif protocol is CallProtocol.TLS:
            reason = "cannot be read, because they use TLS: turn that off, or select all calls with *"
        elif is_from_start:
            reason = "cannot be read, because Shoal does not know their protocol: select all calls with *"
        else:
            reason = "cannot be read, because their connection is older than the fault: restart the caller"
        self.active.unread = f"calls to port {port} {reason}"
