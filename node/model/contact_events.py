"""Events from which a testbed learns which container has tried to reach which.

A node cannot name the callee, which may be down, on another host, or not created yet. So it reports the
labels that its containers have, and the labels that they ask for. shoal/testbed/contacts.py joins
the two. ``at`` is in seconds, on a clock that no fault changes.
"""

from typing import Literal

import msgspec

Label = tuple[
    Literal["address", "service", "port", "host", "name", "network", "namespace", "mounts", "writes"], str
]
"""The kind and the value of something that leads to containers. An "address" has one holder at a time."""

PROBE_BYTES = 53
"""The payload size that marks Shoal's own pings, which are no contacts."""
PROBE_COMMAND = ("ping", "-s", str(PROBE_BYTES))
"""How the command of such a ping begins. It ends with the address."""


class Labelled(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: the container with this id has got further labels. It keeps them while it is down."""

    container: str
    at: float
    labels: tuple[Label, ...]


class Called(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a program in a network namespace has opened a flow, or has looked up a name."""

    namespace: str
    at: float
    targets: tuple[Label, ...]
    """The first of these labels that any container has identifies the callees."""


class Sought(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a namespace has asked for a neighbour's MAC address, or has got the answer."""

    namespace: str
    at: float
    targets: tuple[Label, ...]
    is_answered: bool


class Overflowed(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a node has reached its limit of calls, and reports no more of them."""


ContactEvent = Labelled | Called | Sought | Overflowed
