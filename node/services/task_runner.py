"""Runs a controller (task_controller.py) for each task that the leader has assigned to this node.

The swarm's view holds the tasks and their desired states. While the store is unreachable, tasks keep running
as they are.
"""

from collections.abc import Iterator

from ..model.service import SecretKeyRecord, TaskRecord
from ..model.steps import Wait
from ..state.view import Changes
from ..swarm.membership import Membership
from ..tasks import TaskScope
from .orchestrator.task_facts import is_awaiting_scheduling
from .task_controller import TaskController, TaskControllerDependencies, remove_container


class TaskRunner:
    """Starts a controller for each task of this node, and forwards changes of the task's record to it."""

    def __init__(self, context: TaskControllerDependencies, membership: Membership, tasks: TaskScope) -> None:
        self._context = context
        self._swarm = context.swarm
        self._membership = membership
        self._restored = context.instances.restored
        self._tasks = tasks
        self._controllers: dict[str, TaskController] = {}
        """The running controllers, by task id."""
        context.swarm.listeners.append(self._on_changes)
        context.swarm.recorder.wait_sources.append(self._list_waits)

    def _list_waits(self) -> Iterator[Wait]:
        for controller in self._controllers.values():
            if work := controller.unfinished_work:
                yield Wait(f"{self._context.host} {work}", controller.origin.causes)

    async def run(self) -> None:
        """Run the swarm tasks assigned to this node, and report their statuses, until cancelled.

        At startup, also remove any containers whose tasks are no longer assigned to this node.
        """
        await self._restored.wait()
        await self._swarm.wait_until(lambda view: view.revision > 0)
        if self._tasks.is_closed:
            return
        tasks = self._swarm.view.services.tasks_on_node(self._membership.me.id)
        for task in list(tasks.values()):
            self._start_or_update_controller(task)
        for container in self._context.containers.list():
            if container.spec.task and container.spec.task not in self._controllers:
                self._tasks.start(remove_container(self._context, container.id), f"remove {container.name}")
        await self._context.reports.write_queued_statuses()

    def _on_changes(self, changes: Changes) -> None:
        if not self._restored.is_set():
            return
        for change in changes.of_record_types(TaskRecord, SecretKeyRecord):
            if isinstance(change.after, TaskRecord) and change.after.node == self._membership.me.id:
                self._start_or_update_controller(change.after)
            elif isinstance(change.before, TaskRecord) and change.before.id in self._controllers:
                self._controllers[change.before.id].on_task_changed(None)
            elif isinstance(change.after, SecretKeyRecord) and change.after.node == self._membership.me.id:
                for controller in self._controllers.values():
                    controller.on_secret_access_granted()

    def _start_or_update_controller(self, task: TaskRecord) -> None:
        if (controller := self._controllers.get(task.id)) is not None:
            return controller.on_task_changed(task)
        if is_awaiting_scheduling(task):
            return None  # preassigned by a global service, but not yet confirmed by the scheduler
        if self._tasks.is_closed:
            return None  # the node shuts down, and watches the store until its containers have stopped
        status = self._swarm.view.services.task_status(task)
        self._controllers[task.id] = controller = TaskController(task, status, self._context)
        self._tasks.start(self._run_controller(task.id, controller), f"task {task.service_name}.{task.id}")
        return None

    async def _run_controller(self, task: str, controller: TaskController) -> None:
        await controller.run()
        del self._controllers[task]
