"""The Swarm class for scripts and tests: networks, containers, time and faults, as blocking calls."""

import os
import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from shoal.docker.api.call import Call, plain_json
from shoal.judge.verdict import Verdict
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.schema.model import HealStep
from shoal.scenario.schema.site_members import all_others
from shoal.scenario.schema.values import Seconds
from shoal.scripting.container import Container
from shoal.scripting.logs import LogLine
from shoal.scripting.session import ScriptSession
from shoal.scripting.story import format_failure_log
from shoal.scripting.systems import ComposeAndTrafficMixin

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""


class Swarm(ComposeAndTrafficMixin):
    """A swarm of emulated Docker hosts: networks, containers and faults. See ``simulated`` and ``live``."""

    def __init__(self, session: ScriptSession, seed: int) -> None:
        super().__init__(session, seed)
        self.random = random.Random(f"{seed}/test")
        """An rng for your script. It depends only on the seed, so a run can be repeated."""
        session.run.script.track_rng_use(self.random)

    def __repr__(self) -> str:
        return f"<Swarm of {len(self.hosts)} {self._session.testbed.world} hosts, seed {self.seed}>"

    @property
    def hosts(self) -> tuple[str, ...]:
        """The names of all hosts, including hosts that are down."""
        return self._session.testbed.node_names()

    @property
    def sites(self) -> Mapping[str, tuple[str, ...]]:
        """The hosts of each site; empty if the swarm has no sites."""
        topology = self._session.testbed.topology
        return {} if topology is None else dict(topology.sites)

    @property
    def is_simulated(self) -> bool:
        """Whether the swarm is simulated on virtual time, as opposed to a live cluster."""
        return self._session.testbed.world == "simulated"

    # -- time -------------------------------------------------------------------------------------

    @property
    def now(self) -> float:
        """Seconds since the swarm was ready."""
        return self._session.testbed.now()

    def sleep(self, seconds: float) -> None:
        """Let time pass. In a simulated world this takes almost no real time."""
        self._session.sleep(seconds)

    def wait_until(self, condition: Callable[[], bool], timeout_s: float = 30.0) -> float:
        """Poll until a condition is true, and return how many seconds that took. Raises TimeoutError."""
        begun = self.now
        self._session.poll(lambda: condition() or None, timeout_s, "the condition was still false")
        return self.now - begun

    def wait_for[Value](self, work: Awaitable[Value]) -> Value:
        """Run a coroutine on the swarm's event loop, and return its result.

        This is for calling Shoal's internal async functions, whose API is not stable.
        """
        return self._session.wait_for(work)

    # -- networks and containers ------------------------------------------------------------------

    def create_network(
        self, name: str, *, driver: str = "overlay", on: str = "node-1", **options: Any
    ) -> None:
        """Create a network, and wait until the other hosts know it. Raises Refused.

        ``options``: subnet, range, gateway, internal and options, as in a scenario file.
        """
        self.do("create-network", on=on, name=name, network={"driver": driver, **options})
        if driver == "overlay":
            self.wait_for(self._session.wait_for_network(name))

    def remove_network(self, name: str, *, on: str = "node-1") -> None:
        """Remove a network that has no containers. Raises Refused."""
        self.do("remove-network", on=on, name=name)

    def run(self, name: str, *command: str, on: str = "node-1", **options: Any) -> Container:
        """Start a container in the background, as `docker run -d` does. Raises Refused.

        Pass each argument of the command separately: ``run("probe", "sleep", "100")``.
        ``options``: image, files, environment, user, cap_add, network, networks, address, aliases, publish
        and restart, as in a scenario file. To run a program of your own, name its folder, which it sees at
        /app: ``run("kv", "python", "server.py", files="kv")``. The image is then python, otherwise alpine.
        """
        if "files" in options:
            options = {"image": "python", **options, "files": os.fspath(options["files"])}
        self.do("run", name=name, container={"on": on, "command": command, **options})
        self._session.record_new_container()
        return Container(self._session, name, on)

    @property
    def containers(self) -> Mapping[str, Container]:
        """The containers started by ``run`` or ``compose``, keyed by name. Removed ones are left out."""
        placed = self._session.docker.containers
        return {name: Container(self._session, name, container.node) for name, container in placed.items()}

    @property
    def logs(self) -> list[LogLine]:
        """The output lines of the main programs of all containers, in chronological order.

        shoal.judge can judge it: ``assert at_most(swarm.logs, r"leader of term (\\d+)")``.
        Raises Undecided if some output is lost.
        """
        return self._session.logs.all_lines()

    def story(self) -> str:
        """Return your script's last actions and the containers' last output, for a failure report."""
        return format_failure_log(self._session.merged_log())

    def verdict(self) -> Verdict:
        """Return the verdict on the run so far, using the same checks as for a scenario file.

        If no fault is active, this first waits for the swarm to recover. The verdict is undecided if any
        injected fault had no effect. If the script drew numbers from ``Swarm.random``, it is enough that one
        fault had an effect.
        """
        return self._session.verdict()

    def finish(self) -> Verdict:
        """End all faults and the traffic, as the end of a scenario does, and return the verdict."""
        self._session.wait_for(self._session.run.end_faults_and_check(), ignores_crashes=True)
        return self.verdict()

    def request(self, host: str, method: str, path: str, body: object = None) -> Any:
        """Send a request to a host's Engine API. Return the decoded JSON body, or None. Raises Refused."""
        return self._session.send(host, Call(method, path, plain_json, body))

    # -- failures ---------------------------------------------------------------------------------

    def partition(self, *groups: Sequence[str], seconds: float, planes: Sequence[str] = ()) -> None:
        """Cut groups of hosts off from each other for ``seconds``.

        A group is a list of hosts and sites, or one name. A single group is cut off from all other hosts.
        A host that no longer reaches a majority of the managers counts as Down once its lease ends, and
        15 s later its tasks move. With ``planes``, such as ``["data"]``, only that traffic is cut.
        """
        sides = [[group] if isinstance(group, str) else group for group in groups]
        rest = all_others(sides[0], self.hosts, self._session.testbed.topology) if len(sides) == 1 else ()
        self.do("partition", groups=[*sides, rest] if rest else sides, planes=planes, seconds=seconds)

    def do(self, action: str, *, seconds: float | None = None, **options: Any) -> str:
        """Run any step of the scenario language: a fault, or a user's action.

        Raises Refused, and ValueError if an option or the name of a host is wrong. An `expect` that is not
        met raises AssertionError.

        ``action`` and ``options`` are those of docs/reference/experiments/scenarios.md; ``seconds`` is how
        long a fault lasts.

        >>> import shoal
        >>> with shoal.simulated(nodes=2) as swarm:
        ...     swarm.do("pause", node="node-2", seconds=1)
        ''
        """
        return self._session.do(action, options | ({} if seconds is None else {"for": seconds}))

    @property
    def faults(self) -> tuple[FaultEffect, ...]:
        """The injected faults, each with what it has affected so far: ``assert swarm.faults[0].hits``.

        ``str(fault)`` gives a readable description. Calls of ``Container.kill`` and ``Container.restart`` are
        not listed.
        """
        return tuple(fault for fault in self.wait_for(self._session.run.fault_effects()) if fault.step > 0)

    def heal(self) -> None:
        """End all faults now, including pauses and kills that were given a duration. Raises Refused."""
        self._session.play(HealStep(at=Seconds()), is_listed=False)

    def kill(self, host: str) -> None:
        """Kill a host, or all hosts of a site, at once, as a power cut does."""
        self.do("kill", node=host)

    def start(self, host: str) -> None:
        """Start a host or a site that was killed."""
        self.do("start", node=host)

    def pause(self, host: str, *, seconds: float) -> None:
        """Freeze a host or a site for some seconds."""
        self.do("pause", node=host, seconds=seconds)
