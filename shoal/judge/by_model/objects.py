"""Judges registers, counters, sets, queues and locks. Each key is a separate linearizable object."""

from collections.abc import Hashable
from typing import Any

from shoal.judge.by_model.eventual import judge_eventual_counter, judge_eventual_set
from shoal.judge.by_model.terms import JudgeOptions, ModelVerdict, Operations
from shoal.judge.history import Operation, answered
from shoal.judge.linearizability import linearizable
from shoal.judge.models import CasRegister, Counter, Lock, Model, Queue, Register, Set
from shoal.judge.search import STEPS_MAX
from shoal.judge.values import counted

AGAIN = "again"
"""The argument of an acquire that was granted to a client that may have held the lock."""


class _ReentrantLock(Lock):
    """The sequential model of a lock that can be acquired again by the client that already holds it.

    Such a repeated acquire is marked by the operation argument "again".
    """

    def step(self, state: Any, operation: Operation) -> Hashable:
        is_again = operation.argument == AGAIN and state == operation.client
        return state if is_again else super().step(state, operation)


def judge_register(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Judge whether the writes and reads of a register are linearizable."""
    return _judge_linearizability(history, Register(terms.initial), terms)


def judge_cas_register(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Judge whether the writes, reads and compare-and-sets of a register are linearizable."""
    return _judge_linearizability(history, CasRegister(terms.initial), terms)


def judge_counter(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Judge a counter's adds and reads: for linearizability, or for eventual consistency if so configured."""
    if terms.is_eventual:
        return judge_eventual_counter(history)
    return _judge_linearizability(history, Counter(), terms)


def judge_set(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Judge a set's operations: for linearizability, or for eventual consistency if so configured."""
    judged = (
        judge_eventual_set(history) if terms.is_eventual else _judge_linearizability(history, Set(), terms)
    )
    if judged.verdict and any(operation.phase == "final" for operation in history):
        confirmed = counted(len(answered(history, "add")), "confirmed write")
        return judged._replace(sentence=f"none of {confirmed} was lost")
    return judged


def judge_queue(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Judge a queue that delivers each item once, the oldest first."""
    return _judge_linearizability(history, Queue(), terms)


def judge_lock(history: Operations, terms: JudgeOptions) -> ModelVerdict:
    """Judge a lock that only its holder can release."""
    return _judge_linearizability(history, _ReentrantLock(), terms)


def _judge_linearizability(history: Operations, model: Model, terms: JudgeOptions) -> ModelVerdict:
    steps_max = terms.steps_max or STEPS_MAX
    # An unplanned fault excuses the findings after it, so the earliest one must be found.
    return ModelVerdict(linearizable(history, model, steps_max=steps_max, earliest=True))
