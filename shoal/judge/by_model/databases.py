"""Judges transactions on lists or on registers against the levels of isolation that a system claims."""

from dataclasses import replace

from shoal.judge.by_model.serial_order import check_strict_serializability
from shoal.judge.by_model.terms import JudgeOptions, ModelVerdict, Operations
from shoal.judge.history import Operation, Outcome, answered
from shoal.judge.isolation.levels import LEVELS, STRICT, Isolation, judge_isolation
from shoal.judge.isolation.plain_names import summarize_anomalies
from shoal.judge.jepsen import TRANSACTION
from shoal.judge.transactions import judge_lists
from shoal.judge.values import counted
from shoal.judge.verdict import Verdict

BETWEEN = {
    "strong-serializable": (STRICT, STRICT),
    "cursor-stability": ("read-committed", "serializable"),
    **dict.fromkeys(
        ("consistent-view", "monotonic-atomic-view", "monotonic-view", "read-atomic"),
        ("read-committed", "snapshot-isolation"),
    ),
}
"""For each consistency model outside LEVELS: the weaker and the stronger level between which it lies."""


def judge_list_append(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Check a history of transactions that append to lists and read them, looking for isolation anomalies."""
    transactions = [as_transaction(operation) for operation in history]
    judged = _judge_transactions(transactions, terms, has_lists=True)
    if not judged.verdict or any(operation.phase == "final" for operation in history):
        return judged
    # Without final reads, a stale snapshot looks like a loss. The levels that forbid both have failed above.
    if lost := [finding for finding in judge_lists(transactions).findings if finding.kind == "lost append"]:
        reason = f"{counted(len(lost), 'append')} may be lost: {lost[0].sentence}"
        return ModelVerdict(Verdict(undecided=(reason,)), "", judged.isolation)
    return judged


def judge_rw_register(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Check a history of transactions that read and write registers, looking for isolation anomalies."""
    return _judge_transactions(history, terms, has_lists=False)


def implied_isolation_level(claimed: str) -> str:
    """Map the isolation level that a system claims to a level that Shoal can check.

    If Shoal has no check for ``claimed`` itself, return the strongest checkable level that it implies.
    """
    return BETWEEN[claimed][0] if claimed in BETWEEN else claimed


def level_forbids_anomaly(claimed: str, anomaly: str) -> bool:
    """Return whether the isolation level or consistency model ``claimed`` forbids an anomaly."""
    return anomaly in LEVELS[implied_isolation_level(claimed)]


def as_transaction(operation: Operation) -> Operation:
    """Wrap a plain read or append in a one-step transaction. Return a transaction unchanged.

    Raises ValueError for any other kind of operation.
    """
    if operation.function == TRANSACTION:
        return operation
    if operation.function == "read":
        asked, done = ("r", operation.key, None), ("r", operation.key, operation.result)
    elif operation.function == "append":
        asked = done = ("append", operation.key, operation.argument)
    else:
        raise ValueError(
            f'this model does not know the function "{operation.function}" of {operation.client}: '
            "it has txn, append and read"
        )
    result = (done,) if operation.outcome is Outcome.OK else None
    return replace(operation, function=TRANSACTION, key="", argument=(asked,), result=result)


def _judge_transactions(history: Operations, terms: JudgeOptions, *, has_lists: bool) -> ModelVerdict:
    isolation = judge_isolation(history, has_lists=has_lists)
    allows = f"the history allows {' and '.join(isolation.strongest) or 'no level of isolation'}"
    for level in terms.isolation:
        if broken := isolation.breaking(implied_isolation_level(level)):
            names = summarize_anomalies([anomaly.name for anomaly in broken])
            return ModelVerdict(
                isolation.verdict(implied_isolation_level(level)),
                f"not {level}: {names}; {allows}",
                isolation,
            )
    committed = [transaction for transaction in answered(history, TRANSACTION) if transaction.phase == "run"]
    kinds = {
        "read" if step[0] == "r" else "write" for transaction in committed for step in transaction.argument
    }
    for kind in ("read", "write"):
        if kind not in kinds:
            reason = f"no transaction with a {kind} has committed, so there is nothing to judge"
            return ModelVerdict(Verdict(undecided=(reason,)), "", isolation)
    if not (verdict := _prove_claimed_isolation_levels(history, terms, isolation)):
        return ModelVerdict(verdict, "", isolation)
    number, levels = counted(len(committed), "committed transaction"), " or ".join(terms.isolation)
    return ModelVerdict(verdict, f"{number} show no anomaly that {levels} forbids; {allows}", isolation)


def _prove_claimed_isolation_levels(
    history: Operations, terms: JudgeOptions, isolation: Isolation
) -> Verdict:
    """Try to prove that a history satisfies the isolation levels that the system claims.

    Finding no anomaly is not always proof, because the reads may not reveal the order of the writes. In that
    case this function checks for strict serializability, which implies every other level.
    """
    unproven = [
        level for level in terms.isolation if BETWEEN.get(level, (level,))[-1] not in isolation.allowed
    ]
    if not unproven:
        return Verdict()
    strict = check_strict_serializability(history, terms.steps_max)
    if strict or STRICT in map(implied_isolation_level, unproven):
        return strict
    shown = " and ".join(isolation.strongest) or "no level"
    return Verdict(undecided=(f"no anomaly breaks {unproven[0]}, but the reads prove only {shown}",))
