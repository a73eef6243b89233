"""The services that nodes can call: lin-kv, seq-kv, lww-kv and lin-tso (Maelstrom, doc/services.md)."""

import random
from collections import deque
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from shoal.course.maelstrom.messages import Body, Message, error_body
from shoal.course.maelstrom.network import Network
from shoal.judge.values import canonical_json

OLD_STATES = 32
"""How many recent states seq-kv keeps, which bounds how stale a read can be."""
REPLICAS = 5
"""The number of replicas of lww-kv."""


class Service(Protocol):
    """A built-in service that handles requests from nodes."""

    def answer(self, client: str, request: Body) -> Body:
        """Handle a request from the node ``client``, and return the body of the response."""


@dataclass(frozen=True, slots=True)
class StoredValue:
    """A value in a key-value service, with the Lamport timestamp that the last-write-wins store uses."""

    value: Any
    time: int = 0


Pairs = Mapping[Hashable, StoredValue]


def evaluate_key_value_request(pairs: Pairs, request: Body, time: int = 0) -> tuple[StoredValue | None, Body]:
    """Evaluate a read, write or compare-and-set on the key-value ``pairs``, without changing them.

    Return the new value to store (or None), and the body of the response.
    """
    kind, key = request.get("type"), request.get("key")
    if kind not in ("read", "write", "cas"):
        return None, error_body(10, f"there is no request {kind!r}; ask for read, write or cas")
    if "key" not in request:
        return None, error_body(12, f"{kind} needs a key")
    old = pairs.get(canonical_json(key))
    if kind == "write":
        return StoredValue(request.get("value"), time), {"type": "write_ok"}
    if old is None and not (kind == "cas" and request.get("create_if_not_exists")):
        return None, error_body(20, f"key {key!r} does not exist")
    if kind == "read":
        assert old is not None
        return None, {"type": "read_ok", "value": old.value}
    if old is not None and canonical_json(old.value) != canonical_json(request.get("from")):
        return None, error_body(22, f"the value is {old.value!r}, not {request.get('from')!r}")
    return StoredValue(request.get("to"), time), {"type": "cas_ok"}


class LinearizableStore:
    """lin-kv: a linearizable store, in which every read sees the latest write."""

    def __init__(self) -> None:
        self._pairs: dict[Hashable, StoredValue] = {}

    def answer(self, client: str, request: Body) -> Body:
        new, answer = evaluate_key_value_request(self._pairs, request)
        if new is not None:
            self._pairs[canonical_json(request["key"])] = new
        return answer


class SequentialStore:
    """seq-kv: a sequentially consistent store. Reads can be stale, but a client never goes back in time."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._states: deque[Pairs] = deque([{}], OLD_STATES)
        self._newest = 0
        """The version of the newest state, counted from 0."""
        self._seen: dict[str, int] = {}
        """The version that each client saw last."""

    def answer(self, client: str, request: Body) -> Body:
        oldest = self._newest - len(self._states) + 1
        number = self._rng.randint(max(oldest, self._seen.get(client, 0)), self._newest)
        new, answer = evaluate_key_value_request(self._states[number - oldest], request)
        if new is not None:
            newest = self._states[-1]
            new, answer = evaluate_key_value_request(newest, request)
            if new is not None:
                self._states.append({**newest, canonical_json(request["key"]): new})
                self._newest += 1
            number = self._newest
        self._seen[client] = number
        return answer


class LastWriteWinsStore:
    """lww-kv: a last-write-wins store, whose replicas respond independently and merge at random."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._replicas: list[dict[Hashable, StoredValue]] = [{} for _ in range(REPLICAS)]
        self._times = [0] * REPLICAS
        """The Lamport clock of each replica."""

    def answer(self, client: str, request: Body) -> Body:
        self._merge_replica(self._rng.randrange(REPLICAS), self._rng.randrange(REPLICAS))
        asked = self._rng.randrange(REPLICAS)
        new, answer = evaluate_key_value_request(self._replicas[asked], request, self._times[asked])
        if new is not None:
            self._replicas[asked][canonical_json(request["key"])] = new
            self._times[asked] += 1
        return answer

    def _merge_replica(self, source: int, into: int) -> None:
        pairs = self._replicas[into]
        for key, stored in self._replicas[source].items():
            if key not in pairs or _write_precedence(pairs[key]) < _write_precedence(stored):
                pairs[key] = stored
        self._times[into] = max(self._times[into], self._times[source])


def _write_precedence(stored: StoredValue) -> tuple[int, str]:
    """Return the sort key that decides which write wins: its timestamp, then its value to break ties."""
    return stored.time, canonical_json(stored.value)


class TimestampOracle:
    """lin-tso: a timestamp oracle, which returns consecutive integers from 0."""

    def __init__(self) -> None:
        self._next = 0

    def answer(self, client: str, request: Body) -> Body:
        if request.get("type") != "ts":
            return error_body(10, f"there is no request {request.get('type')!r}; ask for ts")
        self._next += 1
        return {"type": "ts_ok", "ts": self._next - 1}


def start_services(network: Network, rng: random.Random) -> None:
    """Attach Maelstrom's built-in services (lin-kv, seq-kv, lww-kv and lin-tso) to the network."""
    services: dict[str, Service] = {
        "lin-kv": LinearizableStore(),
        "seq-kv": SequentialStore(rng),
        "lww-kv": LastWriteWinsStore(rng),
        "lin-tso": TimestampOracle(),
    }
    for name, service in services.items():
        network.register_receiver(name, _make_service_message_handler(network, name, service))


def _make_service_message_handler(network: Network, name: str, service: Service) -> Callable[[Message], None]:
    def receive(message: Message) -> None:
        answer = service.answer(message.src, message.body)
        if "msg_id" in message.body:
            network.send(Message(name, message.src, {**answer, "in_reply_to": message.body["msg_id"]}))

    return receive
