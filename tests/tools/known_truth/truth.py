"""Decides whether a client could see a mistake. It shares no code with Shoal's judge."""

import math
from functools import cache

from tests.tools.known_truth.cases import TIMEOUT_S, WIPES
from tests.tools.known_truth.program.store import right

MARGIN_S = 0.02
"""Shoal sees a call begin earlier and end later than the client does, by `docker exec`."""
STEPS_MAX = 20_000


def must_not_pass(simulation, result):
    """Return why a pass would be wrong, or ""."""
    case = simulation.case
    if case.is_right:
        return ""
    if simulation.shown:
        return simulation.shown
    if case.has_two and "db2" in simulation.stores:
        return "two servers lead at the end"
    # A read that lags can still show what the store has forgotten.
    if case.mistake == "forgets" and case.model in ("set", "counter") and not case.lag_s:
        assert any(fault["do"] in WIPES for fault in case.faults)
        return "the store forgets all in a restart, and the scenario is to test that"
    return "" if is_explained(case.model, _seen(simulation, result)) else "no order explains the replies"


def _seen(simulation, result):
    """Yield (begin, end, request, reply) of each call that counts. An unknown call has no end or reply."""
    model, calls = simulation.case.model, simulation.calls
    # Only the last final read of a container counts, because a store may take time to settle.
    last = {(call.client, call.request): call for call in calls if "/" not in call.client}
    # A frozen host delays what Shoal sees by any time.
    is_exact = not result.troubles and not any(fault.kind == "pause" for fault in result.faults)
    operations = [operation for operation in result.workloads[0].operations if operation.outcome != "unknown"]
    slack_s = (
        0.0 if is_exact else max((operation.ended - operation.began for operation in operations), default=0.0)
    )
    recorded = result.workloads[0].operations
    for call in calls:
        # The writes that check whether the store works again come after the history.
        if call.began - simulation.origin >= max(operation.ended for operation in recorded) - 1e-6:
            continue
        is_final = "/" not in call.client
        is_read = call.request[0] == "read"
        is_late = not is_final and call.ended - call.began + slack_s > TIMEOUT_S - 2 * MARGIN_S
        if 0 <= call.began - simulation.stalled[1] < MARGIN_S and not is_final:  # Shoal sent it long before
            if not is_read:
                yield simulation.stalled[0], math.inf, call.request, None
        elif call.reply == "error" or is_late:
            if not is_read:
                yield call.began - MARGIN_S - slack_s, math.inf, call.request, None
        elif call.reply not in ("no", "refused") and not (
            is_read and is_final and call is not last[call.client, call.request]
        ):
            reply = sorted(call.reply) if model == "set" and is_read else call.reply
            yield call.began - MARGIN_S - slack_s, call.ended + MARGIN_S + slack_s, call.request, reply


def is_explained(model, calls):
    """Return whether a right store could give these replies (Wing and Gong, 1993). True if too hard."""
    calls, steps = list(calls), iter(range(STEPS_MAX))

    @cache
    def goes_on(state, left):
        first_end = min((calls[number][1] for number in left), default=math.inf)
        if first_end == math.inf or next(steps, None) is None:
            return True
        for number in sorted(left, key=lambda call_id: calls[call_id][1]):
            began, _, request, seen = calls[number]
            if began <= first_end:
                after, reply = right(model, state, *request)
                if request[0] == "acquire" and seen == "ok" and state == request[1:]:
                    reply = seen  # the lock may be re-entrant
                after = tuple(sorted(after)) if model == "set" else after
                if seen in (None, reply) and goes_on(after, left - {number}):
                    return True
        return False

    return goes_on((), frozenset(range(len(calls))))
