"""Builds errors in SwarmKit's format: the engine passes on a manager's gRPC status code and message."""

from .. import errors
from ..errors import Conflict, Failed, InvalidParameter, NotFound


def invalid_argument_error(reason: str) -> InvalidParameter:
    """Return the InvalidArgument error, for a request that is invalid in itself."""
    return InvalidParameter(f"rpc error: code = InvalidArgument desc = {reason}")


def failed_precondition_error(reason: str) -> InvalidParameter:
    """Return the FailedPrecondition error, for a request that the current state does not allow."""
    return InvalidParameter(f"rpc error: code = FailedPrecondition desc = {reason}")


def already_exists_error(reason: str) -> Conflict:
    """Return the AlreadyExists error, for a name that is taken."""
    return Conflict(f"rpc error: code = AlreadyExists desc = {reason}")


def not_found(reason: str) -> NotFound:
    """Return the NotFound error, for an object that no longer exists."""
    return NotFound(f"rpc error: code = NotFound desc = {reason}")


def unimplemented_error(reason: str) -> errors.NotImplemented:
    """Return the Unimplemented error, for a change that a swarm does not support."""
    return errors.NotImplemented(f"rpc error: code = Unimplemented desc = {reason}")


def unknown_error(reason: str) -> Failed:
    """Return the Unknown error, for any other failure."""
    return Failed(f"rpc error: code = Unknown desc = {reason}")


OUT_OF_SEQUENCE = "update out of sequence"
"""The message for an update with a stale version: the object changed since the client read it."""
