"""Records the Engine API requests of a traced command, and their responses (model/causes.py).

Of the query and the body, only the fields that are named here are recorded, and never a value that may be
secret.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from contextlib import aclosing
from dataclasses import replace
from typing import Any

from ..errors import InvalidParameter
from ..model import steps
from ..model.causes import StepRecorder
from ..model.telemetry import truncate_text
from ..state.key_words import MASK
from .http import Answer, Request, Response, StreamingResponse

QUERY = ("name", "fromImage", "tag", "signal", "force")
BODY = {
    "name": ("Name",),
    "image": ("Image",),
    "network": ("HostConfig", "NetworkMode"),
    "driver": ("Driver",),
    "container": ("Container",),
    "task image": ("TaskTemplate", "ContainerSpec", "Image"),
    "replicas": ("Mode", "Replicated", "Replicas"),
    "availability": ("Availability",),
    "role": ("Role",),
}
MASKED = {"data": ("Data",), "token": ("JoinToken",), "password": ("password",), "key": ("UnlockKey",)}
ENVIRONMENTS = (("Env",), ("TaskTemplate", "ContainerSpec", "Env"))
VARIABLES_MAX = 8


async def record_exchange(
    recorder: StepRecorder,
    request: Request,
    name_of: Callable[[str], str],
    handle: Callable[[], Awaitable[Answer]],
) -> Answer:
    """Await ``handle()`` as an effect of the request's mark, if it has one. ``name_of`` names an id."""
    mark = request.headers.get(steps.MARK_HEADER, "")
    causes: steps.Causes = ()
    if steps.MARK.fullmatch(mark):
        path = "/".join(f"<{name}>" if (name := name_of(part)) else part for part in request.path.split("/"))
        causes = recorder.record(
            "request",
            truncate_text(f"{request.method} {path}"),
            causes=(steps.marked(mark),),
            peer=steps.USER,
            fields={name: truncate_text(value) for name, value in _fields(request, name_of)},
        )
    with recorder.acting_for(causes):
        answer = await handle()
    status = answer.status if isinstance(answer, Response) else 200
    recorder.record("response", str(status), causes=causes, peer=steps.USER)
    if causes and isinstance(answer, StreamingResponse):
        return replace(answer, pieces=_stream_for(recorder, causes, answer.pieces))
    return answer


async def _stream_for(
    recorder: StepRecorder, causes: steps.Causes, pieces: AsyncGenerator[bytes]
) -> AsyncGenerator[bytes]:
    """Give a request's causes to the task that sends its stream, and does the work for it."""
    recorder.adopt(causes)
    async with aclosing(pieces):
        async for piece in pieces:
            yield piece


def _fields(request: Request, name_of: Callable[[str], str]) -> Iterator[tuple[str, str]]:
    yield from ((name, request.query[name]) for name in QUERY if request.query.get(name))
    try:
        body = request.json_body()
    except InvalidParameter:
        return
    for name, path in BODY.items():
        if (value := _at(body, path)) not in (None, "", "default") and isinstance(value, str | int):
            yield name.removeprefix("task "), name_of(str(value)) or str(value)
    yield from ((name, MASK) for name, path in MASKED.items() if _at(body, path))
    for path in ENVIRONMENTS:
        if isinstance(variables := _at(body, path), list) and variables:
            shown = [f"{str(variable).partition('=')[0]}={MASK}" for variable in variables[:VARIABLES_MAX]]
            yield "env", ",".join(shown + ["..."] * (len(variables) > VARIABLES_MAX))


def _at(value: Any, path: tuple[str, ...]) -> Any:
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value
