"""Makes long histories: clients of one right server, some of whose answers never come."""

import heapq
import random
from collections import deque
from dataclasses import replace

from shoal.judge import Counter, Operation, Outcome, Queue, Set


class Server:
    """One right set, counter and queue. ``forgets`` are the numbers of the writes that it only confirms."""

    def __init__(self, forgets=()):
        self.members, self.total, self.items = set(), 0, deque()
        self._forgets, self._writes = forgets, 0

    def do(self, model, function, argument):
        if function in ("add", "enqueue"):
            self._writes += 1
            if self._writes in self._forgets:
                return None
        match model, function:
            case Set(), "add":
                self.members.add(argument)
            case Set(), "remove":
                self.members.discard(argument)
            case Set(), "contains":
                return argument in self.members
            case Set(), "read":
                return list(self.members)
            case Counter(), "add":
                self.total += argument
            case Counter(), "read":
                return self.total
            case Queue(), "enqueue":
                self.items.append(argument)
            case Queue(), "dequeue":
                return self.items.popleft() if self.items else None
        return None


def _set(reads, domain=0, contains=0.0):
    def ask(rng, number):
        if rng.random() < reads:
            return "read", None
        if not domain:
            return "add", number
        return "contains" if rng.random() < contains else rng.choice(("add", "remove")), rng.randrange(domain)

    return Set(), ask


def _counter(reads, amounts):
    return Counter(), lambda rng, _: ("read", None) if rng.random() < reads else ("add", rng.choice(amounts))


def _queue(rng, number):
    return ("enqueue", number) if rng.random() < 0.5 else ("dequeue", None)


WORKLOADS = {
    "set: adds, one last read": _set(0),
    "set: adds, a read for each 1,000": _set(0.001),
    "set: add, remove, contains on 1,000 elements": _set(0.001, 1000, 0.4),
    "set: add, remove, read on 20 elements": _set(0.3, 20),
    "counter: +1, half are reads": _counter(0.5, [1]),
    "counter: +1 to +5, half are reads": _counter(0.5, range(1, 6)),
    "counter: -5 to +5, one last read": _counter(0, range(-5, 6)),
    "counter: -5 to +5, half are reads": _counter(0.5, range(-5, 6)),
    "queue: unique items": (Queue(), _queue),
}


def history(workload, count, *, clients=5, unanswered=0.01, forgets=(), seed=0):
    """Return the model and the operations. Half of the unanswered ones take effect, some of these late."""
    model, ask = WORKLOADS[workload] if isinstance(workload, str) else workload
    rng, server = random.Random(seed), Server(forgets)
    free = [(0.0, f"client-{number}") for number in range(clients)]
    operations, effects = [], []
    for number in range(count):
        at, client = heapq.heappop(free)
        function, argument = ask(rng, number)
        effect = at + rng.expovariate(1000)
        end = effect + rng.expovariate(1000)
        if rng.random() >= unanswered:
            operations.append(Operation(client, function, "", argument, None, at, end, Outcome.OK))
            effects.append((effect, number))
        else:
            operations.append(Operation(client, function, "", argument, begin=at))
            if rng.random() < 0.5:
                effects.append((effect + rng.choice((0, 0.05)), number))
        heapq.heappush(free, (end + rng.expovariate(10_000), client))
    for _, number in sorted(effects):
        operation = operations[number]
        result = server.do(model, operation.function, operation.argument)
        if result is not None and operation.outcome is Outcome.OK:
            operations[number] = replace(operation, result=result)
    at, last = max(free)[0] + 1, "dequeue" if isinstance(model, Queue) else "read"
    while True:
        result = server.do(model, last, None)
        operations.append(Operation("last", last, "", None, result, at, at + 0.001, Outcome.OK))
        at += 0.002
        if last == "read" or result is None:
            return model, operations
