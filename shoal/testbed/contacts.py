"""Works out which container has talked, or has tried to talk, to which, from the events of the nodes."""

from bisect import bisect_right, insort
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain, product
from operator import attrgetter, itemgetter
from typing import NamedTuple

from shoal.node.model.contact_events import Called, ContactEvent, Label, Labelled, Overflowed, Sought

FACTS_MAX = 500_000
"""The most labels and calls that are recorded."""
CONTACTS_MAX = 250_000
ANSWER_S = 0.1
"""After this time, a request for a neighbour's MAC address counts as unanswered."""


class Contact(NamedTuple):
    """The first attempt of a container to reach another container. Both are given by name."""

    caller: str
    callee: str
    at: float
    """When the caller first tried, in seconds since the start."""
    is_lookup_only: bool = False
    """Whether the caller has only asked for the callee's name, and has never sent it a packet."""
    called_as: tuple[str, ...] = ()
    """The sorted names and addresses that the caller has used. A published port is ADDRESS:PORT."""
    uses_routing_mesh: bool = False
    """Whether the caller has used a swarm's published port, so that a third host may relay its packets."""
    is_sharing_only: bool = False
    """Whether the two only share a network namespace or a folder."""


class _Moment(NamedTuple):
    """The time of an event. The number orders events that have the same virtual time."""

    at: float
    number: int


class _Call(NamedTuple):
    moment: _Moment
    namespace: str
    targets: tuple[Label, ...]


class ContactCollector:
    """Joins the labels that containers have with the labels that containers have asked for."""

    def __init__(self) -> None:
        self.gap = ""
        """Why contacts may be missing, or ""."""
        self._size = 0
        self._holders: dict[Label, list[tuple[_Moment, str]]] = {}
        """When each container has got a label, in chronological order."""
        self._namespaces: dict[str, str] = {}
        self._networks: dict[str, set[str]] = {}
        self._calls: list[_Call] = []
        self._unanswered: dict[tuple[str, tuple[Label, ...]], _Call] = {}
        self._joined: tuple[tuple[object, ...], tuple[Contact, ...]] = (), ()
        """What the latest result of read() depends on, and that result."""

    def record_event(self, node: str, event: ContactEvent) -> None:
        """Process the next contact event of ``node``."""
        if isinstance(event, Overflowed):
            self.gap = self.gap or f"the containers of {node} have called too many addresses and names"
            return
        if self._size >= FACTS_MAX:
            self.gap = self.gap or f"only {FACTS_MAX:,} calls, names and addresses are recorded"
            return
        self._size += len(event.labels) if isinstance(event, Labelled) else 1
        moment = _Moment(event.at, self._size)
        match event:
            case Labelled():
                for kind, value in event.labels:
                    insort(self._holders.setdefault((kind, value), []), (moment, event.container))
                    if kind == "namespace":
                        self._namespaces[event.container] = value
                    elif kind == "network":
                        self._networks.setdefault(event.container, set()).add(value)
            case Called():
                self._calls.append(_Call(moment, event.namespace, event.targets))
            case Sought(is_answered=False):
                key = event.namespace, event.targets
                self._unanswered.setdefault(key, _Call(moment, *key))
            case Sought():
                asked = self._unanswered.pop((event.namespace, event.targets), None)
                if asked is not None and event.at - asked.moment.at >= ANSWER_S:
                    self._calls.append(asked)

    def read(self, names: Mapping[str, str], start: float, now: float) -> tuple[Contact, ...]:
        """Return the contacts among the containers in ``names``, which maps ids to names, oldest first."""
        unanswered = [asked for asked in self._unanswered.values() if now - asked.moment.at >= ANSWER_S]
        inputs = self._size, len(unanswered), names, start
        if inputs == self._joined[0]:
            return self._joined[1]
        pairs: dict[tuple[str, str], Contact] = {}
        for contact in chain(self._sharing(), self._calling(self._calls + unanswered)):
            caller, callee = contact.caller, contact.callee
            if caller not in names or callee not in names or names[caller] == names[callee]:
                continue
            pair = names[caller], names[callee]
            if pair not in pairs and len(pairs) >= CONTACTS_MAX:
                self.gap = self.gap or f"only {CONTACTS_MAX:,} pairs of containers are recorded"
                break
            known = pairs.get(pair, contact)
            pairs[pair] = Contact(
                *pair,
                at=min(known.at, contact.at),
                is_lookup_only=known.is_lookup_only and contact.is_lookup_only,
                called_as=tuple(sorted({*known.called_as, *contact.called_as})),
                uses_routing_mesh=known.uses_routing_mesh or contact.uses_routing_mesh,
                is_sharing_only=known.is_sharing_only and contact.is_sharing_only,
            )
        contacts = (contact._replace(at=contact.at - start) for contact in pairs.values())
        self._joined = inputs, tuple(sorted(contacts, key=attrgetter("at", "caller", "callee")))
        return self._joined[1]

    def _sharing(self) -> Iterator[Contact]:
        """Yield the contacts, by id, of containers that share a namespace or a folder that one can write."""
        for (kind, value), holders in self._holders.items():
            if kind in ("namespace", "writes"):
                others = holders if kind == "namespace" else self._holders["mounts", value]
                for (since, holder), (other_since, other) in product(holders, others):
                    at = max(since, other_since).at
                    yield Contact(holder, other, at, is_sharing_only=True)
                    yield Contact(other, holder, at, is_sharing_only=True)

    def _calling(self, calls: Iterable[_Call]) -> Iterator[Contact]:
        """Yield the contacts, by id, that calls stand for. A packet belongs to all in its namespace."""
        for call in calls:
            label = next((label for label in call.targets if label in self._holders), None)
            if label is None:
                continue
            holders, is_lookup = self._holders[label], label[0] == "name"
            if label[0] == "address":  # its latest holder, or else the first one to come
                holders = [holders[max(0, bisect_right(holders, call.moment, key=itemgetter(0)) - 1)]]
            called_as = (_as_written(label, call.targets),)
            uses_mesh = label[0] == "port" and " " not in label[1]
            networks = self._networks.get(call.namespace, set())
            callers = self._holders.get(("namespace", call.namespace), ())
            for _, holder in holders:
                if is_lookup and networks.isdisjoint(self._networks.get(holder, ())):
                    continue
                callees = self._holders.get(("namespace", self._namespaces.get(holder, holder)), ())
                for (_, caller), (_, callee) in product(callers, callees):
                    yield Contact(caller, callee, call.moment.at, is_lookup, called_as, uses_mesh)


def _as_written(label: Label, asked: tuple[Label, ...]) -> str:
    """Return the label by which a call has found its callee, as it stands in the host part of a URL."""
    if label[0] != "port":
        return label[1].rpartition(" ")[2]
    address, _, port = next(value for kind, value in asked if kind == "port").partition(" ")
    return f"{address}:{port.partition('/')[0]}"
