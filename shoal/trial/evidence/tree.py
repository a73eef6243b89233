"""Relates each call to the request that its container was serving."""

from collections import defaultdict
from collections.abc import Sequence

from shoal.cluster.calls.entries import ANSWERED, Call, encloses, is_work, served_until

SEND_DELAY_S = 0.1
"""A driver that buffers its messages sends them this soon after their request has been answered."""


class CallTree:
    """The parents of ``calls``, which are in the order of their beginning. Building it takes linear time."""

    def __init__(self, calls: Sequence[Call]) -> None:
        self.calls = calls
        self._parents: dict[Call, Call] = {}
        self._last_writes: dict[Call, Call] = {}
        served: defaultdict[str, list[Call]] = defaultdict(list)
        last_write: dict[str, Call] = {}
        for call in calls:
            caller, callee = call.connection.caller_container, call.connection.callee_container
            requests = served[caller]
            while requests and not encloses(requests[-1], call):
                requests.pop()
            if requests:
                self._parents[call] = requests[-1]
            if caller in last_write:
                self._last_writes[call] = last_write[caller]
            if call.callee and is_work(call):
                served[callee].append(call)
                if call.may_write:
                    last_write[callee] = call

    def parent_of(self, call: Call) -> Call | None:
        """Return the latest request that a call's container was serving when it made the call, if any."""
        return self._parents.get(call)

    def awaiting_parent_of(self, call: Call) -> Call | None:
        """Return a call's parent, if that was answered only after the call."""
        parent = self.parent_of(call)
        if parent is None or parent.outcome not in ANSWERED or call.answered is None:
            return None
        return parent if call.answered <= served_until(parent) else None

    def write_request_behind(self, call: Call) -> Call | None:
        """Return the write that a call's container was serving, or had only just answered."""
        request = self._last_writes.get(call)
        if request is None or call.began > served_until(request) + SEND_DELAY_S:
            return None
        return request

    def ancestors_of(self, call: Call) -> list[Call]:
        """Return a call's parent, the parent of that request, and so on."""
        ancestors = []
        parent = self.parent_of(call)
        while parent is not None:
            ancestors.append(parent)
            parent = self.parent_of(parent)
        return ancestors

    def root_of(self, call: Call) -> Call:
        """Return a call's outermost ancestor, or the call itself if it has no parent."""
        return [call, *self.ancestors_of(call)][-1]
