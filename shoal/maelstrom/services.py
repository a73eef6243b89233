"""The services that programs can ask: lin-kv, seq-kv, lww-kv and lin-tso (Maelstrom, doc/services.md)."""

from __future__ import annotations

import random
from collections import deque
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

import msgspec

from shoal.maelstrom.messages import Body, Message, error
from shoal.maelstrom.network import Network

OLD_STATES = 32
"""How many states back a read of seq-kv can be."""
REPLICAS = 5
"""Copies of lww-kv that answer independently."""


class Service(Protocol):
    """Answers requests. ``client`` is the node that asks."""

    def answer(self, client: str, request: Body) -> Body:
        """Return the body of the answer."""


@dataclass(frozen=True, slots=True)
class Stored:
    """A value, and the time at which lww-kv got it."""

    value: Any
    time: int = 0


Pairs = Mapping[Hashable, Stored]


def key_of(value: object) -> str:
    """Return a JSON value in the one form that equal values share. Keys can be of any type."""
    return msgspec.json.encode(value, order="sorted").decode()


def change(pairs: Pairs, request: Body, time: int = 0) -> tuple[Stored | None, Body]:
    """Carry out a request on key-value pairs; return the new value, if there is one, and the answer."""
    kind, key = request.get("type"), request.get("key")
    if kind not in ("read", "write", "cas"):
        return None, error(10, f"there is no request {kind!r}; ask for read, write or cas")
    if "key" not in request:
        return None, error(12, f"{kind} needs a key")
    old = pairs.get(key_of(key))
    if kind == "write":
        return Stored(request.get("value"), time), {"type": "write_ok"}
    if old is None and not (kind == "cas" and request.get("create_if_not_exists")):
        return None, error(20, f"key {key!r} does not exist")
    if kind == "read":
        assert old is not None
        return None, {"type": "read_ok", "value": old.value}
    if old is not None and key_of(old.value) != key_of(request.get("from")):
        return None, error(22, f"the value is {old.value!r}, not {request.get('from')!r}")
    return Stored(request.get("to"), time), {"type": "cas_ok"}


class LinearizableStore:
    """lin-kv: everybody sees the newest value."""

    def __init__(self) -> None:
        self._pairs: dict[Hashable, Stored] = {}

    def answer(self, client: str, request: Body) -> Body:
        """See Service."""
        new, answer = change(self._pairs, request)
        if new is not None:
            self._pairs[key_of(request["key"])] = new
        return answer


class SequentialStore:
    """seq-kv: a client can see an old state, but never an older one than before."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._states: deque[Pairs] = deque([{}], OLD_STATES)
        self._newest = 0
        """The number of the newest state. They are numbered from 0."""
        self._seen: dict[str, int] = {}
        """The number of the state that each client has seen last."""

    def answer(self, client: str, request: Body) -> Body:
        """See Service."""
        oldest = self._newest - len(self._states) + 1
        number = self._rng.randint(max(oldest, self._seen.get(client, 0)), self._newest)
        new, answer = change(self._states[number - oldest], request)
        if new is not None:
            newest = self._states[-1]
            new, answer = change(newest, request)
            if new is not None:
                self._states.append({**newest, key_of(request["key"]): new})
                self._newest += 1
            number = self._newest
        self._seen[client] = number
        return answer


class LastWriteWinsStore:
    """lww-kv: copies that answer independently, and tell each other of newer values now and then."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._replicas: list[dict[Hashable, Stored]] = [{} for _ in range(REPLICAS)]
        self._times = [0] * REPLICAS
        """The Lamport clock of each copy."""

    def answer(self, client: str, request: Body) -> Body:
        """See Service."""
        self._merge(self._rng.randrange(REPLICAS), self._rng.randrange(REPLICAS))
        asked = self._rng.randrange(REPLICAS)
        new, answer = change(self._replicas[asked], request, self._times[asked])
        if new is not None:
            self._replicas[asked][key_of(request["key"])] = new
            self._times[asked] += 1
        return answer

    def _merge(self, source: int, into: int) -> None:
        pairs = self._replicas[into]
        for key, stored in self._replicas[source].items():
            if key not in pairs or _rank(pairs[key]) < _rank(stored):
                pairs[key] = stored
        self._times[into] = max(self._times[into], self._times[source])


def _rank(stored: Stored) -> tuple[int, str]:
    """Of two values with the same time, all copies choose the same one."""
    return stored.time, key_of(stored.value)


class TimestampOracle:
    """lin-tso: each request gets the next number, from 0."""

    def __init__(self) -> None:
        self._next = 0

    def answer(self, client: str, request: Body) -> Body:
        """See Service."""
        if request.get("type") != "ts":
            return error(10, f"there is no request {request.get('type')!r}; ask for ts")
        self._next += 1
        return {"type": "ts_ok", "ts": self._next - 1}


def start_services(network: Network, rng: random.Random) -> None:
    """Let the four services join the network."""
    services: dict[str, Service] = {
        "lin-kv": LinearizableStore(),
        "seq-kv": SequentialStore(rng),
        "lww-kv": LastWriteWinsStore(rng),
        "lin-tso": TimestampOracle(),
    }
    for name, service in services.items():
        network.join(name, _answering(network, name, service))


def _answering(network: Network, name: str, service: Service) -> Callable[[Message], None]:
    def receive(message: Message) -> None:
        answer = service.answer(message.src, message.body)
        if "msg_id" in message.body:
            network.send(Message(name, message.src, {**answer, "in_reply_to": message.body["msg_id"]}))

    return receive
