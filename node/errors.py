"""All errors that a user may see. Nothing else may be raised to a user.

    NodeError
    ├── InvalidParameter   the request is wrong
    ├── NotFound           the request names something that does not exist
    ├── Conflict           the request does not fit the present state
    ├── Unauthorized       a registry does not accept the credentials
    ├── Forbidden          the request is never allowed
    ├── Unavailable        something that the request needs is not available now
    ├── NotModified        the state is already as the request asks
    ├── NotImplemented     this node has no such function
    └── Failed             the request failed inside the node (the engine answers 500)

The kinds are the engine's (moby: errdefs/defs.go); api/status.py maps them to HTTP, once.
Bad packets are counted drops, never errors; bugs are assertions.
"""

from __future__ import annotations

from collections.abc import Sequence


class NodeError(Exception):
    """The base class. The text is a sentence for the user; the subclass says what kind of error it is."""


class InvalidParameter(NodeError):
    """The request is wrong."""


class NotFound(NodeError):
    """The request names something that does not exist."""


class Conflict(NodeError):
    """The request does not fit the present state of what it names."""


class Unauthorized(NodeError):
    """A registry does not accept the credentials."""


class Forbidden(NodeError):
    """The request is never allowed."""


class Unavailable(NodeError):
    """Something that the request needs is not available; the request may succeed later."""


class NotModified(NodeError):
    """The state is already as the request asks."""


class NotImplemented(NodeError):  # noqa: A001 - the engine's own word for this kind
    """This node has no such function."""


class Failed(NodeError):
    """The request failed inside the node; the engine answers 500 with the reason."""


def combined(problems: Sequence[str]) -> str:
    """One message for several problems, laid out as the engine does (moby: internal/multierror).

    A single problem stays as it is; several become a list. There must be at least one.
    """
    assert problems, "nothing is wrong"
    if len(problems) == 1:
        return problems[0].strip()
    return "* " + "\n* ".join(problem.replace("\n", "\n\t") for problem in problems)
