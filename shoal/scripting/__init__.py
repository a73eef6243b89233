"""Implements `import shoal` for scripts and tests: a swarm of hosts, simulated or live, as one object.

    your script --> Swarm, Container --> Session --> a step of scenarios --> simulated world | live cluster

All calls block until they are done. In a simulated world time passes only during a call.
"""

from __future__ import annotations

from shoal.judge.verdict import Undecided
from shoal.scenario.worlds.testbed import Outcome
from shoal.scripting.container import Container
from shoal.scripting.logs import LogLine
from shoal.scripting.session import Refused
from shoal.scripting.swarm import Swarm
from shoal.scripting.worlds import live, play, simulated

__all__ = ["Container", "LogLine", "Outcome", "Refused", "Swarm", "Undecided", "live", "play", "simulated"]
