"""Implements `import shoal` for scripts and tests: a swarm of hosts, simulated or live, as one object.

A script calls methods of Swarm and Container. session.py turns these calls into scenario steps, and runs them
in a simulation or on a live cluster. Each call blocks until it is done. In a simulation, time passes only
during a call.
"""

from shoal.judge.verdict import Undecided
from shoal.scripting.container import Container
from shoal.scripting.entry import live, play, simulated
from shoal.scripting.logs import LogLine
from shoal.scripting.session import Refused
from shoal.scripting.swarm import Swarm
from shoal.scripting.sweeps import sweep, tables
from shoal.system.machine.descriptor_limit import raise_open_file_limit
from shoal.testbed.interface import Outcome

__all__ = [
    "Container",
    "LogLine",
    "Outcome",
    "Refused",
    "Swarm",
    "Undecided",
    "live",
    "play",
    "simulated",
    "sweep",
    "tables",
]

raise_open_file_limit()  # not in `import shoal`, which pytest runs in every project that has Shoal installed
