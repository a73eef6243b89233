"""Handles `docker service logs`. With `details`, each line names its node, service and task."""

from collections.abc import AsyncGenerator
from contextlib import aclosing

from ...containers.log_drivers import uses_json_file_driver
from ...errors import NodeError
from ...interfaces import Clock
from ...model.service import TaskRecord
from ...services.service_logs import TaskLogLine
from ...services.task_container import container_spec
from ...state.store_cache import StoreCache
from ...state.view import View
from .. import log_details
from ..backend import EngineApiBackend
from ..frames import LogStreamEncoder, encode_system_error
from ..http import Answer, Request, StreamingResponse
from ..log_options import parse_log_options, stream_content_type
from ..router import route

LABEL = "com.docker.swarm."


class ServiceLogRoutes:
    """Routes for the logs of services and tasks."""

    def __init__(self, backend: EngineApiBackend, clock: Clock) -> None:
        self._services = backend.services
        self._swarm = backend.swarm
        self._tasks = backend.tasks
        self._logs = backend.service_logs
        self._clock = clock

    @route("GET", "/services/{id}/logs")
    async def stream_service_logs(self, request: Request, term: str) -> Answer:
        """Send the log of all tasks of a service."""
        spec, service = parse_log_options(request, self._clock.wall()), self._services.find(term)
        container = service.spec.task_template.container_spec
        lines = self._logs.of_service(service.id, spec)
        return _log_response(
            request, lines, self._swarm.require_manager(), tty=container is not None and container.tty
        )

    @route("GET", "/tasks/{id}/logs")
    async def stream_task_logs(self, request: Request, term: str) -> Answer:
        """Send the log of one task."""
        spec, task = parse_log_options(request, self._clock.wall()), self._tasks.find(term).record
        container = task.spec.container_spec
        lines = self._logs.of_task(task, spec)
        return _log_response(
            request, lines, self._swarm.require_manager(), tty=container is not None and container.tty
        )


def _log_response(
    request: Request, lines: AsyncGenerator[TaskLogLine], cache: StoreCache, *, tty: bool
) -> StreamingResponse:
    return StreamingResponse(
        _encode_log(request, lines, cache, tty=tty), {"Content-Type": stream_content_type(request, tty=tty)}
    )


async def _encode_log(
    request: Request, lines: AsyncGenerator[TaskLogLine], cache: StoreCache, *, tty: bool
) -> AsyncGenerator[bytes]:
    """Encode the tasks' log lines as the response body of `docker service logs`.

    If a task's log cannot be fetched, the body ends with an error message.
    """
    encoders: dict[str, LogStreamEncoder] = {}
    try:
        async with aclosing(lines):
            async for task, output in lines:
                if task.id not in encoders:
                    encoders[task.id] = LogStreamEncoder(
                        tty=tty,
                        timestamps=request.query_bool("timestamps"),
                        details=request.query_bool("details"),
                        attributes=_log_attributes(task, cache.view) if request.query_bool("details") else "",
                        is_text=uses_json_file_driver(
                            {"LogConfig": {"Type": (task.spec.log_driver or {}).get("Name")}}
                        ),
                    )
                yield encoders[task.id].encode(output)
        if rest := b"".join(encoder.flush_incomplete_characters() for encoder in encoders.values()):
            yield rest
    except NodeError as error:
        yield encode_system_error(f"Error grabbing logs: {error}\n", tty=tty)


def _log_attributes(task: TaskRecord, view: View) -> str:
    """Return the attributes that `docker service logs --details` puts before each line of a task.

    They are the node, service and task ids, plus the values that the log driver's options select. Raises
    Failed if those options are invalid.
    """
    ids = {"node": task.node, "service": task.service, "task": task.id}
    pairs = {f"{LABEL}{kind}.id": identity for kind, identity in ids.items()}
    if task.spec.log_driver:
        host = next((node.name for node in view.nodes.values() if node.id == task.node), "")
        container = view.services.task_status(task).container
        pairs |= log_details.log_attributes(container_spec(task, view, host), container, task.name)
    return log_details.encode_attributes(pairs)
