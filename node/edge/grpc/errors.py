"""Converts errors of a node to gRPC status codes and back."""

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any

import grpc

from ...errors import Conflict, Failed, InvalidParameter, NodeError, NotFound, Unavailable
from ...interfaces import NodeUnreachable

# UNAVAILABLE is not here: gRPC itself uses it for a node that it cannot reach.
CODES: dict[type[NodeError], grpc.StatusCode] = {
    InvalidParameter: grpc.StatusCode.INVALID_ARGUMENT,
    NotFound: grpc.StatusCode.NOT_FOUND,
    Conflict: grpc.StatusCode.ALREADY_EXISTS,
    Unavailable: grpc.StatusCode.RESOURCE_EXHAUSTED,
    Failed: grpc.StatusCode.INTERNAL,
}
_KINDS = {code: kind for kind, code in CODES.items()}
_UNREACHABLE = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


def _status_code_of(error: NodeError) -> grpc.StatusCode:
    for error_class, code in CODES.items():
        if isinstance(error, error_class):
            return code
    return CODES[Failed]


@asynccontextmanager
async def convert_errors_to_grpc_status(context: Any) -> AsyncIterator[None]:
    """End a call with a status code and message when its handler raises a NodeError."""
    try:
        yield
    except NodeError as error:
        await context.abort(_status_code_of(error), str(error))


@contextmanager
def convert_grpc_status_to_errors(address: str) -> Iterator[None]:
    """Convert the status of a failed call to NodeUnreachable or a NodeError."""
    try:
        yield
    except grpc.aio.AioRpcError as error:
        if error.code() in _UNREACHABLE:
            raise NodeUnreachable(f"no host answers at {address}: {error.details()}") from error
        raise _KINDS.get(error.code(), Failed)(error.details() or error.code().name) from error
