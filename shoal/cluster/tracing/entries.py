"""Turns a story into one entry for each message or local effect, in order. This is what --json prints."""

from collections import Counter
from collections.abc import Callable, Iterable

import msgspec

from shoal.node.model import steps
from shoal.node.model.steps import Step, StepKind


class Key(msgspec.Struct, frozen=True, kw_only=True):
    """A key in a transaction or a watch event."""

    action: str
    """"put" or "delete"."""
    key: str
    label: str
    """The key with names in place of ids."""
    value: str
    """What the writer has put there, or what a watch event makes its host do, in words."""


class Entry(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A message from ``source`` to ``target``, or what ``source`` has done by itself."""

    id: int
    at_s: float
    """Seconds since the first entry."""
    kind: StepKind
    source: str
    target: str = ""
    text: str = ""
    fields: dict[str, str] = {}
    revision: int = 0
    keys: list[Key] = []
    causes: list[int] = []
    """The ids of earlier entries. The requests of the command and heartbeats have none."""
    is_heartbeat: bool = False


def list_entries(story: Iterable[Step], mask: Callable[[str], str] = str) -> list[Entry]:
    """Return the entries by time, and each after its causes. ``mask`` hides the secrets in errors."""
    ordered = _in_causal_order(_without_unchanged_rows(story))
    entries: list[Entry] = []
    by_step: dict[str, Entry] = {}
    by_revision: dict[tuple[object, ...], Entry] = {}
    for at, step in ordered:
        group = (step.kind, step.host, step.peer, step.change.revision) if step.change else (step.id,)
        if group not in by_revision:
            by_revision[group] = _new_entry(len(entries) + 1, round(at - ordered[0][0], 6), step, mask)
            entries.append(by_revision[group])
        entry = by_step[step.id] = by_revision[group]
        if (change := step.change) is not None:
            action = "delete" if change.is_deletion else "put"
            value = "" if step.kind == "lease" else step.text
            entry.keys.append(Key(action=action, key=change.key, label=change.label, value=value))
        parents = {by_step[cause].id for cause in step.causes if cause in by_step}
        entry.causes = sorted(parent for parent in parents.union(entry.causes) if parent < entry.id)
    return entries


def _new_entry(number: int, at_s: float, step: Step, mask: Callable[[str], str]) -> Entry:
    is_incoming = step.kind in ("request", "watch") and step.peer
    source, target = (step.peer, step.host) if is_incoming else (step.host, step.peer)
    fields = {
        name: mask(value) if name in ("error", "reason") else value for name, value in step.fields.items()
    }
    return Entry(
        id=number,
        at_s=at_s,
        kind=step.kind,
        source=source,
        target=target,
        text="" if step.kind in ("write", "watch") else step.text,
        fields=fields,
        revision=step.change.revision if step.change else 0,
        is_heartbeat=step.causes == (steps.HEARTBEAT,),
    )


def _without_unchanged_rows(story: Iterable[Step]) -> list[Step]:
    """Leave out the names that a host removes and adds again, when it refreshes them for one cause."""

    def row_of(step: Step) -> tuple[object, ...] | None:
        is_name = step.kind == "row" and step.fields.get("table") == "name"
        return (step.host, step.causes, *step.fields.values()) if is_name else None

    every, balance = list(story), Counter[object]()
    for step in every:
        balance[row_of(step)] += 1 if step.text == "add" else -1
    kept = []
    for step in every:
        if (row := row_of(step)) is None:
            kept.append(step)
        elif balance[row] and (balance[row] > 0) == (step.text == "add"):
            kept.append(step)
            balance[row] = 0
    return kept


def _in_causal_order(story: list[Step]) -> list[tuple[float, Step]]:
    """Sort steps, which come after their causes, by time. No clock may put an effect before its cause."""
    times: dict[str, float] = {}
    for step in story:
        times[step.id] = max([step.at, *(times[cause] for cause in step.causes if cause in times)])
    return sorted(((times[step.id], step) for step in story), key=lambda timed: timed[0])
