"""Keeps the causes of the leader's work beside its queue, for each service (model/causes.py).

One decision can serve several services. Each key that it writes gets the causes of its own service: a change
of the service or of a task, the timer of an earlier decision, or the downtime of a host with its tasks. Only
without any of those is the cause the change of the swarm that has made the leader check all services.
"""

from collections.abc import Iterator, Mapping, Sequence, Set

from shoal.kvstore.store import Delete, Put, Transaction

from ..model.causes import current_causes, joined
from ..model.member import Member
from ..model.service import TaskRecord
from ..model.steps import Causes, Wait
from ..state import keys
from ..state.codec import decode
from ..state.store_cache import StoreCache
from ..state.view import Change

ALL = ""
"""Stands for all services in a table."""


class LeaderCauses:
    """Remembers why each service needs a decision."""

    def __init__(self, cache: StoreCache, down_after_s: float) -> None:
        self._cache, self._recorder, self._down_after_s = cache, cache.recorder, down_after_s
        self._changed: dict[str, Causes] = self._recorder.new_table()
        self._timers: dict[str, tuple[float, Causes]] = self._recorder.new_table()
        self._gone: dict[str, Causes] = self._recorder.new_table()
        """The hosts whose lease has ended, and that do not count as down yet."""
        self._down: dict[str, Causes] = self._recorder.new_table()
        """For the next decision about a service: the downtime of hosts that have its tasks."""

    def note_service(self, service: str) -> None:
        """Note that the current cause has changed a service or one of its tasks."""
        if self._recorder.is_on:
            self._changed[service] = joined(self._changed.get(service, ()), current_causes())

    def note_swarm_change(self, change: Change, *, is_leading: bool) -> None:
        """Note that the current cause has changed a host or the leader."""
        if not self._recorder.is_on:
            return
        self._changed[ALL] = joined(self._changed.get(ALL, ()), current_causes())
        match change.before, change.after:
            case Member(name=name), None:
                self._gone[name] = current_causes()
                if is_leading and self._tasks_on(name):
                    self._recorder.record("note", self._describe_wait(name))
            case None, Member(name=name):
                causes = joined(self._gone.pop(name, ()), current_causes())
                if is_leading and self._tasks_on(name):
                    text = f"as leader, calls off the move of the tasks of {name}, which is back in time"
                    self._recorder.record("note", text, causes=causes)

    def note_election(self) -> None:
        """Note that this host has become the leader, and takes over the wait for the hosts that are gone."""
        for name, causes in self._gone.items():
            if self._tasks_on(name):
                text = f"{self._describe_wait(name)}, counted from the end of its lease"
                self._recorder.record("note", text, causes=joined(causes, current_causes()))

    def _describe_wait(self, host: str) -> str:
        return f"as leader, gives {host} {self._down_after_s:g} s before its tasks move"

    def note_down(self, hosts: Set[str]) -> None:
        """Note that these hosts have been without a lease for so long that their tasks are replaced."""
        for name in sorted(hosts & self._gone.keys()):
            causes = self._gone.pop(name)
            if tasks := self._tasks_on(name):
                text = f"as leader, replaces the tasks of {name}, which has stayed away"
                causes = self._recorder.record("note", text, causes=causes)
                for task in tasks:
                    self._down[task.service] = joined(self._down.get(task.service, ()), causes)

    def take_swarm_causes(self) -> Causes:
        """Return the causes of the changes of hosts and of the leader, and forget them."""
        return self._changed.pop(ALL, ())

    @property
    def swarm_causes(self) -> Causes:
        """The causes of the changes of hosts and of the leader since the last decision."""
        return self._changed.get(ALL, ())

    def take(self, services: Sequence[str], now: float) -> dict[str, Causes]:
        """Return the causes of a decision about these services, by service, and forget them."""
        taken = {ALL: self.take_swarm_causes()}
        for service in services:
            own = joined(self._changed.pop(service, ()), self._down.pop(service, ()))
            if service in self._timers and self._timers[service][0] <= now:
                own = joined(own, self._timers.pop(service)[1])
            if own:
                taken[service] = own
        return taken

    def forget_changes(self) -> None:
        """Forget the changes so far, because another manager decides about them."""
        self._changed.clear()

    def note_timers(self, taken: Mapping[str, Causes], due: Mapping[str, float], done: Transaction) -> None:
        """Pass the causes of a decision on to the later checks that it has asked for."""
        for service in sorted({*taken, *map(self._service_of, done.operations), *self._timers} - {ALL}):
            if service not in due:
                self._timers.pop(service, None)
                continue
            causes = self._timers[service][1] if service in self._timers else ()
            self._timers[service] = due[service], causes or taken.get(service, taken[ALL])

    def of_operation(self, taken: Mapping[str, Causes], operation: Put | Delete) -> Causes:
        """Return the causes for which a decision writes a key."""
        return taken.get(self._service_of(operation), taken[ALL])

    def _service_of(self, operation: Put | Delete) -> str:
        """Return the id of the service for which the leader writes a key; ALL if that is unknown."""
        identity = operation.key.rpartition("/")[2]
        if operation.key.startswith(keys.SERVICES):
            return identity
        if isinstance(operation, Put) and operation.key.startswith(keys.TASKS):
            return decode(operation.value, TaskRecord).service
        task = self._cache.view.services.tasks.get(identity)
        return ALL if task is None else task.service

    def list_waits(self, *, is_leading: bool) -> Iterator[Wait]:
        """Yield the decisions that are still to come."""
        services = self._cache.view.services
        if services.leader is None:
            yield Wait("the managers elect a leader", self.swarm_causes)
        if not is_leading:
            return
        for causes in (*self._changed.values(), *self._down.values()):
            yield Wait("the leader has a decision to make", causes)
        for service, (_, causes) in self._timers.items():
            if service in services.by_id:
                yield Wait(f"the leader will look at {services.by_id[service].spec.name} again", causes)
        for name, causes in self._gone.items():
            if self._tasks_on(name):
                yield Wait(f"the leader gives {name} {self._down_after_s:g} s to come back", causes)

    def _tasks_on(self, host: str) -> list[TaskRecord]:
        view = self._cache.view
        tasks = view.services.tasks_on_node(view.nodes[host].id) if host in view.nodes else {}
        return [task for task in tasks.values() if task.is_wanted]
