"""Handles the requests of `docker exec`, which runs additional commands in containers."""

from functools import partial
from typing import Any

from ...errors import NodeError
from ...model.container import ExecRecord
from ...model.output import STDERR, STDOUT, Output
from ..backend import EngineApiBackend
from ..frames import encode_frame, encode_system_error
from ..http import Answer, HijackResponse, RawClientConnection, Request, Response, json_response
from ..log_options import stream_content_type
from ..parse_container import console_size, parse_exec_spec
from ..router import route
from ..session import AttachSessionOptions, parse_detach_keys, run_attach_session
from .programs import terminal_size


class ExecRoutes:
    """Routes for `docker exec`: create, start, resize and inspect."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._execs = backend.execs

    @route("POST", "/containers/{name}/exec")
    async def create(self, request: Request, name: str) -> Answer:
        """Register a `docker exec` command without starting it yet, and respond with its id."""
        spec = parse_exec_spec(request.json_field_reader())
        parse_detach_keys(spec.detach_keys)
        return json_response({"Id": await self._execs.create(name, spec)}, 201)

    @route("POST", "/exec/{id}/start")
    async def start(self, request: Request, identity: str) -> Answer:
        """Start an exec, and connect the client to its terminal unless `Detach` is set."""
        body = request.json_field_reader()
        spec = self._execs.find(identity).spec
        tty = body.read_bool("Tty")
        size = console_size(body) if tty else (0, 0)
        try:
            terminal = await self._execs.start(identity, console_size=size)
        except NodeError as error:
            if body.read_bool("Detach"):
                raise
            return _exec_start_error_response(error, request, tty=tty)
        if body.read_bool("Detach"):
            terminal.close()
            return Response(200)
        wanted = ((STDOUT, spec.attach_stdout), (STDERR, spec.attach_stderr))
        options = AttachSessionOptions(
            tty=tty,
            stdin=spec.attach_stdin,
            streams=tuple(number for number, attached in wanted if attached),
            detach_keys=parse_detach_keys(spec.detach_keys),
        )
        talk = partial(run_attach_session, terminal=terminal, options=options)
        return HijackResponse(
            stream_content_type(request, tty=tty), talk, terminal.close, upgrades=request.has_upgrade_header
        )

    @route("POST", "/exec/{id}/resize")
    async def resize_terminal(self, request: Request, identity: str) -> Answer:
        """Change the size of the exec's terminal."""
        self._execs.resize_terminal(identity, *terminal_size(request))
        return Response(200)

    @route("GET", "/exec/{id}/json")
    async def inspect_exec(self, _request: Request, identity: str) -> Answer:
        """Respond with the state of a `docker exec` command, which is how the CLI learns its exit code."""
        return json_response(_exec_json(self._execs.find(identity)))


def _exec_json(record: ExecRecord) -> dict[str, Any]:
    """Build the JSON of an exec (moby: api/types/backend, ExecInspect)."""
    spec = record.spec
    return {
        "ID": record.id,
        "Running": record.running,
        "ExitCode": record.exit_code,
        "ProcessConfig": {
            "tty": spec.tty,
            "entrypoint": spec.command[0],
            "arguments": list(spec.command[1:]),
            "privileged": spec.privileged,
            **({"user": spec.user} if spec.user else {}),
        },
        "OpenStdin": spec.attach_stdin,
        "OpenStderr": spec.attach_stderr,
        "OpenStdout": spec.attach_stdout,
        "CanRemove": record.exit_code is not None,
        "ContainerID": record.container,
        "DetachKeys": spec.detach_keys,
        "Pid": record.pid,
    }


def _exec_start_error_response(error: NodeError, request: Request, *, tty: bool) -> HijackResponse:
    """Return a response that reports an exec's failure to start as if the command had printed the error.

    Docker does the same, because the client reads only the output stream. With Shoal's own query parameter
    `systemerr=1`, the error goes to the system error stream, so it cannot be mistaken for the command's
    stdout.
    """
    text = f"{error}\r\n"
    if request.query_bool("systemerr"):
        data = encode_system_error(text, tty=tty)
    else:
        data = text.encode() if tty else encode_frame(Output(STDOUT, text.encode()))

    async def talk(connection: RawClientConnection) -> None:
        await connection.write(data)

    return HijackResponse(
        stream_content_type(request, tty=tty), talk, lambda: None, upgrades=request.has_upgrade_header
    )
