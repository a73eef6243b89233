"""The exceptions that a node reports to its users. Any other exception that reaches a user is a bug.

Each row below shows an exception, below its base class, and its meaning:

    NodeError
    ├── InvalidParameter   the request is invalid
    ├── NotFound           the request names something that does not exist
    ├── Conflict           the request conflicts with the current state
    ├── Unauthorized       a registry does not accept the credentials
    ├── Forbidden          the request is never allowed
    ├── Unavailable        something that the request needs is not available now
    │   └── TimedOut       a process of Shoal's own has not answered in time (504)
    ├── NotModified        the requested state already holds
    ├── NotImplemented     this node does not implement the feature
    └── Failed             the request failed inside the node (the engine answers 500)

The kinds are the engine's (moby: errdefs/defs.go); api/app.py maps them to HTTP statuses.
Bad packets are counted drops, never errors; bugs are assertions.
"""

from collections.abc import Sequence


class NodeError(Exception):
    """Base class of user-facing errors. The text is the message for the user, the subclass its kind."""


class InvalidParameter(NodeError):
    """The request is invalid."""


class NotFound(NodeError):
    """The request names something that does not exist."""


class NetworkNotFound(NotFound):
    """The request names a network that this host does not know. The swarm may have a newer one."""


class Conflict(NodeError):
    """The request conflicts with the current state of the object that it names."""


class Unauthorized(NodeError):
    """A registry does not accept the credentials."""


class Forbidden(NodeError):
    """The request is never allowed."""


class Unavailable(NodeError):
    """Something that the request needs is not available; the request may succeed later."""


class TimedOut(Unavailable):
    """One of Shoal's own processes did not answer in time. This does not indicate a bug in user programs."""


class NotModified(NodeError):
    """The requested state already holds, so nothing was done."""


class NotImplemented(NodeError):  # noqa: A001 - the engine's own word for this kind
    """This node does not implement the requested feature."""


class Failed(NodeError):
    """A request failed inside the node. The Engine API reports this as HTTP 500, with the error's text."""


class NetworkNotAttached(Failed):
    """A container in a swarm cannot start, because this host does not know one of its networks."""


def join_error_messages(problems: Sequence[str]) -> str:
    """Combine one or more error messages into a single message, as Docker does.

    Two or more messages are formatted as a bulleted list (moby: internal/multierror).
    """
    assert problems, "nothing is wrong"
    if len(problems) == 1:
        return problems[0].strip()
    return "* " + "\n* ".join(problem.replace("\n", "\n\t") for problem in problems)
