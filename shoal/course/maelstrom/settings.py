"""The settings of a run. Their names follow Maelstrom's options."""

from dataclasses import dataclass

from shoal.course.maelstrom.network import Latency
from shoal.course.maelstrom.schedules.schedule import Schedule
from shoal.course.maelstrom.steps import AnyStep
from shoal.course.maelstrom.workloads.own import CustomRequestFunctions, Rule
from shoal.course.maelstrom.workloads.workload import Options

NODES_MAX = 100
CLIENTS_MAX = 9_999
"""The largest number in --concurrency."""
TIME_LIMIT_S_MAX = 86_400
REST_S = 10.0
"""The recovery time between the last fault and the final reads."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The resource limits for the program of one node."""

    memory_bytes: int = 1 << 30
    """The memory limit of each process."""
    processes: int = 256
    """The most processes and threads together."""
    cpu_s: int = 3600
    timeout_s: float = 20.0
    """On virtual time: how many real seconds the program may compute without blocking."""


@dataclass(frozen=True, slots=True)
class Settings:
    """All settings of one run except its seed."""

    workload: str
    options: Options
    time_limit_s: float = 60.0
    rate: float = 5.0
    """Requests per second, summed over all clients."""
    latency: Latency = Latency()  # noqa: RUF009 - a frozen value
    faults: tuple[str, ...] = ()
    """The kinds of random faults to inject (faults.py)."""
    fault_interval_s: float = 10.0
    """The mean time between the changes of one kind of fault."""
    availability: float | None = None
    """The fraction of requests that must succeed, from 0 to 1."""
    is_real_time: bool = False
    """Whether to use real time even for a program that could run on virtual time."""
    cluster: str = ""
    """The live cluster in whose containers the programs run; "" for local processes."""
    script: tuple[AnyStep, ...] = ()
    """Steps that run concurrently with the workload."""
    schedule: Schedule = ()
    """The faults for a script with a `search` step."""
    requests: CustomRequestFunctions | None = None
    """If set, clients send these in place of the workload's requests."""
    rule: Rule | None = None
    """An additional check of the history, which gets the faults and the workload's and script's requests."""
    has_services: bool = True
    jail: Limits | None = None
    """If set, each node must run in a jail with these limits. Python on virtual time always has a jail."""
    must_be_touched: bool = True
    """Whether a run with ``faults`` is undecided if none of the faults had an effect."""
    recovery_s: float = 0.0
    """If set: the time after the faults by which nodes must show confirmed writes and accept requests."""
