"""Decides whether a user's program did right: from what its clients were answered, or from what it printed.

    history.py          who asked what and when, and what came back
    lines.py            the same, from lines that clients print in containers
    models.py           what a right answer is: registers, sets, queues, locks, counters, or your own
    linearizability.py  is there one order of all operations that explains all answers?
    sets.py, counters.py, queues.py   fast answers for these models, with the help of witness.py
    search.py           the answer for any model, within limits of steps and memory
    transactions.py     aborted reads, contradicting lists, lost appends
    printed.py          "at most one container prints `leader of term N` for each N"
    explanations.py     which answers contradict each other, in a sentence
    verdict.py          the answer: right, wrong, or not decided; each finding is a sentence

Nothing here does I/O or knows Shoal's nodes, so it judges any program, in any test. See docs/histories.md.
"""

from __future__ import annotations

from shoal.judge.history import Call, History, HistoryFull, Operation, Outcome
from shoal.judge.linearizability import linearizable
from shoal.judge.lines import BadLine, read_history
from shoal.judge.models import IMPOSSIBLE, CasRegister, Counter, Lock, Model, Queue, Register, Set
from shoal.judge.printed import at_least, at_most, never
from shoal.judge.transactions import judge_lists, judge_registers
from shoal.judge.verdict import Decision, Finding, Verdict

__all__ = [
    "IMPOSSIBLE",
    "BadLine",
    "Call",
    "CasRegister",
    "Counter",
    "Decision",
    "Finding",
    "History",
    "HistoryFull",
    "Lock",
    "Model",
    "Operation",
    "Outcome",
    "Queue",
    "Register",
    "Set",
    "Verdict",
    "at_least",
    "at_most",
    "judge_lists",
    "judge_registers",
    "linearizable",
    "never",
    "read_history",
]
