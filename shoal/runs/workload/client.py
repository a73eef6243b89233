"""Defines one client of a workload, which can fail over between servers, and creates such clients."""

import itertools
from collections.abc import Callable, Mapping, Sequence

from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.runs.ready_clients.client import ReadyClient
from shoal.runs.workload.client_commands import (
    ClientStartThrottle,
    ExecPerOperationClient,
    PersistentClientProcess,
)
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.testbed.interface import Testbed

type Program = ExecPerOperationClient | PersistentClientProcess | ReadyClient


class Client:
    """One client of a workload. It has a program for each of its servers, and uses one at a time.

    ``programs`` are by the servers of a list in `to`, in the order in which it tries them; else by "".
    """

    def __init__(self, name: str, container: str, programs: Mapping[str, Program]) -> None:
        self.name, self.container, self.programs = name, container, programs
        self._targets = itertools.cycle(programs)
        self.target = next(self._targets)
        """The server that it asks next, if `to` is a list."""
        self.has_session = False
        """Whether the judge relies on the order of its operations, and its server has answered one."""
        self._later_names = (f"{name}#{number}" for number in itertools.count(2))

    @property
    def program(self) -> Program:
        """The program that makes its next operation."""
        return self.programs[self.target]

    @property
    def route(self) -> str:
        """The name of the route on which it reaches the system."""
        return self.target or self.container

    def fail_over(self) -> None:
        """Take the next server, if there is one."""
        if len(self.programs) == 1:
            return
        self.program.discard_process()
        self.target = next(self._targets)
        if self.has_session:  # the next server promises nothing about what another one has answered
            self.name, self.has_session = next(self._later_names), False

    def count_abandoned_processes(self) -> int:
        """Return how many of its commands or processes still run after their timeout."""
        return sum(program.count_abandoned_processes() for program in self.programs.values())

    def close(self) -> None:
        """End its connections."""
        for program in self.programs.values():
            program.close()


class ClientFactory:
    """Creates the clients of one workload. A ready client calls ``stop`` after an unexpected error."""

    def __init__(
        self,
        spec: ScenarioTraffic,
        testbed: Testbed,
        docker: DockerClient,
        tasks: TaskScope,
        stop: Callable[[str], None],
    ) -> None:
        self._spec, self._testbed, self._docker, self._tasks, self._stop = spec, testbed, docker, tasks, stop
        self.store: WorkloadStore | None = None
        """What was prepared for the ready clients."""
        self._starts = {container: ClientStartThrottle(testbed) for container in spec.source_containers}

    def create(self, name: str, container: str, number: int = 0) -> Client:
        """Return a client that can fail over. Those with consecutive numbers begin at different servers."""
        if not self._spec.fails_over:
            return self._create(name, container, ("",))
        targets = self._spec.targets
        first = number % len(targets)
        return self._create(name, container, (*targets[first:], *targets[:first]))

    def create_on_route(self, name: str, route: str, container: str) -> Client:
        """Return a client that keeps to one route. It runs in ``container`` if the route names a server."""
        if self._spec.fails_over:
            return self._create(name, container, (route,))
        return self._create(name, route, ("",))

    def _create(self, name: str, container: str, targets: Sequence[str]) -> Client:
        return Client(name, container, {target: self._program(container, target) for target in targets})

    def _program(self, container: str, target: str) -> Program:
        spec, testbed, docker = self._spec, self._testbed, self._docker
        if self.store is not None:
            client = ReadyClient(self.store, container, testbed, docker, self._stop, target=target)
            if spec.rate is not None:
                client.never_back_off()
            return client
        if spec.client_spec is None:
            return ExecPerOperationClient(container, docker, self._tasks)
        program = spec.client_spec.for_server(target or spec.target)
        return PersistentClientProcess(container, program, docker, testbed, self._starts[container])
