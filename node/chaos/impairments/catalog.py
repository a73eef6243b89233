"""Lists the kinds of fault."""

from inspect import isabstract

from ..kinds import Kind
from . import agent, calls, carrier, link, partition, selective

KINDS: dict[str, type[Kind]] = {
    name: kind
    for module in (partition, selective, link, carrier, calls, agent)
    for name, kind in vars(module).items()
    if isinstance(kind, type) and issubclass(kind, Kind) and not isabstract(kind)
}
"""Each kind by the name of its class, which is also the name of its message in chaos.proto."""
