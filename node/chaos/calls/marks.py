"""Remembers which calls of one connection the faults have chosen, until their replies begin."""

from collections.abc import Sequence

from ...calls.events import CallEvent, Cancelled, ReplyBegan, ReplyEnded, RequestBegan
from ...calls.protocols import traits_of
from ..impairments.calls import CallAction
from .choice import CallChooser
from .link import Link
from .reports import Hit

MARKS_MAX = 4096
"""The most chosen calls of a connection that wait for their reply. Further calls are spared."""
_NO_CALL = RequestBegan(-1, "")
"""Stands for bytes in which the reader has found no call yet."""


class CallMarks:
    """Offers the calls of one connection to the faults. A call is hit by the oldest fault that wants it."""

    def __init__(self, link: Link, *, is_from_start: bool) -> None:
        self._link, self._is_from_start = link, is_from_start
        self._marks: dict[int, CallChooser] = {}
        self._unmatched: RequestBegan | None = None
        """The latest request, until it is answered or matches. Its further bytes may have a fault's word."""
        self._has_matched = False
        self._with_word: list[CallChooser] = []
        """The faults whose word was in the first bytes of a request whose kind is not yet known."""
        self._without_reply: set[int] = set()
        """Those of the latest requests that ask for no reply, so that there is none to lose or to hold."""
        self.lagging: CallChooser | None = None
        """The fault that keeps the connection one reply behind."""

    def choose(
        self, faults: Sequence[CallChooser], events: Sequence[CallEvent], data: bytes, now: float
    ) -> list[CallChooser]:
        """Offer new bytes of the caller to the faults, and return those that act on these bytes."""
        link, lagging, chosen = self._link, self.lagging, []
        requests = [event for event in events if isinstance(event, RequestBegan)]
        if requests:
            self._without_reply = {event.number for event in events if isinstance(event, ReplyBegan)}
        with_word = [fault for fault in faults if fault in self._with_word or fault.finds_word(data)]
        self._with_word = []
        if requests and lagging is not None and not lagging.is_over:
            self._marks = {number: fault for number, fault in self._marks.items() if fault is not lagging}
            self._mark(requests[0], lagging, now)
            return []
        if requests:
            self._has_matched = False
            self._unmatched = next((request for request in reversed(requests) if not request.is_setup), None)
        for request in requests:
            matching = []
            for fault in faults:
                if fault.matches(request, link.protocol):
                    matching.append(fault)
                elif not request.is_setup and fault not in with_word:
                    port = link.callee[1]
                    fault.note_if_unreadable(
                        request.kind, link.protocol, port, is_from_start=self._is_from_start
                    )
            chosen += self._offer(request, matching, now)
        if not self._has_matched and (self._unmatched or not traits_of(link.protocol).is_readable):
            self._offer(self._unmatched or _NO_CALL, with_word, now)
        elif not events:
            self._with_word = with_word
        return chosen

    def _offer(self, request: RequestBegan, matching: list[CallChooser], now: float) -> list[CallChooser]:
        winner = None
        for fault in matching:
            self._has_matched = True
            if request.number in self._without_reply and fault.kind.acts_on_reply:
                continue
            is_doomed = fault.kind.action is CallAction.LOSE_REPLY and fault in self._marks.values()
            # The rest of a pipeline loses its replies anyway, and must not use up the turn of the retry.
            if not is_doomed and fault.takes_turn(is_free=winner is None and len(self._marks) < MARKS_MAX):
                winner = fault
        if winner is None:
            return []
        self._mark(request, winner, now)
        return [] if request.number in self._marks else [winner]

    def _mark(self, request: RequestBegan, fault: CallChooser, now: float) -> None:
        if not fault.active.fault.is_hidden:
            self._link.report(Hit(self._link.number, now, request.number, fault.active.fault.id))
        if fault.kind.acts_on_reply:
            self._marks[request.number] = fault
        if fault.kind.lags:
            self.lagging = fault

    def faults_of_replies(self, events: Sequence[CallEvent]) -> list[CallChooser]:
        """Return the faults that act on the callee's bytes in which the reader has found these events."""
        self._unmatched, self._has_matched, self._with_word = None, False, []
        if not self._marks:
            return []
        numbers = [
            event.number
            for event in events
            if isinstance(event, ReplyEnded | Cancelled)
            or (isinstance(event, ReplyBegan) and not self._waits_for_end(event.number))
        ]
        faults = (self._marks.pop(number, None) for number in (*numbers, _NO_CALL.number))
        return [fault for fault in faults if fault is not None and not fault.is_over]

    def _waits_for_end(self, number: int) -> bool:
        return number in self._marks and self._marks[number].kind.cuts_reply

    def forget_cancelled(self, events: Sequence[CallEvent]) -> None:
        """Remove the marks of the calls that the caller has given up."""
        for event in events:
            if isinstance(event, Cancelled):
                self._marks.pop(event.number, None)
