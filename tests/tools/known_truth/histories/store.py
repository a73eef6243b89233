"""A store with planted bugs, and its clients. It imports nothing of Shoal, so it says what is true.

Each key holds a list of the values written. A model decides what a read makes of that list.
"""

import itertools
import random
from dataclasses import dataclass

_READS = ("stale", "blank", "invented")
_LOSSES = ("rollback", "wipe")
_LISTS = ("invented", "refused", "doubled", "drop", *_LOSSES)
_REGISTERS = (*_READS, "other-key", "refused", *_LOSSES, "frozen")
BUGS = {
    "register": _REGISTERS,
    "cas-register": _REGISTERS,
    "counter": (*_READS, "drop", *_LOSSES, "counted-twice", "frozen"),
    "set": ("stale", "blank", *_LISTS, "frozen"),
    "log": (*_LISTS, "swap"),
    "list-append": _LISTS,
    "queue": ("blank", "invented", "refused", "redelivery", "drop", "wipe", "swap"),
    "total-queue": ("invented", "refused", "drop", "wipe"),
    "lock": ("two-holders", "foreign-release"),
}
CAN_BE_FREQUENT = ("stale", "invented", "drop")
WRITES = {"counter": "add", "set": "add", "log": "append", "queue": "enqueue", "total-queue": "enqueue"}
GARBAGE = 987_654_321


@dataclass(frozen=True)
class Bug:
    name: str
    key: int = 1
    then: str = "read"
    """What follows on the same key: "read", "write" or "anything"."""
    is_frequent: bool = False
    """Whether it also strikes at random, among overlapping operations."""


@dataclass
class Call:
    client: int
    function: str
    key: int
    argument: object
    result: object
    began: float
    ended: float
    outcome: str = "ok"
    is_final: bool = False


class Store:
    def __init__(self, model: str, keys: int, clients: int, seed: str) -> None:
        self.model, self.clients, self.rng = model, clients, random.Random(seed)
        self.data: dict[int, list[int]] = {key: [] for key in range(1, keys + 1)}
        self.calls: list[Call] = []
        self.is_queue, self.is_frozen, self.holder = model.endswith("queue"), False, None
        self._values, self._now, self._free_at = itertools.count(1), 0.0, [0.0] * clients

    def play(self, bugs: list[Bug], last_rounds: int) -> list[Call]:
        """Return a history with these bugs, in this order, between stretches of overlapping operations."""
        frequent = next((bug.name for bug in bugs if bug.is_frequent), "")
        evidence = 16 if frequent else 2  # a frequent bug explains a few wrong answers in a row
        if self.model != "lock":
            self._write(1), self._read(1)
        for bug in bugs:
            self._overlapping(frequent)
            self._plant(bug, evidence)
        self._overlapping(frequent)
        for key in self.data if self.model != "lock" else ():
            self._write(key)
            for _ in range(len(self.data[key]) + 1 if self.is_queue else last_rounds):
                self._read(key).is_final = True
        return self.calls

    def _overlapping(self, frequent: str) -> None:
        self._free_at = [self._now + 0.2] * self.clients
        struck: list[int] = []
        for _ in range(self.rng.randint(4, 24)):
            key, client = self.rng.choice([*self.data]), self.rng.randrange(self.clients)
            bug = frequent if self.rng.random() < 0.15 else ""
            if bug and self._would_repeat(bug, key, struck):
                bug = ""
            struck += [len(self.calls)] if bug else []
            if self.model == "lock":
                call = self._use_lock(client)
            elif self.rng.random() < 0.5:
                call = self._read(key, bug, client)
            elif self.rng.random() < 0.08 and self.model != "counter":
                call = self._write(key, self.rng.choice(("drop", "unconfirmed")), client)
                call.outcome = "unknown" if self.data[key][-1:] == [call.argument] else "failed"
                if self.model in ("cas-register", "list-append") or self.is_frozen:
                    call.outcome = "unknown"
            else:
                call = self._write(key, bug, client)
            call.began = max(self._free_at[client], call.began - 3 * self.rng.random())
            call.ended += 3 * self.rng.random() if self.clients > 1 else 0
            self._free_at[client] = call.ended + 0.01
        self._now = max(self._now, *self._free_at) + 1

    def _would_repeat(self, bug: str, key: int, struck: list[int]) -> bool:
        """Return whether a bug would strike twice in a row, which gives the very answers of a rollback."""
        if bug == "drop":
            writes = [call for call in self.calls[struck[-1] :] if call.argument] if struck else []
            return any(self.calls[at].key == key for at in struck) or (bool(struck) and len(writes) < 6)
        reads = [at for at, call in enumerate(self.calls) if (call.key, call.function) == (key, "read")]
        return bug == "stale" and not set(reads[-1:]).isdisjoint(struck)

    def _plant(self, bug: Bug, evidence: int) -> None:
        """Let a bug strike while only one client is active, so that the answers certainly show it."""
        name, key, values = bug.name, bug.key, self.data[bug.key]
        if self.model == "lock":
            self._break_lock(name)
            return
        for other in self.data:
            self._write(other)
        for _ in range(evidence + 3):
            self._write(key)
        self._read(key)
        if name in ("drop", "refused", "counted-twice"):
            self._write(key, name)
        elif name == "swap":
            self._write(key), self._write(key)
            values[-2:] = values[:-3:-1]
        elif name == "rollback":
            del values[-evidence - 1 :]
        elif name == "wipe":
            for other in self.data if bug.then == "write" else [key]:
                self.data[other].clear()
        elif name == "frozen":
            self.is_frozen = True
        else:
            self._read(key, name)
            if bug.then != "anything":
                self._read(key) if bug.then == "read" else self._write(key)
            if self.model == "counter" and evidence > 2:  # else the next loss could explain a low read
                self._read(key)
            return
        for _ in range(evidence + 1 if self.is_frozen else evidence):
            if self.is_frozen:
                self._write(key)
            self._read(key)
        self._write(key)
        for _ in range(len(values) + 1 if self.is_queue else 1):
            self._read(key)

    def _call(self, client: int, function: str, key: int, argument: object, result: object) -> Call:
        self._now = max(self._now, self._free_at[client]) + 1
        self.calls.append(Call(client, function, key, argument, result, self._now - 0.1, self._now + 0.1))
        return self.calls[-1]

    def _write(self, key: int, bug: str = "", client: int = 0) -> Call:
        values, value = self.data[key], 1 if self.model == "counter" else next(self._values)
        function, argument = WRITES.get(self.model, "write"), value
        if (
            self.model == "cas-register"
            and values
            and not (bug or self.is_frozen)
            and self.rng.random() < 0.3
        ):
            function, argument = "cas", (values[-1], value)
        values += [value] * (0 if bug == "drop" or self.is_frozen else 2 if bug == "counted-twice" else 1)
        call = self._call(client, function, key, argument, None)
        call.outcome = "failed" if bug == "refused" else "ok"
        return call

    def _read(self, key: int, bug: str = "", client: int = 0) -> Call:
        values = self.data[key]
        if self.is_queue:
            answers = {"blank": None, "invented": GARBAGE + len(self.calls), "redelivery": (values or [0])[0]}
            item = answers[bug] if bug in answers else values.pop(0) if values else None
            return self._call(client, "dequeue", key, None, item)
        shown = {
            "stale": values[:-1],
            "blank": [],
            "invented": [*values, GARBAGE],
            "doubled": [*values, *values[-1:]],
            "other-key": self.data[key % len(self.data) + 1],
        }.get(bug, values)
        result: object = tuple(shown)
        if self.model == "counter":
            result = sum(shown)
        elif self.model.endswith("register"):
            result = shown[-1] if shown else None
        return self._call(client, "read", key, None, result)

    def _use_lock(self, client: int) -> Call:
        call = self._call(client, "release" if self.holder == client else "acquire", 1, None, None)
        if self.holder in (None, client):
            self.holder = client if self.holder is None else None
        else:
            call.outcome = "failed"
        return call

    def _break_lock(self, name: str) -> None:
        if self.holder is not None:
            self._use_lock(self.holder)
        steps = [(0, "acquire"), (1, "acquire"), (1, "release"), (0, "release")]
        for client, function in steps if name == "two-holders" else [(1, "release")]:
            self._call(client, function, 1, None, None)
