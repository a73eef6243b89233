"""Makes histories of list-append transactions, and judges small ones by trying every order.

`python -m tests.tools.transactions 50000` compares that with Shoal's judge. They share no code.
"""

import itertools
import random
import sys
from collections import Counter
from dataclasses import replace

from shoal.judge import Operation, Outcome, judge_isolation

LEVELS = (
    "read-committed",
    "snapshot-isolation",
    "strong-snapshot-isolation",
    "serializable",
    "strict-serializable",
    "strong-session-snapshot-isolation",
    "strong-session-serializable",
)


def played(rng, count, *, width=3, sloppy=0.0, stale=0.0, snapshots=True):
    """Return what the clients of a database see. By default it has snapshot isolation.

    ``width`` is the number of clients, and of keys in use. ``sloppy`` is the probability that it ignores a
    conflict, and ``stale`` that a snapshot is an old one.
    """
    lists, sizes, active, values = {}, Counter(), [*range(width)], itertools.count(1)
    history, running, commits = [], {}, 0
    for now in itertools.count():
        client = rng.randrange(max(3, width))
        if client not in running and len(history) + len(running) < count:
            steps = []
            for _ in range(rng.randint(1, 4)):
                key = active[place := rng.randrange(width)]
                steps.append(("r", key, None) if rng.random() < 0.5 else ("append", key, next(values)))
                sizes[key] += steps[-1][0] == "append"
                active[place] = max(active) + 1 if sizes[key] >= 32 else key
            running[client] = now, steps, [], rng.randint(0, commits) if rng.random() < stale else commits
        elif client in running:
            begin, steps, done, snapshot = running[client]
            if len(done) < len(steps):
                function, key, value = steps[len(done)]
                own = [element for did, name, element in done if (did, name) == ("append", key)]
                seen = [element for at, element in lists.get(key, ()) if at <= snapshot or not snapshots]
                done.append((function, key, (*seen, *own) if function == "r" else value))
                continue
            written = [(key, value) for function, key, value in steps if function == "append"]
            conflicts = snapshots and any(at > snapshot for key, _ in written for at, _ in lists.get(key, ()))
            is_done = not conflicts or rng.random() < sloppy
            commits += is_done
            if is_done:
                for key, value in written:
                    lists.setdefault(key, []).append((commits, value))
            outcome, result = (Outcome.OK, tuple(done)) if is_done else (Outcome.FAILED, None)
            history.append(Operation(f"c{client}", "txn", "", tuple(steps), result, begin, now, outcome))
            del running[client]
        elif not running:
            reads = tuple(("r", key, tuple(element for _, element in lists.get(key, ()))) for key in sizes)
            asked = tuple(("r", key, None) for key in sizes)
            return [*history, Operation("last", "txn", "", asked, reads, now, now + 1, Outcome.OK)]
    raise AssertionError


def small(seed):
    """Return a history of at most six transactions. Some have a changed read or outcome."""
    rng = random.Random(seed)
    options = {
        "sloppy": rng.choice((0, 0, 1)),
        "stale": rng.choice((0, 0.6)),
        "snapshots": rng.random() < 0.7,
    }
    history = played(rng, rng.randint(2, 5), width=rng.randint(1, 4), **options)
    history = history[: -1 if rng.random() < 0.3 else None]
    for _ in range(rng.choice((0, 0, 1, 2))):
        transaction = history[place := rng.randrange(len(history))]
        reads = [at for at, step in enumerate(transaction.result or ()) if step[0] == "r" and step[2]]
        if reads and rng.random() < 0.6:
            _, key, values = transaction.result[at := rng.choice(reads)]
            values = rng.choice((values[:-1], values[1:], values[::-1], (), (*values, rng.randint(1, 9))))
            history[place] = replace(
                transaction,
                result=(*transaction.result[:at], ("r", key, values), *transaction.result[at + 1 :]),
            )
        elif rng.random() < 0.7 or transaction.outcome is not Outcome.OK:
            history[place] = transaction.unanswered()
        else:
            history[place] = replace(transaction, outcome=Outcome.FAILED, result=None)
    return history


def as_registers(history):
    """Return the history in which each append is a write, and each read shows only the last value."""

    def changed(steps):
        return steps and tuple(
            ("r", key, value[-1] if value else None) if function == "r" else ("w", key, value)
            for function, key, value in steps
        )

    return [replace(each, argument=changed(each.argument), result=changed(each.result)) for each in history]


def _in_sessions(history):
    """Give a client a new name after each unknown outcome."""
    crashes = Counter()
    for transaction in sorted(history, key=lambda each: each.begin):
        yield replace(transaction, client=(transaction.client, crashes[transaction.client]))
        crashes[transaction.client] += transaction.outcome is Outcome.UNKNOWN


def _must_precede(level, first, second):
    is_bound = first.client == second.client if "session" in level else level.startswith("str")
    return is_bound and first.end < second.begin


def allowed_by_search(history, shown=slice(None)):
    """Return the levels for which some order of commits, with some snapshots, gives all answers.

    ``shown`` is the part of a list that a read shows.
    """
    history = [*_in_sessions(history)]
    sure = [transaction for transaction in history if transaction.outcome is Outcome.OK]
    unknown = [transaction for transaction in history if transaction.outcome is Outcome.UNKNOWN]
    began = {
        step[1:]: transaction.begin
        for transaction in history
        for step in transaction.argument
        if step[0] == "append"
    }
    reads = [
        (transaction, key, value)
        for transaction in sure
        for did, key, read in transaction.result
        if did == "r"
        for value in read[shown]
    ]
    if any(began.get((key, value), 0) > transaction.end for transaction, key, value in reads):
        return set()
    subsets = [[*some] for size in range(len(unknown) + 1) for some in itertools.combinations(unknown, size)]
    return {
        level for level in LEVELS if any(_goes_on(level, [], [{}], sure + some, shown) for some in subsets)
    }


def _goes_on(level, order, states, left, shown):
    for transaction in left:
        rest = [other for other in left if other is not transaction]
        if any(_must_precede(level, other, transaction) for other in rest):
            continue
        if _can_commit(level, transaction, order, states, shown):
            state = dict(states[-1])
            for function, key, value in transaction.argument:
                state.setdefault(key, ())
                if function == "append":
                    state[key] += (value,)
            if _goes_on(level, [*order, transaction], [*states, state], rest, shown):
                return True
    return not left


def _can_commit(level, transaction, order, states, shown):
    reads, own = [], {}
    for function, key, value in transaction.result or transaction.argument:
        if function == "append":
            own[key] = (*own.get(key, ()), value)
        elif transaction.result:
            reads.append((key, own.get(key, ()), value))
    if level == "read-committed":
        return all(
            any(state.get(key, ()) + mine == value for state in (states[-1:] if mine else states))
            for key, mine, value in reads
        )
    for taken in range(0 if "snapshot" in level else len(order), len(states)):
        if any(_must_precede(level, other, transaction) for other in order[taken:]):
            continue
        is_first = all(states[taken].get(key, ()) == states[-1].get(key, ()) for key in own)
        if is_first and all(
            (states[taken].get(key, ()) + mine)[shown] == value[shown] for key, mine, value in reads
        ):
            return True
    return False


def compared(seeds, *, has_lists=True):
    """Return the seeds on which the judge is wrong, and how often it gave each word and anomaly."""
    wrong, counts = [], Counter()
    for seed in seeds:
        history = small(seed)
        if not any(transaction.outcome is Outcome.OK for transaction in history):
            continue
        found = judge_isolation(history if has_lists else as_registers(history), has_lists=has_lists)
        allowed = allowed_by_search(history, slice(None if has_lists else -1, None))
        levels = LEVELS if has_lists else LEVELS[1:]  # the search knows read-committed only for lists
        counts.update(anomaly.name for anomaly in found.anomalies)
        for level in levels:
            counts[word := found.verdict(level).word] += 1
            if word == ("failed" if level in allowed else "passed"):
                wrong.append((seed, level))
    return wrong, counts


if __name__ == "__main__":
    differing, words = compared(range(int(sys.argv[1])))
    print(*(f"{count:9,} {word}" for word, count in words.most_common()), f"wrong: {differing}", sep="\n")
    sys.exit(bool(differing))
