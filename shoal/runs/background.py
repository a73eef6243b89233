"""Runs the steps with `background: true` beside the later steps."""

import asyncio
from collections.abc import Awaitable, Callable

from shoal.node.tasks import TaskScope
from shoal.scenario.results.outcomes import STEP_SUCCEEDS, CheckOutcome, Claim
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step


def is_background_step(step: model.AnyStep) -> bool:
    """Return whether a step has `background: true`."""
    return isinstance(step, model.ExecStep) and step.background


class BackgroundStepRunner:
    """Runs the steps that have `background: true`, each in its own asyncio task.

    The caller supplies the callback ``do``, which executes a step and records its result.
    """

    def __init__(self, tasks: TaskScope, do: Callable[[int, model.AnyStep], Awaitable[object]]) -> None:
        self._tasks, self._do = tasks, do
        self._running: dict[asyncio.Task[None], model.AnyStep] = {}

    async def start(self, number: int, step: model.AnyStep) -> None:
        """Begin a step, and do not wait for its end."""

        async def do() -> None:
            await self._do(number, step)

        task = self._tasks.start(do(), f"step {number}")
        self._running[task] = step
        task.add_done_callback(self._running.pop)
        await asyncio.sleep(0)  # it begins before the next step

    async def wait_for_all(self) -> None:
        """Wait until all background steps have ended."""
        if self._running:
            await asyncio.wait(list(self._running))

    def outcomes_of_unfinished_steps(self) -> list[CheckOutcome]:
        """Return the outcomes of the background steps that are still running."""
        running = [describe_step(step) for task, step in self._running.items() if not task.done()]
        return [
            Claim(STEP_SUCCEEDS, what).unchecked(f'"{what}" has not ended: call finish()') for what in running
        ]
