"""Tracks which simulated node a task belongs to, so that a node can be frozen.

    loop.call_soon(step of a task of node-2) --> is node-2 frozen? --> keep the call until node-2 continues

Freezing works like SIGSTOP: at any point, and without cooperation from the node's code.
"""

from __future__ import annotations

from contextvars import Context, ContextVar, copy_context


class TaskOwner:
    """Marks the tasks of one run of a node, by the context in which they run."""

    __slots__ = ("context", "name")

    def __init__(self, name: str) -> None:
        self.name = name
        self.context: Context = copy_context()
        """Tasks and callbacks that start in this context belong to the node, as do their descendants."""


NO_NODE = TaskOwner("")
"""Owns the tasks that belong to no node. It is never frozen."""
_CURRENT: ContextVar[TaskOwner] = ContextVar("owner", default=NO_NODE)


def new_owner(node: str) -> TaskOwner:
    """Create an owner with a context of its own."""
    owner = TaskOwner(node)
    owner.context.run(_CURRENT.set, owner)
    return owner


def owner_of(context: Context | None) -> TaskOwner:
    """Return the owner of a context; None means the current one."""
    return _CURRENT.get() if context is None else context.get(_CURRENT, NO_NODE)
