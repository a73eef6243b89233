"""A swarm for tests of decisions: only records and a clock. Nodes write what real ones would write."""

import math
import random
from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from shoal.kvstore.store import Delete, KeyChangeEvent, KeyValue, Put, Transaction, WatchEventBatch
from shoal.node.model.member import Member, NodeRecord
from shoal.node.model.service import (
    RANK,
    ServiceRecord,
    TaskRecord,
    TaskState,
    TaskStatus,
    TaskStatusRecord,
    UpdateStatus,
)
from shoal.node.model.service_spec import (
    Replicated,
    ServiceMode,
    ServiceSpec,
    TaskContainerSpec,
    TaskSpec,
)
from shoal.node.model.times import format_rfc3339
from shoal.node.services.orchestrator.context import OrchestratorPassInputs
from shoal.node.services.orchestrator.decide import Decision, decide
from shoal.node.services.orchestrator.observations import ORPHANED_AFTER_S, NodeDownAndTaskStartTimes
from shoal.node.services.orchestrator.task_facts import creation_time_sort_key
from shoal.node.state import keys
from shoal.node.state.codec import encode
from shoal.node.state.view import View

BEGIN = 1_767_225_600.0
GONE_AFTER_S = 15.0, ORPHANED_AFTER_S
ROUNDS_MAX = 50


class Records:
    """The records of a swarm, as users and nodes write them. Time stands still."""

    def __init__(self) -> None:
        self.view = View()
        self.now = BEGIN
        self.observations = NodeDownAndTaskStartTimes()

    def put_node(self, name: str, *, alive: bool = True, **fields: Any) -> None:
        """Write a node's record, and whether it is alive."""
        identity = name.replace("node-", "n")
        address = f"192.168.65.{1 + int(identity[1:])}"
        common = {"id": identity, "name": name, "lan_address": address}
        node = NodeRecord(role="worker", created=format_rfc3339(BEGIN), **common, **fields)  # type: ignore[arg-type]
        self.commit(Put(keys.NODES + name, encode(node)))
        member = Member(
            underlay_address=address,
            control_address=f"{address}:2377",
            started=format_rfc3339(self.now),
            **common,
        )
        key = keys.MEMBERS + name
        self.commit(Put(key, encode(member)) if alive else Delete(key))

    def remove_node(self, name: str) -> None:
        """`docker node rm --force`."""
        self.commit(Delete(keys.NODES + name), Delete(keys.MEMBERS + name))

    def say(self, task: TaskRecord, state: TaskState, **fields: Any) -> None:
        """Write what a node says of a task."""
        status = TaskStatus(state=state, since=format_rfc3339(self.now), **fields)
        record = TaskStatusRecord(task=task.id, status=status)
        self.commit(Put(keys.TASK_STATUS + task.id, encode(record)))

    def state(self, task: TaskRecord) -> TaskState:
        """How far a task is."""
        return self.view.services.task_status(task).state

    def tasks(self, service: str = "web") -> list[TaskRecord]:
        """All tasks of a service, by slot, the oldest first."""
        tasks = self.view.services.tasks_of_service(service).values()
        return sorted(
            tasks, key=lambda task: (task.slot, "" if task.slot else task.node, creation_time_sort_key(task))
        )

    def show(self, service: str = "web") -> list[str]:
        """The tasks of a service as `docker service ps` shows them: "1 n1 running shutdown"."""
        return [f"{task.slot} {task.node} {self.state(task)} {task.desired}" for task in self.tasks(service)]

    def running(self, service: str = "web") -> list[str]:
        """Slot and node of each running task."""
        return [f"{task.slot} {task.node}" for task in self.tasks(service) if self.state(task) == "running"]

    def put_service(self, service: ServiceRecord) -> None:
        """Write a service's record."""
        self.commit(Put(keys.SERVICES + service.id, encode(service)))

    def commit(self, *operations: Put | Delete) -> None:
        """Write what a transaction would write."""
        revision = self.view.revision + 1
        events = [
            KeyChangeEvent(each.key, KeyValue(each.key, each.value, revision, revision))
            if isinstance(each, Put)
            else KeyChangeEvent(each.key, None)
            for each in operations
        ]
        self.observations.record_changes(
            self.view.apply_update(WatchEventBatch(revision, tuple(events))), self.now
        )


class Orchestra(Records):
    """Lets the leader decide, and its nodes obey. Time passes only in ``wait``.

    ``verdict(task)`` says to which state a task comes that may run: by default it goes on running.
    """

    def __init__(self, nodes: int = 3) -> None:
        super().__init__()
        self.verdict: Callable[[TaskRecord], TaskState] = lambda _: "running"
        self.stop_s = 0.0
        """How long tasks take to stop."""
        self.transactions: list[Transaction] = []
        self.undecidable: set[str] = set()
        """The services with records that make no sense to the leader."""
        self._rng = random.Random(1)
        self._again_at = math.inf
        self._told_to_stop: dict[str, float] = {}
        for number in range(1, nodes + 1):
            self.put_node(f"node-{number}")

    def create(self, name: str = "web", replicas: int = 1, **fields: Any) -> None:
        """`docker service create`. The id of the service is its name. ``fields`` are those of its spec."""
        fields.setdefault("task_template", template())
        fields.setdefault("mode", ServiceMode(replicated=Replicated(replicas)))
        spec = ServiceSpec(name=name, **fields)
        now = format_rfc3339(self.now)
        self.put_service(ServiceRecord(id=name, created=now, updated=now, spec=spec))
        self.settle()

    def update(self, name: str = "web", *, status: UpdateStatus | None = None, **fields: Any) -> None:
        """`docker service update`; with a ``status`` it is a rollback."""
        before = self.view.services.by_id[name]
        self.put_service(
            replace(
                before,
                spec=replace(before.spec, **fields),
                previous=before.spec,
                specs=before.specs + 1,
                update=status,
                iteration=before.iteration + before.scheduling_mode.endswith("job"),
            )
        )
        self.settle()

    def scale(self, replicas: int, name: str = "web") -> None:
        """`docker service scale`."""
        self.update(name, mode=ServiceMode(replicated=Replicated(replicas)))

    def remove(self, name: str = "web") -> None:
        """`docker service rm`."""
        self.commit(Delete(keys.SERVICES + name))
        self.settle()

    def wait(self, seconds: float) -> None:
        """Let time pass: the leader looks again when it wanted to, and tasks stop."""
        end = self.now + seconds
        while True:
            self.settle()
            stops = (due + self.stop_s for due in self._told_to_stop.values())
            gone = self.observations.next_downtime_deadline(GONE_AFTER_S, self.now)
            due = min((each for each in (self._again_at, gone, *stops) if each > self.now), default=end)
            if due >= end:
                self.now = end
                return self.settle()
            self.now = due

    def settle(self) -> None:
        """Let the leader decide and the nodes obey until nothing changes any more."""
        for _ in range(ROUNDS_MAX):
            if not (self.decide() | self._obey()):
                return
        raise AssertionError("the leader and the nodes never come to rest")

    def decide(self) -> bool:
        """Let the leader decide once about everything; return whether that changed anything."""
        decision = self._decided()
        self._again_at = self.now + min(decision.recheck_s.values(), default=math.inf)
        if not (operations := decision.transaction.operations):
            return False
        self.transactions.append(decision.transaction)
        self.commit(*operations)
        if self._again_at > self.now and not any(each.key.startswith(keys.SERVICES) for each in operations):
            more = self._decided().transaction.operations
            assert not more, "the leader does not look again at what it has written itself"
        return True

    def _decided(self) -> Decision:
        services = self.view.services
        gone = (self.observations.nodes_down_for_at_least(after_s, self.now) for after_s in GONE_AFTER_S)
        context = OrchestratorPassInputs(
            self.now, self._rng, *gone, lambda task: self.observations.ran_for(task, self.now)
        )
        decision = decide(self.view, {*services.by_id, *services.services_with_tasks()}, context)
        assert decision.bugs.keys() == self.undecidable, decision.bugs
        return decision

    def _obey(self) -> bool:
        """Do on all living nodes what the tasks there want; return whether that changed anything."""
        alive = {member.id for member in self.view.members.values()}
        before = self.view.revision
        for task in list(self.view.services.tasks.values()):
            state = self.state(task)
            if task.node not in alive or task.assigned.state != "assigned" or RANK[state] > RANK["running"]:
                continue
            if not task.is_wanted:
                if self.now >= self._told_to_stop.setdefault(task.id, self.now) + self.stop_s:
                    self.say(task, "shutdown")
            elif task.desired == "ready" and state == "assigned":
                self.say(task, "ready")
            elif task.desired in ("running", "complete") and state != self.verdict(task):
                self.say(task, self.verdict(task))
        return self.view.revision != before


def template(env: str = "", **fields: Any) -> TaskSpec:
    """What a task runs; with another ``env`` it is another one."""
    return TaskSpec(container_spec=TaskContainerSpec(image="nginx", env=(env,) if env else ()), **fields)
