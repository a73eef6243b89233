"""Turns a contradiction into a finding: its kind, and a message for the user.

    n3 answered 4 for key 11 at 9.20 s, although 2 had been confirmed at 8.71 s by n1,
    and nobody wrote 4 after that

A custom model gets a generic message that lists the responses. Use
``explain_linearizability_violation.register`` for a better one.
"""

from functools import singledispatch

from shoal.judge.contradiction import LinearizabilityViolation
from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Counter, Lock, Model, Queue, Register, Set, parse_set_result
from shoal.judge.verdict import Finding, FindingKind

NAMED_MAX = 4
"""The maximum number of responses that a message lists."""
SHOWN_MAX = 80
"""The maximum number of characters that a message shows of one value."""

Explanation = tuple[FindingKind, str]
"""The kind of a finding, and its message."""


def finding_from_violation(contradiction: LinearizabilityViolation) -> Finding:
    """Convert a set of contradicting responses into a finding, with an explanation for the user."""
    kind, message = explain_linearizability_violation(contradiction.model, contradiction)
    return Finding(kind, message, contradiction.last.end, (*contradiction.others, contradiction.last))


@singledispatch
def explain_linearizability_violation(model: Model, found: LinearizabilityViolation) -> Explanation:
    """Return the kind of finding and the message for a contradiction. Dispatches on the model's type."""
    last = describe_operation_and_response(found.last)
    if not found.others:
        return "impossible answer", f"{last}, which no order of the operations before it explains"
    others = [describe_operation_and_response(operation) for operation in found.others[-NAMED_MAX:]]
    more = f" and {len(found.others) - NAMED_MAX} earlier answers" if len(found.others) > NAMED_MAX else ""
    return "contradiction", f"{last}, which contradicts that {', and '.join(others)}{more}"


@explain_linearizability_violation.register
def _explain_register(model: Register, found: LinearizabilityViolation) -> Explanation:
    last = found.last
    if last.function == "cas" and last.result is False:
        return explain_linearizability_violation.dispatch(Model)(model, found)
    seen = _observed_value(last)
    claim = describe_operation_and_response(last)
    if seen != model.initial and not any(_may_have_written(operation, seen) for operation in found.before):
        return _explain_unwritten_value(found, seen, claim)
    newer = [
        operation
        for operation in found.others
        if operation.end < last.begin and _register_value_after(operation) != seen
    ]
    if not newer:
        return explain_linearizability_violation.dispatch(Model)(model, found)
    evidence = newer[-1]
    value = _register_value_after(evidence)
    writes = [operation for operation in found.before if _may_have_written(operation, seen)]
    after = ""
    if any(write.end >= evidence.begin for write in writes):
        after = f", and the {format_value(seen)} that had been written was overwritten by then"
    elif writes:
        after = f", and nobody wrote {format_value(seen)} after that"
    verb = "read" if evidence.function == "read" else "confirmed"
    newer_value = f"{format_value(value)} {describe_operation_in_past_tense(evidence, verb)}"
    message = f"{claim}, although {newer_value}{after}"
    later = [
        operation
        for operation in found.operations
        if operation.function == "read" and operation.outcome is Outcome.OK
    ]
    later = [read for read in later if read.begin > evidence.end]
    is_lost = last.function == "cas" or (len(later) > 1 and all(read.result != value for read in later))
    return "lost write" if is_lost else "stale value", message


def _explain_unwritten_value(found: LinearizabilityViolation, value: object, claim: str) -> Explanation:
    """Explain a read of a value whose write failed, began only later, or never happened."""
    for operation in found.operations:
        if _may_have_written(operation, value) and operation.outcome is Outcome.FAILED:
            refused = (
                f"although {operation.client}'s request of "
                f"{operation.begin:.2f} s to write it had failed for sure"
            )
            return "failed write that happened", f"{claim}, {refused}"
        if _may_have_written(operation, value):
            return (
                "value from nowhere",
                f"{claim}, but {operation.client} began to write it only at {operation.begin:.2f} s",
            )
    if any(
        _may_have_written(operation, _register_value_after(operation))
        and str(_register_value_after(operation)) == str(value)
        for operation in found.before
    ):
        return "value from nowhere", f"{claim} as {type(value).__name__}, but it was written as another type"
    for operation in found.operations:
        if operation.function == "cas" and operation.argument[1] == value:
            refused = f"{operation.client}'s cas of {operation.begin:.2f} s to that value was refused"
            return "value from nowhere", f"{claim}, but nobody ever wrote it: {refused}"
    return "value from nowhere", f"{claim}, but nobody ever wrote it"


@explain_linearizability_violation.register
def _explain_counter(model: Counter, found: LinearizabilityViolation) -> Explanation:
    last, added = found.last, [operation for operation in found.before if operation.function == "add"]
    least = model.initial + sum(add.argument for add in added if add.end < last.begin or add.argument < 0)
    most = model.initial + sum(add.argument for add in added if add.end < last.begin or add.argument > 0)
    claim = describe_operation_and_response(last)
    if not isinstance(last.result, int | float):
        return "impossible answer", f"{claim}, which is no number"
    if last.result > most:
        twice = [add for add in added if add.argument == last.result - most]
        how = f": as if {twice[-1].client}'s +{twice[-1].argument} had counted twice" if twice else ""
        return "doubled write", f"{claim}, although all additions until then make at most {most}{how}"
    if last.result < least:
        return "lost write", f"{claim}, although the additions confirmed before make at least {least}"
    earlier = [operation for operation in found.others if operation.function == "read"]
    if earlier:
        return (
            "stale value",
            f"{claim}, although {earlier[-1].result} {describe_operation_in_past_tense(earlier[-1], 'read')}",
        )
    return "impossible sum", f"{claim}, which no choice of the additions until then makes"


@explain_linearizability_violation.register
def _explain_set(model: Set, found: LinearizabilityViolation) -> Explanation:
    last = found.last
    sure = [operation for operation in found.before if operation.end < last.begin]
    if last.function == "read":
        seen = parse_set_result(last.result)
    elif last.result:
        seen = frozenset({last.argument})
    else:
        seen = frozenset()
    if seen is None:
        return "impossible answer", f"{describe_operation_and_response(last)}, which is no set"
    for element in sorted(seen, key=repr):
        adds = [
            operation
            for operation in found.before
            if operation.function == "add" and operation.argument == element
        ]
        if not adds:
            return (
                "value from nowhere",
                f"{describe_operation_and_response(last)}, but nobody had added {format_value(element)}",
            )
        gone = [
            operation
            for operation in sure
            if operation.function == "remove" and operation.argument == element
        ]
        if gone and all(add.end < gone[-1].begin for add in adds):
            removal = describe_operation_in_past_tense(gone[-1], "removed")
            return (
                "removed element",
                f"{describe_operation_and_response(last)}, although {format_value(element)} {removal}",
            )
    for operation in sure:
        is_missing = operation.function == "add" and operation.argument not in seen
        if is_missing and (last.function == "read" or last.argument == operation.argument):
            removed = any(r.function == "remove" and r.argument == operation.argument for r in found.before)
            if not removed:
                return (
                    "lost write",
                    f"{describe_operation_and_response(last)}, "
                    f"although {format_value(operation.argument)} "
                    f"{describe_operation_in_past_tense(operation, 'added')}",
                )
    return explain_linearizability_violation.dispatch(Model)(model, found)


@explain_linearizability_violation.register
def _explain_queue(model: Queue, found: LinearizabilityViolation) -> Explanation:
    last, item = found.last, found.last.result
    claim = describe_operation_and_response(last)
    if last.function == "dequeue" and item is not None:
        added = [
            operation
            for operation in found.before
            if operation.function == "enqueue" and operation.argument == item
        ]
        if not added:
            return "value from nowhere", f"{claim}, but nobody had enqueued it"
        taken = [
            operation
            for operation in found.before
            if operation.function == "dequeue" and operation.result == item
        ]
        taken = [dequeue for dequeue in taken if dequeue.outcome is Outcome.OK]
        if len(taken) >= len(added):
            times = "once" if len(added) == 1 else f"{len(added):,} times"
            first = f"{taken[0].client} had got it at {taken[0].end:.2f} s"
            return "item dequeued twice", f"{claim}, although {first}, and it was enqueued only {times}"
    waiting = [
        operation
        for operation in found.others
        if operation.function == "enqueue" and operation.argument != item
    ]
    if last.function == "dequeue" and waiting:
        return (
            "lost item" if item is None else "wrong order",
            f"{claim}, although {format_value(waiting[0].argument)} "
            f"{describe_operation_in_past_tense(waiting[0], 'enqueued')}",
        )
    return explain_linearizability_violation.dispatch(Model)(model, found)


@explain_linearizability_violation.register
def _explain_lock(model: Lock, found: LinearizabilityViolation) -> Explanation:
    last = found.last
    holders = [
        operation
        for operation in found.others
        if operation.function == "acquire" and operation.result is not False
    ]
    if last.function == "acquire" and last.result is not False and holders:
        holder = holders[-1]
        return "two holders", (
            f"{describe_operation_and_response(last)}, although "
            f"{holder.client} had got it at {holder.end:.2f} s "
            "and had not released it"
        )
    return explain_linearizability_violation.dispatch(Model)(model, found)


def describe_operation_and_response(operation: Operation) -> str:
    """Describe an operation and its response as a clause, such as "n3 answered 4 at 9.20 s"."""
    key = "" if operation.key == "" else f" for key {operation.key}"
    who, at = operation.server or operation.client, f"at {operation.end:.2f} s"
    argument = "" if operation.argument is None else f" {format_value(operation.argument)}"
    match operation.function, operation.result:
        case "read", result:
            return f"{who} {'answered' if operation.server else 'read'} {format_value(result)}{key} {at}"
        case "cas", False:
            return f"{who} refused to change {operation.argument[0]} to {operation.argument[1]}{key} {at}"
        case "cas", _:
            return f"{who} changed {operation.argument[0]} to {operation.argument[1]}{key} {at}"
        case "dequeue", result:
            return f"{operation.client} dequeued {format_value(result)}{key} {at}"
        case "acquire" | "release" as function, result:
            done = f"{function}d" if result is not False else f"could not {function}"
            return f"{operation.client} {done} the lock{f' {operation.key}' if key else ''} {at}"
        case function, None:
            return f"{who} confirmed {function}{argument}{key} {at}"
        case function, result:
            return f"{who} answered {format_value(result)} to {function}{argument}{key} {at}"


def _observed_value(operation: Operation) -> object:
    """Return the value that a read or a successful compare-and-set observed."""
    return operation.argument[0] if operation.function == "cas" else operation.result


def _register_value_after(operation: Operation) -> object:
    """Return the register's value after an operation."""
    if operation.function == "cas":
        return operation.argument[0 if operation.result is False else 1]
    return operation.argument if operation.function == "write" else operation.result


def _may_have_written(operation: Operation, value: object) -> bool:
    """Return whether an operation on a register can have written this value."""
    return (
        operation.function != "read"
        and operation.result is not False
        and _register_value_after(operation) == value
    )


def describe_operation_in_past_tense(operation: Operation, verb: str) -> str:
    """Return a clause such as "had been confirmed at 8.71 s by n1" for an operation."""
    who = f"by {operation.client}"
    if operation.server and verb in ("read", "confirmed"):
        who = f"{'from' if verb == 'read' else 'by'} {operation.server}"
    return f"had been {verb} at {operation.end:.2f} s {who}"


def format_value(value: object) -> str:
    """Format a value for a message, truncated to SHOWN_MAX characters."""
    text = "nothing" if value is None else str(value)
    return text if len(text) <= SHOWN_MAX else f"{text[: SHOWN_MAX - 3]}..."
