"""Collects the files of a run that plays a timeline. It does so with and without `--keep`."""

from collections.abc import Iterable

from shoal.runs.out_folders import OutFolderCollector
from shoal.runs.run import Run
from shoal.runs.step_outputs import StepOutputs
from shoal.scenario.results.result import Result
from shoal.scenario.results.run_files import new_quota
from shoal.scenario.schema import model


class RunFileCollector:
    """Makes a run keep the output of its steps, and what its containers write to /out."""

    def __init__(self, run: Run) -> None:
        quota = new_quota()
        self._outputs = run.executor.commands.outputs = StepOutputs(quota)
        self._folders = OutFolderCollector(run.testbed, run.docker, quota, run.faults.is_node_unavailable)
        run.docker.before_removal = self._folders.copy_before_removal

    async def before_steps(self, steps: Iterable[model.AnyStep]) -> None:
        """Copy the folders on the hosts that these steps may take away for good."""
        for step in steps:
            if isinstance(step, model.KillStep | model.PauseStep) and step.node and not step.lasts:
                await self._folders.copy_before_host_is_lost(step.node)

    async def added_to(self, result: Result) -> Result:
        """Return the finished result of the run with its files."""
        return result.with_files([*self._outputs.close(), *await self._folders.copy_all()])
