"""Tracks which simulated node each asyncio task belongs to, so that a node can be frozen.

The event loop holds back the callbacks of a frozen node until the node continues. So freezing works like
SIGSTOP: at any point, and without cooperation from the node's code.
"""

from contextvars import Context, ContextVar, copy_context


class NodeTaskContext:
    """Identifies the simulated node to which asyncio tasks belong, through their contextvars context.

    A node gets a new NodeTaskContext each time it starts.
    """

    __slots__ = ("context", "name")

    def __init__(self, name: str) -> None:
        self.name = name
        self.context: Context = copy_context()
        """Tasks and callbacks that start in this context belong to the node, as do their descendants."""


NO_NODE = NodeTaskContext("")
"""Owns the tasks that belong to no node. It is never frozen."""
_CURRENT: ContextVar[NodeTaskContext] = ContextVar("owner", default=NO_NODE)


def new_node_task_context(node: str) -> NodeTaskContext:
    """Create the NodeTaskContext for a node. Asyncio tasks that start in its context belong to that node."""
    owner = NodeTaskContext(node)
    owner.context.run(_CURRENT.set, owner)
    return owner


def node_task_context_of(context: Context | None) -> NodeTaskContext:
    """Identify the simulated node whose asyncio tasks run in the given contextvars context.

    If ``context`` is None, the current context is used.
    """
    return _CURRENT.get() if context is None else context.get(_CURRENT, NO_NODE)
