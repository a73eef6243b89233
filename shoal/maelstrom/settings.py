"""What a run is like. The names follow Maelstrom's options."""

from __future__ import annotations

from dataclasses import dataclass

from shoal.maelstrom.network import Latency
from shoal.maelstrom.steps import AnyStep
from shoal.maelstrom.workloads.workload import Options

NODES_MAX = 100
CLIENTS_MAX = 9_999
"""The largest number in --concurrency."""
TIME_LIMIT_S_MAX = 86_400
REST_S = 10.0
"""After the last fault, before the last reads."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The most that the program of one node may use."""

    memory_bytes: int = 1 << 30
    """Of each of its processes."""
    processes: int = 256
    """Together with threads."""
    cpu_s: int = 3600
    timeout_s: float = 20.0
    """How long it may compute without waiting, in real seconds, if its clock is virtual."""


@dataclass(frozen=True, slots=True)
class Settings:
    """One run, without its seed."""

    workload: str
    command: tuple[str, ...]
    """The program and its arguments."""
    options: Options
    time_limit_s: float = 60.0
    rate: float = 5.0
    """Requests a second, of all clients together."""
    latency: Latency = Latency()  # noqa: RUF009 - a frozen value
    faults: tuple[str, ...] = ()
    """Kinds of faults (faults.py)."""
    fault_interval_s: float = 10.0
    """The mean time between the changes of one kind of fault."""
    availability: float | None = None
    """The part of the requests that must succeed, from 0 to 1."""
    is_real_time: bool = False
    """Whether also programs that could run on virtual time run in real time."""
    cluster: str = ""
    """The live cluster that runs the programs in containers; "": they run without any."""
    script: tuple[AnyStep, ...] = ()
    """Steps that happen beside the workload."""
    has_services: bool = True
    jail: Limits | None = None
    """Each node must run in a jail, with these limits. Python on virtual time always has one."""
