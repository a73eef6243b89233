"""A scope of tasks: what becomes of work that is started while the scope closes."""

import asyncio

import pytest

from shoal.engines.simulator import loop
from shoal.node.tasks import AGAIN_S, TaskScope


async def test_a_task_cannot_start_others_while_its_scope_closes() -> None:
    failures: list[tuple[str, BaseException]] = []
    scope = TaskScope(lambda name, error: failures.append((name, error)))
    closing = asyncio.Event()
    started = []

    async def starts_another() -> None:
        await closing.wait()
        scope.start(asyncio.sleep(0), "another")
        started.append("another")

    async def ends_slowly() -> None:
        try:
            await asyncio.sleep(60)
        finally:
            closing.set()
            for _ in range(5):
                await asyncio.sleep(0)

    scope.start(starts_another(), "older")
    scope.start(ends_slowly(), "newer")
    await asyncio.sleep(0)
    await scope.close()
    assert (failures, started, scope.running_task_names) == ([], [], ())


async def test_nobody_else_starts_work_in_a_scope_that_has_ended() -> None:
    scope = TaskScope(lambda *_: None)
    await scope.close()
    with pytest.raises(AssertionError, match="late started in a scope that has ended"):
        scope.start(asyncio.sleep(0), "late")


def test_what_others_rely_on_begins_anew_after_a_bug() -> None:
    async def main() -> None:
        reported: list[str] = []
        begun: list[float] = []
        scope = TaskScope(lambda name, error: reported.append(f"{name}: {error}"))
        clock = loop.VirtualClock(asyncio.get_running_loop())

        async def fails_twice() -> None:
            begun.append(clock.now())
            if len(begun) < 3:
                raise ValueError("a bug")
            await asyncio.Event().wait()

        scope.start_with_restarts(fails_twice, "leader", clock)
        await clock.sleep(60.0)
        assert begun == [0.0, AGAIN_S, 2 * AGAIN_S]
        assert reported == ["leader: a bug", "leader: a bug"]
        await scope.close()

    loop.run(main())
