"""The CPU time of a search in the guest kernel, on the three etcd members of etcd/."""

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from shoal.cluster.live.etcd_binary import find_binary
from shoal.engines.choice import load_scenario_and_choose_engine
from shoal.engines.guest.experiment import Experiment
from shoal.engines.guest.machine import GuestMachine
from shoal.engines.guest.messages import Play
from shoal.testbed.interface import Unsupported
from tests.tools.bench import cpu
from tests.tools.bench.bench_crash_points import CRASH_POINTS
from tests.tools.bench.figures import COST_MAX, RATE_MIN, Benchmark, Row, Section, Ways
from tests.tools.bench.versions import CHECKOUT, HERE, both_in_guest

EMPTY_BRANCHES = 5
FIRST_SEED = 16
"""The seeds 16 to 35 share a root, and a search of 100 seeds has five roots."""


@contextmanager
def project() -> Iterator[Path]:
    """Yield the scenario, in a folder that has its programs."""
    CHECKOUT.build_guest_kernel()
    cpu.adopt_orphans()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(shutil.copytree(HERE / "etcd", f"{name}/etcd"))
        (folder / "bin").mkdir()
        for program in (folder / "client.py", find_binary("etcd"), find_binary("etcdctl")):
            shutil.copy(program, folder / "bin")
        yield folder / "alive.yaml"


@contextmanager
def schedules() -> Iterator[Ways]:
    """The same seeds as branches of a snapshot, in both versions."""
    with project() as file:
        yield both_in_guest("script_branches.py", file, str(FIRST_SEED))


def empty_branch(machine: GuestMachine) -> None:
    """Start a branch, which reads its scenario, refuses a fork of it, and ends."""
    machine.queue_play_request(Play("title: Nothing", without=("1@0",)))
    with suppress(Unsupported):
        while True:
            machine.receive_message()


@contextmanager
def empty_branches() -> Iterator[Ways]:
    """A branch that plays nothing, against a whole run from boot."""
    with project() as file:
        scenario, _ = load_scenario_and_choose_engine(file)
        with closing(Experiment(scenario)) as experiment:
            root = experiment.snapshot_key_for(scenario, FIRST_SEED)
            with GuestMachine(root.boot, takes_snapshot=True) as machine:
                machine.queue_message(root.deploy)
                empty_branch(machine)

                def empty() -> float:
                    return (
                        cpu.spent_s(lambda: [empty_branch(machine) for _ in range(EMPTY_BRANCHES)])
                        / EMPTY_BRANCHES
                    )

                yield {
                    "empty": empty,
                    "boot": lambda: cpu.spent_s(lambda: experiment.play(scenario, FIRST_SEED)),
                }


@contextmanager
def own_costs() -> Iterator[Ways]:
    """What Shoal's own cluster costs in the guest, with containers that only sleep.

    The figures come from the CPU time that 120 further seconds, or ten kills, add to a branch.
    """
    yield both_in_guest("script_guest_costs.py")


SECTION = Section(
    "Searches in the guest kernel",
    """
A branch is a run that starts from a [snapshot](experiments/guest-kernel.md#snapshots), here of three etcd
members. An empty branch only reads a scenario and ends. The baseline is a whole run from boot.
""",
    (
        Benchmark(
            "schedules",
            schedules,
            (
                Row(
                    "guest kernel: random partitions of three etcd members for 9 s, from a snapshot",
                    "a CPU minute",
                    "checkout.branch",
                    "release.branch",
                    least=RATE_MIN,
                ),
                Row(
                    "the same, with a boot and a snapshot for 20 seeds",
                    "a CPU minute",
                    "checkout.search",
                    "release.search",
                    least=RATE_MIN,
                ),
            ),
            shares_core=True,
        ),
        Benchmark(
            "empty-branch", empty_branches, (Row("an empty branch", "CPU s", "empty", "boot", most=0.02),)
        ),
        Benchmark(
            "guest-idle",
            own_costs,
            tuple(
                Row(what, "CPU ms", f"checkout.{key}", f"release.{key}", most=COST_MAX)
                for what, key in (
                    ("guest kernel: an idle virtual second of one host", "idle"),
                    ("the same for three hosts during a partition", "partition"),
                    ("guest kernel: a container's power failure and start", "power"),
                )
            ),
            shares_core=True,
        ),
        CRASH_POINTS,
    ),
)
