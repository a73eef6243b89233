"""Records the steps of a host with their causes, while a tracer looks (steps.py).

The cause of what a task does lies in a context variable, which asyncio passes on to the tasks and callbacks
that it starts. A loop that works for many, such as the leader's, keeps the causes beside its queue, and
adopts those of each piece of work. While no tracer looks, each place that could record only reads ``is_on``.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from ..errors import Unavailable
from .steps import Causes, Step, StepKind, Wait

SESSIONS_MAX = 8
STEPS_MAX = 10_000
"""So many steps wait for one tracer. Further ones are only counted."""


@dataclass(slots=True)
class Origin:
    """Why a task works. Its owner may change the causes, also for the tasks that it has started."""

    recorder: StepRecorder
    causes: Causes


_ORIGIN: ContextVar[Origin | None] = ContextVar("origin", default=None)


@dataclass(slots=True)
class Session:
    """The steps that one tracer has not fetched yet."""

    steps: list[Step] = field(default_factory=list)
    left_out: int = 0
    wants_heartbeats: bool = False
    keep: Callable[[], object] = lambda: None
    """Cancels the end that is planned in case the tracer never asks again."""


def current_causes() -> Causes:
    """Return the causes of what the running task does."""
    origin = _ORIGIN.get()
    return () if origin is None else origin.causes


def work_for(origin: Origin) -> None:
    """Let the running task work for this origin from now on."""
    _ORIGIN.set(origin)


def active_recorder() -> StepRecorder | None:
    """Return the recorder of the running task, if a tracer looks and the task has a cause."""
    origin = _ORIGIN.get()
    return origin.recorder if origin is not None and origin.causes and origin.recorder.is_on else None


def joined(*several: Causes) -> Causes:
    """Return all these causes, each once."""
    return tuple(dict.fromkeys(cause for causes in several for cause in causes))


class StepRecorder:
    """Collects the steps of one host for each tracer. ``wall`` returns the time."""

    def __init__(self, host: str = "", wall: Callable[[], float] = float) -> None:
        self.host, self.wall = host, wall
        self.is_on = False
        self.sessions: dict[str, Session] = {}
        self.wait_sources: list[Callable[[], Iterable[Wait]]] = []
        """Each returns the unfinished work of one part of the host."""
        self.host_at: Callable[[str], str] = lambda address: ""
        """Returns the name of the host with an underlay address, or ""."""
        self._tables: list[dict[Any, Any]] = []
        self._working: dict[object, Wait] = {}
        self._prefix, self._count = "", 0

    def open_session(self, name: str) -> Session:
        """Begin to record for a tracer. Raises Unavailable."""
        if len(self.sessions) >= SESSIONS_MAX:
            raise Unavailable(f"{SESSIONS_MAX} traces look at this host already: end one first")
        if not self.is_on:  # the time keeps the ids of a restarted host apart
            self.is_on, self._prefix = True, f"{self.host}/{round(self.wall() * 1000):x}/"
        session = self.sessions[name] = Session()
        return session

    def close_session(self, name: str) -> None:
        """Stop recording for a tracer. After the last one, forget all causes."""
        self.sessions.pop(name, None)
        if not self.sessions:
            self.is_on = False
            for table in self._tables:
                table.clear()

    @property
    def wants_heartbeats(self) -> bool:
        """Whether a tracer has asked for the periodic calls."""
        return self.is_on and any(session.wants_heartbeats for session in self.sessions.values())

    def new_table[Subject, Value](self) -> dict[Subject, Value]:
        """Return a table for the causes of queued work, which is cleared when nobody looks any more."""
        table: dict[Subject, Value] = {}
        self._tables.append(table)
        return table

    def record(self, kind: StepKind, text: str, *, causes: Causes | None = None, **more: Any) -> Causes:
        """Record a step, by default as an effect of the current causes. Return it as a cause of others.

        ``more`` are fields of Step. A step without a cause belongs to no trace, and is not recorded.
        """
        causes = current_causes() if causes is None else causes
        if not (self.is_on and causes):
            return ()
        self._count += 1
        identity = f"{self._prefix}{self._count}"
        more.setdefault("at", self.wall())
        step = Step(id=identity, host=self.host, kind=kind, text=text, causes=causes, **more)
        for session in self.sessions.values():
            if len(session.steps) < STEPS_MAX:
                session.steps.append(step)
            else:
                session.left_out += 1
        return (identity,)

    def record_row(
        self, table: str, network: str, entry: str, value: str, *, is_added: bool, **more: str
    ) -> None:
        """Record that a row appears in a table of a network, or leaves it."""
        fields = {"table": table, "network": network, "entry": entry, "value": value, **more}
        self.record("row", "add" if is_added else "remove", fields=fields)

    def adopt(self, causes: Causes) -> None:
        """Let all that the running task does from now on have these causes."""
        if self.is_on:
            _ORIGIN.set(Origin(self, causes))

    @contextmanager
    def acting_for(self, causes: Causes) -> Iterator[None]:
        """Let all that the block does have these causes."""
        token = _ORIGIN.set(Origin(self, causes))
        try:
            yield
        finally:
            _ORIGIN.reset(token)

    @contextmanager
    def working(self, text: str, causes: Causes) -> Iterator[None]:
        """Count the block as unfinished work, for which a tracer waits."""
        key = object()
        self._working[key] = Wait(text, causes)
        try:
            yield
        finally:
            del self._working[key]

    def list_waits(self) -> tuple[Wait, ...]:
        """Return the unfinished work that has a recorded cause."""
        waits = [*self._working.values(), *(wait for source in self.wait_sources for wait in source())]
        return tuple(wait for wait in waits if wait.causes)
