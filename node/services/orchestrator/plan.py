"""The orchestrator's working copy of one service: its tasks by slot, and the pending changes to them."""

from msgspec.structs import replace

from ...model.choices import generate_replayable_id
from ...model.ids import random_swarm_object_id
from ...model.member import NodeRecord
from ...model.service import (
    RANK,
    TASK_STATES,
    ServiceRecord,
    TaskRecord,
    TaskState,
    TaskStatus,
)
from ...model.swarm import SwarmRecord, SwarmSpec
from ...model.times import NEVER, format_rfc3339
from ..constraints import meets_constraints
from .draft import PendingTaskChanges
from .task_facts import creation_time_sort_key, has_ended, is_awaiting_scheduling, timestamp
from .up_to_date import is_up_to_date

Slot = int | str
"""A replica number or, for a global service, a node id."""

ENDED = frozenset(state for state in TASK_STATES if RANK[state] > RANK["running"])
KEPT_MAX = 100
"""Maximum task records per slot, even with `docker swarm update --task-history-limit -1` (unlimited)."""
ATTEMPTS_MAX = 1000
"""Maximum restart attempts that are counted. A policy that allows more restarts forever."""
RUNNING_UPDATES = ("updating", "rollback_started")
STEP_S = 0.001
"""Time resolution. A new task's creation time is at least this much after the previous one in its slot."""


class ServiceTaskPlanner:
    """The orchestrator's working copy of one service's tasks, grouped by slot.

    ``recheck_s`` is the number of seconds after which the orchestrator must look at the service again.
    """

    def __init__(self, draft: PendingTaskChanges, service: ServiceRecord) -> None:
        self.draft = draft
        self.service = service
        self.now = draft.context.now
        self.recheck_s = float("inf")
        self.is_job = service.scheduling_mode.endswith("job")
        self.is_global = service.scheduling_mode.startswith("global")
        self.slots: dict[Slot, list[TaskRecord]] = {}
        """The tasks of each slot, oldest first."""
        self.unsettled: dict[Slot, None] = {}
        """Slots that need attention. A slot is settled if one task runs as desired and the rest ended."""
        self.outdated: list[Slot] = []
        """Settled slots whose running task no longer matches the service's spec."""
        self._up_to_date: dict[tuple[int, str], bool] = {}
        self._group_tasks_by_slot()

    def _group_tasks_by_slot(self) -> None:
        """Group the service's tasks by slot, and note which slots the orchestrator must examine.

        Most slots can be skipped, because they have exactly one running task with an up-to-date spec.
        """
        services, by_id = self.draft.view.services, self.draft.nodes.by_id
        steady = {node.id for node in by_id.values() if self._tasks_can_stay_on(node)}
        running: dict[Slot, TaskRecord] = {}
        for task in self.draft.tasks_of_service(self.service.id):
            slot = task.node if self.is_global else task.slot
            if (others := self.slots.get(slot)) is None:
                self.slots[slot] = [task]
            else:
                others.append(task)
            state = services.task_status(task).state
            if state == "running" and task.desired == "running" and task.node in steady:
                if slot in running:
                    self.unsettled[slot] = None
                running[slot] = task
            elif task.desired != "shutdown" or state not in ENDED or task.node not in by_id:
                self.unsettled[slot] = None
        kept = task_history_limit(self.service, self.draft.view.swarm)
        for slot, tasks in self.slots.items():
            if len(tasks) > 1:
                tasks.sort(key=creation_time_sort_key)
            if slot not in running or len(tasks) > kept:
                self.unsettled[slot] = None
            elif slot not in self.unsettled and not self.is_up_to_date(running[slot]):
                self.outdated.append(slot)

    def _tasks_can_stay_on(self, node: NodeRecord) -> bool:
        """Return whether a node may keep running this service's tasks.

        The node must not be down, drained or removed. Unless it is paused, it must also meet the service's
        placement constraints.
        """
        return self.draft.nodes.can_keep_tasks(node.id) and (
            node.availability == "pause" or self.may_run_on(node)
        )

    # -- queries ----------------------------------------------------------------------------------

    def task_status(self, task: TaskRecord) -> TaskStatus:
        """Return a task's current status."""
        return self.draft.view.services.task_status(task)

    def tasks_not_marked_to_stop(self, slot: Slot) -> list[TaskRecord]:
        """Return the tasks in a slot that have not been told to stop, oldest first."""
        return [task for task in self.slots.get(slot, ()) if task.is_wanted]

    def is_up_to_date(self, task: TaskRecord) -> bool:
        """Return whether a task still matches its service's spec, and so needs no replacement.

        The result is cached, and reused for other tasks with the same spec version on the same node.
        """
        kind = task.specs, task.node
        if (known := self._up_to_date.get(kind)) is None:
            node = self.draft.nodes.by_id.get(task.node)
            known = self._up_to_date[kind] = is_up_to_date(self.service, task, node)
        return known

    def may_run_on(self, node: NodeRecord) -> bool:
        """Return whether a node satisfies the service's placement constraints."""
        placement = self.service.spec.task_template.placement
        return placement is None or meets_constraints(node, placement.constraints)

    def is_gone(self, task: TaskRecord) -> bool:
        """Return whether a task has ended, or its node is down or removed."""
        return has_ended(self.task_status(task)) or (task.node != "" and self.draft.nodes.is_lost(task.node))

    def has_delay_expired(self, left_s: float) -> bool:
        """Return whether a delay is over, given that ``left_s`` seconds of it remain.

        If time remains, schedule another check of this service for the end of the delay.
        """
        if left_s < STEP_S:
            return True
        self.recheck_s = min(self.recheck_s, left_s)
        return False

    # -- changes ----------------------------------------------------------------------------------

    def write(self, *tasks: TaskRecord, service: ServiceRecord | None = None) -> None:
        """Add new or changed task records, and optionally the service, to the pending store transaction.

        They are committed atomically. Raises TransactionFull.
        """
        self.draft.write(*tasks, service=service)
        self.service = service or self.service
        for task in tasks:
            slot = task.node if self.is_global else task.slot
            others = (other for other in self.slots.get(slot, ()) if other.id != task.id)
            self.slots[slot] = sorted([*others, task], key=creation_time_sort_key)
            self.unsettled[slot] = None

    def delete_task(self, slot: Slot, task: TaskRecord) -> None:
        """Delete the record of a task. Raises TransactionFull."""
        self.draft.delete_task(task)
        self.slots[slot].remove(task)
        if not self.slots[slot]:
            del self.slots[slot]
            del self.unsettled[slot]

    def task_marked_to_stop(self, task: TaskRecord, desired: TaskState = "shutdown") -> TaskRecord:
        """Return a copy of a task whose desired state tells it to stop ("shutdown" or "remove").

        If the task is not assigned to a node yet, its actual state also becomes "shutdown" at once.
        """
        if is_awaiting_scheduling(task):
            status = replace(
                task.assigned, state="shutdown", since=format_rfc3339(self.now), message="shutdown"
            )
            return replace(task, desired=desired, assigned=status)
        return replace(task, desired=desired)

    def new_task(self, slot: Slot, desired: TaskState | None = None, run_after: str = NEVER) -> TaskRecord:
        """Build the record of a new task for a slot, without storing it.

        Its creation time is later than that of every other task in the slot. Its desired state defaults to
        "running", or to "complete" for a job.
        """
        service, others = self.service, self.slots.get(slot, ())
        created = max([self.now, *(timestamp(task.created) + STEP_S for task in others)])
        after = f"after {others[-1].id}" if others else f"spec {service.specs}"
        return TaskRecord(
            id=generate_replayable_id(
                self.draft.context.rng,
                random_swarm_object_id,
                f"id of task {slot} of service {service.id}, {after}",
            ),
            service=service.id,
            service_name=service.spec.name,
            slot=slot if isinstance(slot, int) else 0,
            node=slot if isinstance(slot, str) else "",
            created=format_rfc3339(created),
            spec=service.spec.task_template,
            endpoint=service.spec.endpoint_spec,
            specs=service.specs,
            iteration=service.iteration,
            desired=desired or self.desired_state_for_active_task,
            assigned=TaskStatus(
                state="pending", since=format_rfc3339(self.now), message="pending task scheduling"
            ),
            run_after=run_after,
            returns_to=others[-1].returns_to if others else "",
        )

    @property
    def desired_state_for_active_task(self) -> TaskState:
        """The desired state of a task that may run: "complete" for a job, else "running"."""
        return "complete" if self.is_job else "running"


def task_history_limit(service: ServiceRecord, swarm: SwarmRecord | None) -> int:
    """Return how many task records to keep for each slot of a service.

    This is normally the swarm's `--task-history-limit`. It is adjusted where old tasks are needed to count
    restart attempts, or failures during a rolling update.
    """
    policy, update = service.spec.task_template.restart_policy, service.update
    if policy is not None and policy.max_attempts:
        return min(policy.max_attempts, ATTEMPTS_MAX) + 1
    wanted = (swarm.spec if swarm is not None else SwarmSpec()).orchestration.task_history_retention_limit
    least = 2 if update is not None and update.state in RUNNING_UPDATES else 1
    return max(least, wanted if 0 <= wanted < KEPT_MAX else KEPT_MAX)
