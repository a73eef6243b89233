"""Checks a user's program for correctness, from its clients' history or from its output.

Each row below shows a module and its job:

    by_model/           one judge for each model of a workload, which all front ends call
    bugs/               tells the bugs of a failed history apart, so that each can be accepted alone
    history.py          records the clients' requests and responses, with their times
    lines.py            parses a history from lines that clients print in containers
    jepsen.py           reads and writes histories in Jepsen's JSON form
    models.py           sequential specifications: registers, sets, queues, locks, counters, or your own
    linearizability.py  is there one order of all operations that explains all responses?
    sets.py, counters.py, queues.py   fast checkers for these models, helped by witness.py
    search.py           the general search for any model, with step and memory limits
    causal_order.py     which reads return a value that was overwritten in their causal past?
    transactions.py     aborted reads, contradicting lists, lost appends
    isolation/          cycles of transactions, and the levels of isolation that a history allows
    logs.py             lost, skipped, doubled and reordered messages of logs with offsets
    printed.py          "at most one container prints `leader of term N` for each N"
    explanations.py     turns contradicting responses into a message
    verdict.py          the result: passed, failed or undecided, with its findings

Nothing here does I/O or knows Shoal's nodes, so it judges any program, in any test. See
docs/reference/experiments/histories.md.
"""

from shoal.judge.by_model.table import judge
from shoal.judge.history import Call, History, HistoryFull, Operation, Outcome
from shoal.judge.isolation.levels import Isolation, judge_isolation
from shoal.judge.linearizability import linearizable
from shoal.judge.lines import BadLine, read_history
from shoal.judge.models import IMPOSSIBLE, CasRegister, Counter, Lock, Model, Queue, Register, Set
from shoal.judge.printed import at_least, at_most, never
from shoal.judge.transactions import judge_lists, judge_registers
from shoal.judge.verdict import Decision, Finding, Undecided, Verdict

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
    "Isolation",
    "Lock",
    "Model",
    "Operation",
    "Outcome",
    "Queue",
    "Register",
    "Set",
    "Undecided",
    "Verdict",
    "at_least",
    "at_most",
    "judge",
    "judge_isolation",
    "judge_lists",
    "judge_registers",
    "linearizable",
    "never",
    "read_history",
]
