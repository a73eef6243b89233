"""Reads the logs of tasks for `docker service logs`, wherever their containers are.

The log of a task on this node is read directly from its container. For a task on another node, an RPC asks
that node to read and send the log.

A task has a log as long as its record and its container exist.
"""

from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, closing
from dataclasses import dataclass

import msgspec

from shoal.system.decoding import prepared

from ..containers.instances import ContainerInstanceRegistry
from ..containers.log_drivers import check_log_readable
from ..errors import NodeError, Unavailable
from ..interfaces import ControlRpcTransport, NodeUnreachable
from ..model.output import DockerLogsOptions, Output
from ..model.service import RANK, TaskRecord
from ..state.codec import UndecodableRecord, decode, encode
from ..state.store_cache import StoreCache
from ..state.view import View
from ..swarm.membership import Membership

ANSWER_S = 5.0
"""Timeout for another node's response to a log request."""
BATCH_BYTES = 256 * 1024
"""Approximate size of one batch of log lines."""

_lines = msgspec.json.Decoder(prepared(tuple[Output, ...]))


class LogRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A manager's request to another node for a task's log: the task's id, and which lines to send."""

    task: str
    lines: DockerLogsOptions


@dataclass(eq=False, repr=False)
class TaskLogReader:
    """Reads the logs of tasks, here and on other nodes."""

    _swarm: StoreCache
    _membership: Membership
    _instances: ContainerInstanceRegistry
    _calls: ControlRpcTransport

    async def read(self, task: TaskRecord, spec: DockerLogsOptions) -> AsyncGenerator[Output]:
        """Yield the lines of a task's log in order; none if its container is gone.

        With ``spec.follow``, wait for the container, and end when it exits. Use with contextlib.aclosing.
        Raises Unavailable ("node ID is not available") if the task's node does not respond or is lost midway,
        after yielding the lines received so far.
        """
        if task.node == self._membership.me.id:
            async with aclosing(self._read_local_log(task.id, spec)) as own:
                async for lines in own:
                    for line in lines:
                        yield line
            return
        view = self._swarm.view
        member = next((member for member in view.members.values() if member.id == task.node), None)
        if member is None:
            raise Unavailable(f"node {task.node} is not available")
        sender, wanted = self._membership.me.name, encode(LogRequest(task=task.id, lines=spec))
        pieces = self._calls.read_log(
            member.control_address, sender=sender, wanted=wanted, timeout_s=ANSWER_S
        )
        try:
            async with aclosing(pieces):
                async for piece in pieces:
                    for line in _lines.decode(piece):
                        yield line
        except NodeUnreachable, msgspec.MsgspecError:
            raise Unavailable(f"node {task.node} is not available") from None

    def answer(self, sender: str, wanted: bytes) -> AsyncGenerator[bytes]:
        """Handle another node's request for a task's log, and return the log as a stream.

        Raises NodeUnreachable if the encoded request, ``wanted``, is malformed, or if ``sender`` is not a
        manager.
        """
        node = self._swarm.view.nodes.get(sender)
        if node is None or node.role != "manager":
            raise NodeUnreachable(f"{sender} is not a manager, and only managers may read logs of services")
        try:
            request = decode(wanted, LogRequest)
        except UndecodableRecord as error:
            raise NodeUnreachable(f"the request cannot be read: {error}") from None
        return self._encode_log(request)

    async def _encode_log(self, request: LogRequest) -> AsyncGenerator[bytes]:
        async with aclosing(self._read_local_log(request.task, request.lines)) as own:
            async for lines in own:
                yield encode(lines)

    async def _read_local_log(self, task: str, spec: DockerLogsOptions) -> AsyncGenerator[Sequence[Output]]:
        """Yield the log of a task on this node, in batches of lines."""

        def has_container(view: View) -> bool:
            record = view.services.tasks.get(task)
            return record is None or RANK[view.services.task_status(record).state] >= RANK["starting"]

        if spec.follow:
            await self._swarm.wait_until(has_container)
        record = self._swarm.view.services.tasks.get(task)
        if record is None:
            return
        try:
            container, instance = self._instances.find_record_and_instance(record.name)
            check_log_readable(container)
        except NodeError:
            return
        if spec.follow and container.state.status == "created":
            await instance.wait_for_start()
        with closing(instance.console.read(spec, running=instance.is_running)) as reader:
            async for lines in reader.read_batches(BATCH_BYTES):
                yield lines


@dataclass(frozen=True, slots=True)
class NodeControlRpcHandler:
    """Handles RPCs from other nodes: membership probes and announcements, and requests for task logs."""

    membership: Membership
    logs: TaskLogReader

    def on_probe(self, sender: str) -> None:
        self.membership.probes.on_probe(sender)

    def on_revision_announced(self, sender: str, revision: int) -> int:
        return self.membership.probes.on_revision_announced(sender, revision)

    async def on_suspects(self, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        return await self.membership.probes.on_suspects(sender, suspects)

    def on_log_request(self, sender: str, wanted: bytes) -> AsyncGenerator[bytes]:
        return self.logs.answer(sender, wanted)
