"""The switchboard against that of the release: in a live cluster, and alone."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path

from tests.tools.bench import cpu
from tests.tools.bench.figures import COST_MAX, RATE_MIN, Benchmark, Figures, Row, Section, Ways
from tests.tools.bench.networks import Cluster, Run, redis, requests_per_second, two_containers
from tests.tools.bench.versions import CHECKOUT, RELEASE, both

SETS = 8000


def _requests(up: Cluster, near: Run) -> Figures:
    own = [pid for pid in cpu.tree(up.pid) if "redis" not in Path(f"/proc/{pid}/comm").read_text()]

    def own_s() -> float:
        return sum(cpu.process_s(pid, with_reaped=False) for pid in own)

    before = own_s()
    rate = requests_per_second(near, "far", SETS)
    return {"rate": rate, "cpu": (own_s() - before) / SETS * 1e6}


@contextmanager
def live() -> Iterator[Ways]:
    """A cluster of each version, under a fault that only the switchboard applies, and that hits little."""
    with ExitStack() as stack:
        clients = {}
        for version in CHECKOUT, RELEASE:
            up, near, far = stack.enter_context(two_containers(version))
            stack.enter_context(redis(far))
            stack.enter_context(up.fault("duplicate", "0.01%"))
            requests_per_second(near, "far", 500)
            clients[version] = up, near
        yield both(lambda version: _requests(*clients[version]))


SECTION = Section(
    "The switchboard",
    """
redis-benchmark sends the requests while
the fault `duplicate 0.01%` forces all frames through the switchboards, Shoal's user-space switches. The CPU
time covers Shoal's processes, including their system calls, but not Redis. The last two rows leave out all
I/O: two switchboards in one process pass frames from port to
port through VXLAN.
""",
    (
        Benchmark(
            "switchboard",
            live,
            (
                Row(
                    "CPU time for a small request",
                    "us",
                    "checkout.cpu",
                    "release.cpu",
                    most=COST_MAX,
                    is_on_page=False,
                ),
                Row(
                    "requests of redis-benchmark while all frames take the switchboard",
                    "a second",
                    "checkout.rate",
                    "release.rate",
                    least=RATE_MIN,
                ),
            ),
        ),
        Benchmark(
            "frames",
            lambda: nullcontext(both(lambda version: version.script("script_frames.py"))),
            (
                Row(
                    "frames of 98 bytes",
                    "a CPU second",
                    "checkout.98",
                    "release.98",
                    least=RATE_MIN,
                    is_on_page=False,
                ),
                Row(
                    "frames of 1,464 bytes",
                    "a CPU second",
                    "checkout.1464",
                    "release.1464",
                    least=RATE_MIN,
                    is_on_page=False,
                ),
            ),
            shares_core=True,
        ),
    ),
)
