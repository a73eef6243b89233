"""The steps of the control plane that a host records for `shoal trace -- COMMAND`.

A step names its **causes**. A cause is the id of an earlier step, or a **fact**: a text that two processes
can each write down without telling each other, such as "revision 31 has put this key". A step that brings a
fact about **provides** it. The functions here spell the facts, so that both sides agree.
"""

import re
from typing import Literal

import msgspec

type Causes = tuple[str, ...]

MARK_VARIABLE = "SHOAL_TRACE"
"""The environment variable that marks a traced command, and all that it starts."""
MARK_HEADER = "x-shoal-trace"
"""The header of HTTP, and the metadata of gRPC, that brings the mark to a host."""
MARK = re.compile(r"[\w.-]{1,80}", re.ASCII)

USER, ETCD, BROKER = "you", "etcd", "broker"
"""The parties besides the hosts."""
HEARTBEAT = "heartbeat"
"""The cause of a periodic call."""

NO_ANSWER = "no answer"
"""The answer in the fields of a call that has failed."""

StepKind = Literal["request", "response", "write", "lease", "watch", "row", "call", "event", "note"]


class KeyChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The change of one key, as a host has written it or has learned of it."""

    key: str
    label: str
    """The key without Shoal's root, and with names in place of ids."""
    revision: int
    is_deletion: bool = False
    earliest: int = 0
    """For a deletion in a watch event that joins several revisions: the first of them."""


class Step(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One thing that a host has done or has received."""

    id: str
    host: str
    at: float
    """Unix time on the host's machine, or in the simulation. Clock faults do not change it."""
    kind: StepKind
    text: str
    peer: str = ""
    """The other party of a message. It is empty for the host's own store."""
    fields: dict[str, str] = {}
    change: KeyChange | None = None
    causes: Causes = ()
    provides: Causes = ()
    withdraws: Causes = ()
    """Facts that an earlier step has provided, and that will not come true now."""


class Wait(msgspec.Struct, frozen=True):
    """Work that a host has yet to finish, in words, and what has caused it."""

    text: str
    causes: Causes


class StepReport(msgspec.Struct, frozen=True, kw_only=True):
    """What a host has recorded since a tracer last asked."""

    steps: tuple[Step, ...]
    left_out: int
    """How many steps did not fit."""
    is_first: bool
    """Whether the host has begun to record for this tracer only now."""
    waits: tuple[Wait, ...]
    revision: int
    """The revision of its view of etcd; 0 outside a swarm."""
    swarm: str
    """The id of its swarm."""
    has_store: bool
    lease: str
    """The fact that its lease ends; "" if it knows of no lease."""
    now: float


def marked(mark: str) -> str:
    """Return the fact that the command with this mark runs."""
    return f"command {mark}"


def mark_of(fact: str) -> str:
    """Return the mark of the command that runs by this fact; "" for another fact."""
    return fact.removeprefix("command ") if fact.startswith("command ") else ""


def written(store: str, key: str, *, is_deletion: bool) -> str:
    """Return the fact that a key was written. The steps' revisions tell which of its writes is meant."""
    return f"{'delete' if is_deletion else 'put'} {key} in {store}"


def lease_ends(host: str, revision: int) -> str:
    """Return the fact that the lease ends under which a host has become a member in this revision."""
    return f"lease of {host} since {revision} ends"


def host_of_lease(fact: str) -> str:
    """Return the host whose lease ends by this fact; "" for another fact."""
    match fact.split():
        case "lease", "of", host, "since", _, "ends":
            return host
    return ""


def fault_begins(host: str, fault: str) -> str:
    """Return the fact that a fault is injected on a host."""
    return f"fault {fault} begins on {host}"


def fault_ends(host: str, fault: str) -> str:
    """Return the fact that a fault is healed on a host, or that its time is over."""
    return f"fault {fault} ends on {host}"


def falls_silent(host: str, towards: str = "all") -> str:
    """Return the fact that a host no longer answers another one, or any."""
    return f"{host} falls silent towards {towards}"


def comes_back(host: str) -> str:
    """Return the fact that a host is started again, or resumed."""
    return f"{host} comes back"
