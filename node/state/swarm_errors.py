"""Words errors as the swarm's managers do: the engine passes on what they say over gRPC, with its code."""

from __future__ import annotations

from .. import errors
from ..errors import Conflict, Failed, InvalidParameter, NotFound


def invalid(reason: str) -> InvalidParameter:
    """Return the error for a wish that is wrong in itself."""
    return InvalidParameter(f"rpc error: code = InvalidArgument desc = {reason}")


def failed_precondition(reason: str) -> InvalidParameter:
    """Return the error for a wish that does not fit the present state."""
    return InvalidParameter(f"rpc error: code = FailedPrecondition desc = {reason}")


def exists(reason: str) -> Conflict:
    """Return the error for a name that is taken."""
    return Conflict(f"rpc error: code = AlreadyExists desc = {reason}")


def gone(reason: str) -> NotFound:
    """Return the error for an object that does not exist any more."""
    return NotFound(f"rpc error: code = NotFound desc = {reason}")


def unsupported(reason: str) -> errors.NotImplemented:
    """Return the error for a change that the swarm never makes."""
    return errors.NotImplemented(f"rpc error: code = Unimplemented desc = {reason}")


def failed(reason: str) -> Failed:
    """Return the error for all else."""
    return Failed(f"rpc error: code = Unknown desc = {reason}")


OUT_OF_SEQUENCE = "update out of sequence"
"""The object has changed since the user looked at it."""
