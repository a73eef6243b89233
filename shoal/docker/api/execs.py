"""The calls of `docker exec`, and their sequence over any transport."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from http import HTTPStatus

from shoal.docker.api import containers
from shoal.docker.api.call import Call, Document, json_as
from shoal.docker.api.errors import CommandNotStarted, EngineApiError, with_container_name
from shoal.testbed.interface import Streams
from shoal.testbed.response import Response
lazy from shoal.node.api.frames import SYSTEM_ERROR, demultiplex_text
lazy from shoal.node.model.output import STDERR, STDOUT
lazy from shoal.node.runtime.runtime import NOT_EXECUTABLE_CODE, NOT_FOUND_CODE
lazy from shoal.testbed.command_output import CommandOutput
lazy from shoal.testbed.interface import Outcome

type Request = Callable[[str, str, object], Awaitable[Response]]
"""Sends a method, a path and a JSON body to one host. Raises EngineApiError if no response comes."""


class CreatedExec(Document, frozen=True):
    """A command that is ready to start."""

    id: str = ""


class Exec(Document, frozen=True):
    """A command in a container. It has an exit code once it has ended."""

    running: bool = False
    pid: int = 0
    exit_code: int | None = None


def create(
    container: str,
    command: Sequence[str],
    environment: Sequence[str] = (),
    *,
    stdin: bool = False,
    options: Mapping[str, object] | None = None,
) -> Call[CreatedExec]:
    """Prepare a command in a container. ``environment`` has further variables, as NAME=VALUE.

    ``options`` has further fields of the request, such as User.
    """
    spec: dict[str, object] = {"Cmd": command, **(options or {})}
    if stdin:
        spec["AttachStdin"] = True
    spec |= {"AttachStdout": True, "AttachStderr": True}
    if environment:
        spec["Env"] = environment
    return Call("POST", f"{containers.path_of(container)}/exec", json_as(CreatedExec), spec)


def start(identity: str) -> Call[bytes]:
    """Run a prepared command. The result is its multiplexed output."""
    return Call("POST", f"/exec/{identity}/start?systemerr=1", bytes, {})


def inspect(identity: str) -> Call[Exec]:
    """Show a command."""
    return Call("GET", f"/exec/{identity}/json", json_as(Exec))


async def execute(  # noqa: PLR0913 - most are optional
    request: Request,
    container: str,
    command: Sequence[str],
    environment: Sequence[str] = (),
    *,
    request_start: Request | None = None,
    output: CommandOutput | None = None,
    options: Mapping[str, object] | None = None,
) -> Outcome:
    """Run a command; return its exit code, or -1 if it has none, and its output. Raises EngineApiError.

    ``request_start`` sends the one request that lasts as long as the command, if that needs another timeout.
    If that request passes its stream to ``output``, the outcome has only the end of a long output.
    """
    try:
        created = await _send(request, create(container, command, environment, options=options))
    except EngineApiError as error:
        reason = with_container_name(str(error), container)
        raise CommandNotStarted(reason, error.status, is_late=error.is_late) from None
    frames = await _send(request_start or request, start(created.id))
    if output is not None:
        frames = output.recent_frames()
    inspection = inspect(created.id)
    ended = await request(inspection.method, inspection.path, None)
    # Its container can be gone by now.
    code = inspection.result_of(ended).exit_code if ended.status == HTTPStatus.OK else None
    if demultiplex_text(frames, [SYSTEM_ERROR]):  # the engine's own error is no answer of the command
        return Outcome(
            code if code in (NOT_EXECUTABLE_CODE, NOT_FOUND_CODE) else -1, demultiplex_text(frames)
        )
    apart = Streams(demultiplex_text(frames, [STDOUT]), demultiplex_text(frames, [STDERR]))
    return Outcome(-1 if code is None else code, demultiplex_text(frames), apart=apart)


async def create_interactive(request: Request, container: str, command: Sequence[str]) -> str:
    """Prepare a command as `docker exec -i` does, and return its id. Raises EngineApiError."""
    try:
        return (await _send(request, create(container, command, stdin=True))).id
    except EngineApiError as error:
        if not error.status:
            raise CommandNotStarted(str(error), is_late=error.is_late) from None
        raise EngineApiError(with_container_name(str(error), container), error.status) from None


def outcome_of_error(error: EngineApiError) -> Outcome:
    """Return the outcome of a command for which a request has failed."""
    return Outcome(-1, str(error), is_unsent=isinstance(error, CommandNotStarted), is_late=error.is_late)


async def _send[Result](request: Request, call: Call[Result]) -> Result:
    return call.result_of(await request(call.method, call.path, call.body))
