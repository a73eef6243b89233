"""Shoal: a swarm of emulated Docker hosts, for scripts and tests in Python.

    import shoal

    with shoal.simulated(nodes=3, seed=7) as swarm:      # virtual time: seconds pass in milliseconds
        swarm.create_network("app")
        swarm.run("web", image="nginx", on="node-1", network="app")
        probe = swarm.run("probe", on="node-2", network="app")
        assert probe.ping("web")

The names in ``__all__`` are stable. docs/reference/experiments/python.md says what else is, and what is
internal.
"""

from __future__ import annotations

TYPE_CHECKING = False  # importing typing takes a third as long as starting Python
if TYPE_CHECKING:
    from shoal.scenario.worlds.testbed import Outcome
    from shoal.scripting import Container, LogLine, Refused, Swarm, Undecided, live, play, simulated

__all__ = ["Container", "LogLine", "Outcome", "Refused", "Swarm", "Undecided", "live", "play", "simulated"]


def __dir__() -> list[str]:
    """Return all names, including those loaded lazily, so that editors and shells can complete them."""
    return sorted({*globals(), *__all__})


def __getattr__(name: str) -> object:
    """Import the public API on first use. Nodes import this package too, and do not need it."""
    if name not in __all__:
        raise AttributeError(f"module 'shoal' has no attribute {name!r}")
    from shoal import scripting
    from shoal.machine import descriptor_limit

    # Not at import time: pytest imports this package in every project that has it installed.
    descriptor_limit.raise_open_file_limit()
    return getattr(scripting, name)
