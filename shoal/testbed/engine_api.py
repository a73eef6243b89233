"""Implements `docker exec` and `docker logs` over any transport to the Engine API of a node."""

import json
import re
from collections.abc import Awaitable, Callable, Sequence
from urllib.parse import quote, urlencode

from shoal.node.api.frames import SYSTEM_ERROR, demultiplex_text
from shoal.node.model.output import STDERR, STDOUT
from shoal.node.runtime.runtime import NOT_EXECUTABLE_CODE, NOT_FOUND_CODE
from shoal.testbed.interface import Outcome

Send = Callable[[str, str, object], Awaitable[tuple[int, bytes]]]
"""Sends a method, path and JSON body.

Returns the status and body of the response, or raises EngineApiError.
"""


class EngineApiError(Exception):
    """An Engine API request failed. ``status`` is the HTTP status, or 0 if there was no response."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.status = status


class CommandNotStarted(EngineApiError):
    """A command could not be started, so it has certainly had no effect."""


def response_body_or_raise(status: int, data: bytes) -> bytes:
    """Return the body of a response. Raises EngineApiError if its status is an error."""
    if status < 400:
        return data
    try:
        message = str(json.loads(data)["message"])
    except ValueError, KeyError, TypeError:
        message = data.decode(errors="replace").strip()
    raise EngineApiError(message, status)


def with_container_name(text: str, container: str) -> str:
    """Put a container's name into the Engine API's error about it, which has its id of 64 characters."""
    return re.sub(r"(?<=ontainer )[0-9a-f]{64}\b", lambda _: container, text)


async def execute(
    send: Send, container: str, command: Sequence[str], environment: Sequence[str] = ()
) -> Outcome:
    """Run a command; return its exit code, or -1 if it has none, and its output. Raises EngineApiError."""
    spec = {"Cmd": command, "AttachStdout": True, "AttachStderr": True}
    if environment:
        spec["Env"] = environment
    try:
        created = response_body_or_raise(*await send("POST", f"/containers/{quote(container)}/exec", spec))
    except EngineApiError as error:
        raise CommandNotStarted(with_container_name(str(error), container), error.status) from None
    identity = json.loads(created)["Id"]
    output = response_body_or_raise(*await send("POST", f"/exec/{identity}/start?systemerr=1", {}))
    status, ended = await send("GET", f"/exec/{identity}/json", None)
    code = json.loads(ended)["ExitCode"] if status == 200 else None  # its container can be gone by now
    if demultiplex_text(output, [SYSTEM_ERROR]):  # the engine's own error is no answer of the command
        return Outcome(
            code if code in (NOT_EXECUTABLE_CODE, NOT_FOUND_CODE) else -1, demultiplex_text(output)
        )
    apart = demultiplex_text(output, [STDOUT]), demultiplex_text(output, [STDERR])
    return Outcome(-1 if code is None else code, demultiplex_text(output), apart=apart)


def interactive_exec_request(container: str, command: Sequence[str]) -> tuple[str, str, object]:
    """Return the method, path and body of the Engine API request that `docker exec -i` sends first."""
    spec = {"Cmd": command, "AttachStdin": True, "AttachStdout": True, "AttachStderr": True}
    return "POST", f"/containers/{quote(container)}/exec", spec


def parse_exec_id(created: Outcome, container: str) -> str:
    """Return the id from the response to a request that creates an exec. Raises EngineApiError."""
    if created.code < 0:
        raise CommandNotStarted(created.text)
    text = with_container_name(created.text, container)
    return str(json.loads(response_body_or_raise(created.code, text.encode()))["Id"])


async def logs(send: Send, container: str, **options: int) -> Outcome:
    """Fetch a container's log as `docker logs` does, and return it as an Outcome with exit code 0.

    ``options`` are query parameters. Raises EngineApiError.
    """
    query = urlencode({"stdout": 1, "stderr": 1, **options})
    return Outcome(
        0,
        demultiplex_text(
            response_body_or_raise(*await send("GET", f"/containers/{quote(container)}/logs?{query}", None))
        ),
    )
