"""Keeps a check of data from passing after a power failure that could not have lost those data."""

from collections.abc import Callable, Sequence

from shoal.databases.catalog import HTTP
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.gaps import Gap
from shoal.runs.faults.spared_files import SparedFiles
from shoal.runs.workload.traffic import BackgroundTrafficRunner
from shoal.scenario.schema import model
from shoal.scenario.validation.durability import checks_data
from shoal.testbed.interface import Testbed


class DurabilityDoubts:
    """Follows whether a run checks data, and records a gap for the files that its power failures spared."""

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        traffic: BackgroundTrafficRunner,
        spared: SparedFiles,
        scenario: Callable[[], model.Scenario],
    ) -> None:
        self._testbed, self._docker, self._traffic = testbed, docker, traffic
        self._spared, self._scenario = spared, scenario
        self._may_check_data = True

    def declare_no_check(self) -> None:
        """Record that the run claims nothing about durability, and tells the user so, as `shoal try` does."""
        self._may_check_data = False

    def add_check(self) -> None:
        """Record that a script has looked into a container, and so may check its data."""
        self._spared.is_wanted = True

    def add_command(self, command: Sequence[str]) -> None:
        """Record a command whose result counts, so that the files that it names count as data."""
        self._spared.named.add_command(command)

    def add_step(self, step: model.AnyStep) -> None:
        """Record a step that is about to be executed. A script's steps are in no timeline."""
        if not self._may_check_data:
            return
        if isinstance(step, model.ExecStep) and not step.may_fail:
            self.add_command(step.command)
        if isinstance(step, model.KillStep):
            self._spared.is_wanted |= checks_data(self._scenario())
        else:
            self._spared.is_wanted |= checks_data(model.Scenario(title="", timeline=(step,)))

    async def record_gaps(self) -> list[Gap]:
        """Record and return the gaps of the power failures so far."""
        if not self._may_check_data or not (self._spared.is_wanted or checks_data(self._scenario())):
            return []
        for watch in self._scenario().watch.values():
            self.add_command(watch.command)
        gaps = await self._spared.find_gaps(self._containers_with_known_data())
        self._testbed.gaps().extend(gaps)
        return gaps

    def _containers_with_known_data(self) -> set[str]:
        """Return the containers with empty `data`, and the servers whose `data` a ready client verifies."""
        data, containers = self._scenario().data, self._docker.containers
        known = {
            name for name, placed in containers.items() if placed.service in data and not data[placed.service]
        }
        for workload in self._traffic.workloads:
            if workload.store is not None and workload.spec.system != HTTP:
                members = workload.store.members
                known |= {
                    name
                    for name, member in members.items()
                    if member.places and name in containers and containers[name].spec.data
                }
        return known
