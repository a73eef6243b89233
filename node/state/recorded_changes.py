"""Records a host's writes to a store and its watch events, with a step for each key (model/causes.py).

A write provides the fact that its key has changed, and the watch event of each host names that fact and the
revision. The steps are per key, because one transaction or one event can carry the work of several users.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from shoal.kvstore.follow import Snapshot
from shoal.kvstore.store import Delete, KeyChangeEvent, Put, Transaction, WatchEventBatch

from ..model import steps
from ..model.causes import StepRecorder, current_causes, joined
from ..model.service import TaskRecord
from ..model.steps import Causes, KeyChange
from . import keys
from .codec import UndecodableRecord
from .key_words import KeyWords
from .records import Record, decode_stored_value, key_of_record
from .view import Change, Changes, View

type CausesOfWrite = Callable[[Put | Delete], Causes]
"""Returns the causes of one operation, in a transaction that works for several."""


class AttributedChanges(Changes):
    """Changes that make each one's watch event the current cause, as a listener iterates over them."""

    recorder: StepRecorder
    causes: Mapping[str, Causes]
    """By key."""

    def __iter__(self) -> Iterator[Change]:
        for change in super().__iter__():
            self.recorder.adopt(self.causes.get(key_of_record(change.after or change.before), ()))
            yield change
        self.recorder.adopt(())

    def of_record_types(self, *kinds: type) -> tuple[Change, ...]:
        return _attribute(super().of_record_types(*kinds), self.recorder, self.causes)


def _attribute(changes: tuple[Change, ...], recorder: StepRecorder, causes: Mapping[str, Causes]) -> Changes:
    attributed = AttributedChanges(changes)
    attributed.recorder, attributed.causes = recorder, causes
    return attributed


def _decode(key: str, value: bytes) -> Record | str:
    try:
        return decode_stored_value(key, value)
    except UndecodableRecord:
        return ""


@dataclass(eq=False, repr=False)
class ChangeRecorder:
    """Records the changes of etcd, or else of the host's own store."""

    recorder: StepRecorder
    is_etcd: bool
    catch_up_causes: Callable[[], Causes] = tuple
    """Returns why a host that has missed changes learns of them now."""

    @property
    def _store(self) -> str:
        return steps.ETCD if self.is_etcd else self.recorder.host

    @property
    def _peer(self) -> str:
        return steps.ETCD if self.is_etcd else ""

    def describe_write(
        self, view: View, transaction: Transaction, causes_of: CausesOfWrite | None = None
    ) -> RecordedWrite:
        """Describe a transaction that is about to be sent, while the view still has what it deletes."""
        operations = transaction.operations
        contents = {put.key: _decode(put.key, put.value) for put in operations if isinstance(put, Put)}
        words = KeyWords(view, [content for content in contents.values() if not isinstance(content, str)])
        parts = [
            _WrittenKey(
                operation.key,
                words.label(operation.key),
                words.describe(operation.key, contents[operation.key]) if operation.key in contents else None,
                causes_of(operation) if causes_of else current_causes(),
            )
            for operation in operations
        ]
        return RecordedWrite(self.recorder, self._store, self._peer, self.recorder.wall(), parts)

    def record_update(self, view: View, update: Snapshot | WatchEventBatch) -> Callable[[Changes], Changes]:
        """Record an update before the view has it. Return what gives its changes their causes."""
        events = update.events if isinstance(update, WatchEventBatch) else _differences(view, update)
        contents = [_decode(event.key, event.item.value) for event in events if event.item is not None]
        words = KeyWords(view, [content for content in contents if not isinstance(content, str)])
        causes, lapsed = {}, self._keys_under_ended_leases(view, events)
        consequences = {
            key_of_record(task): self._describe_stop(task)
            for task in contents
            if isinstance(task, TaskRecord) and self._is_told_to_stop(view, task)
        }
        own_member = keys.MEMBERS + self.recorder.host
        is_catching_up = self.is_etcd and (own_member in lapsed or not view.revision_of_key(own_member))
        for event in events:
            key, item = event.key, event.item
            change = KeyChange(
                key=key,
                label=words.label(key),
                revision=update.revision if item is None else item.modified,
                is_deletion=item is None,
                earliest=view.revision + 1 if item is None else 0,
            )
            reasons = [steps.written(self._store, key, is_deletion=item is None), *lapsed.get(key, ())]
            if item is not None and key.startswith(keys.MEMBERS):
                reasons.append(steps.comes_back(key.removeprefix(keys.MEMBERS)))
            if is_catching_up:
                reasons += self.catch_up_causes()
            causes[key] = self.recorder.record(
                "watch", consequences.get(key, ""), causes=tuple(reasons), peer=self._peer, change=change
            )
        return lambda changes: _attribute(changes, self.recorder, causes)

    def _is_told_to_stop(self, view: View, task: TaskRecord) -> bool:
        """Return whether this new record ends a task that runs on this host."""
        before, me = view.services.tasks.get(task.id), view.nodes.get(self.recorder.host)
        if before is None or me is None or task.node != me.id:
            return False
        return (
            before.is_wanted and not task.is_wanted and view.services.task_status(before).state == "running"
        )

    def _describe_stop(self, task: TaskRecord) -> str:
        return f"the leader has set its desired state to {task.desired}, so {self.recorder.host} stops it"

    def _keys_under_ended_leases(self, view: View, events: Sequence[KeyChangeEvent]) -> dict[str, Causes]:
        deleted, leader = {event.key for event in events if event.item is None}, view.services.leader
        lapsed: dict[str, Causes] = {}
        for key in sorted(deleted):
            if key.startswith(keys.MEMBERS) and (member := view.members.get(key.removeprefix(keys.MEMBERS))):
                lapsed[key] = (steps.lease_ends(member.name, view.revision_of_key(key)),)
                if keys.LEADER in deleted and leader is not None and leader.node == member.id:
                    lapsed[keys.LEADER] = lapsed[key]
        return lapsed


def _differences(view: View, snapshot: Snapshot) -> list[KeyChangeEvent]:
    present = {item.key for item in snapshot.items}
    deleted = [KeyChangeEvent(key, None) for key in sorted(view.revisions.keys() - present)]
    changed = [item for item in snapshot.items if view.revision_of_key(item.key) != item.modified]
    return [*deleted, *(KeyChangeEvent(item.key, item) for item in changed)]


@dataclass(frozen=True, slots=True)
class _WrittenKey:
    key: str
    label: str
    text: str | None
    """None for a deletion."""
    causes: Causes


@dataclass(frozen=True, slots=True)
class RecordedWrite:
    """A transaction on its way to a store."""

    recorder: StepRecorder
    store: str
    peer: str
    sent_at: float
    parts: list[_WrittenKey]

    @property
    def causes(self) -> Causes:
        """The causes of all its operations."""
        return joined(*(part.causes for part in self.parts))

    def record_success(self, revision: int) -> None:
        """Record that the store has applied it."""
        for part in self.parts:
            is_deletion = part.text is None
            self.recorder.record(
                "write",
                part.text or "",
                causes=part.causes,
                at=self.sent_at,
                peer=self.peer,
                change=KeyChange(key=part.key, label=part.label, revision=revision, is_deletion=is_deletion),
                provides=(steps.written(self.store, part.key, is_deletion=is_deletion),),
            )

    def record_failure(self, outcome: str) -> None:
        """Record that the store has refused it, or has not answered."""
        if self.peer:
            text = f"gRPC Txn: {outcome}"
            self.recorder.record("call", text, causes=self.causes, at=self.sent_at, peer=self.peer)
