"""Ends the first start of a system: its files either reach the disk, or are remembered as being at risk.

Many programs write a few files once, such as an id or a configuration, and never sync them. The kernel writes
them back within half a minute, so only a power failure in that time can lose them.
"""

from collections import Counter
from collections.abc import Iterable
from fnmatch import fnmatchcase

from shoal.docker.deployment.tracker import DockerClient
from shoal.node.errors import NodeError
from shoal.runs.faults.named_files import NamedFiles
from shoal.runs.faults.record import Fault
from shoal.scenario.schema.model import ExecStep, KillStep, Scenario
from shoal.scenario.validation.recipe_kinds import container_has_data_folder
from shoal.testbed.interface import Testbed, Unsupported


class FirstStart:
    """Knows which files of the data folders were written only by the first start."""

    def __init__(self, testbed: Testbed, docker: DockerClient) -> None:
        self._testbed, self._docker = testbed, docker
        self._has_ended = False
        self._calls: dict[str, Counter[str]] = {}
        """By container and file pattern: the number of disk calls until the end of the first start."""
        self._untouched: dict[str, list[str]] = {}
        """By container: the file patterns without a later call."""
        self._of_steps = NamedFiles()
        """An early step of the timeline writes before the first start has ended, but is no part of it."""

    async def end(self, scenario: Scenario, *, is_installed: bool) -> None:
        """End the first start now, unless it has ended. Raises Unsupported if the files cannot be synced."""
        if self._has_ended:
            return
        self._has_ended = True
        for step in scenario.timeline:
            if isinstance(step, ExecStep):
                self._of_steps.add_command(step.command)
        if is_installed:
            self._testbed.write_back_data_folders()
        elif any(isinstance(step, KillStep) and (step.power or step.node) for step in scenario.timeline):
            for name in list(self._docker.containers):
                if self._docker.watches_volumes or container_has_data_folder(scenario, name):
                    self._calls[name] = await self._count_calls(name)

    async def find_untouched_files(self) -> None:
        """Look which files have had no disk call since the end of the first start."""
        for name, earlier in list(self._calls.items()):
            calls = await self._count_calls(name)
            self._untouched[name] = [file for file, count in earlier.items() if calls[file] == count]

    def files_lost_in(self, faults: Iterable[Fault]) -> list[str]:
        """Return the files of the first start that these faults have damaged."""
        patterns = {file.replace("#", "*") for files in self._untouched.values() for file in files}
        lost = (path for fault in faults for loss in fault.losses.values() for path in loss.lost_paths())
        untouched = {path for path in lost if any(fnmatchcase(path, pattern) for pattern in patterns)}
        return sorted(path for path in untouched if not self._of_steps.has_file(path))

    async def _count_calls(self, container: str) -> Counter[str]:
        """Count the calls by file pattern. If the host cannot tell, no file counts as untouched."""
        calls, placed = Counter[str](), self._docker.containers.get(container)
        if placed is None:
            return calls
        try:
            seen = (await self._testbed.data_folders(placed.node, container)).seen_disk_calls()
        except Unsupported, NodeError:
            return calls
        for site, count in seen.items():
            calls[site.file] += count
        return calls
