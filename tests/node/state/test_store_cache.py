"""What a change says when the store does not answer as it should: never more than is known."""

import asyncio
import random
from collections.abc import Awaitable, Callable

import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.loop import VirtualClock
from shoal.kvstore.memory import InMemoryEtcd
from shoal.kvstore.store import Compare, Put, Transaction
from shoal.node.errors import Unavailable
from shoal.node.state import keys
from shoal.node.state.store_cache import CHANGE_TIMEOUT_S, StoreCache
from shoal.node.state.view import View

KEY = keys.NETWORKS_GUARD


class Bench:
    """A ledger over a store that can be made to take for ever."""

    def __init__(self) -> None:
        self.clock = VirtualClock(asyncio.get_running_loop())
        self.cluster = InMemoryEtcd(self.clock.now)
        self.answers = asyncio.Event()
        self.answers.set()
        self.session = self.cluster.new_client("node-1", latency=self._latency)
        self.cache = StoreCache("swarm's", self.session, self.clock, random.Random(1))

    async def _latency(self) -> None:
        await self.answers.wait()


def put(view: View) -> Transaction:
    return Transaction(operations=(Put(KEY, b"1"),))


def play(scenario: Callable[[Bench], Awaitable[None]]) -> None:
    async def main() -> None:
        bench = Bench()
        following = asyncio.ensure_future(bench.cache.watch_store_changes())
        await asyncio.sleep(0.1)
        await scenario(bench)
        following.cancel()

    loop.run(main())


def test_a_store_that_does_not_answer_leaves_it_open_what_became_of_the_change() -> None:
    async def scenario(bench: Bench) -> None:
        bench.answers.clear()
        begun = bench.clock.now()
        with pytest.raises(Unavailable, match="did not confirm the change, so it may have happened or not"):
            await bench.cache.commit_change(put)
        assert bench.clock.now() - begun == pytest.approx(CHANGE_TIMEOUT_S)

    play(scenario)


def test_a_store_that_is_away_changed_nothing() -> None:
    async def scenario(bench: Bench) -> None:
        bench.session.cut_off_client()
        with pytest.raises(Unavailable, match="cannot be reached, so nothing was changed"):
            await bench.cache.commit_change(put)

    play(scenario)


def test_a_change_that_was_made_and_not_heard_of_is_told_as_that() -> None:
    async def scenario(bench: Bench) -> None:
        other = StoreCache("swarm's", bench.cluster.new_client("deaf"), bench.clock, random.Random(1))
        with pytest.raises(Unavailable, match=r"the change was made \(revision \d+ .* its watch is stalled"):
            await other.commit_change(put)

    play(scenario)


def test_a_change_that_somebody_else_forestalled_and_no_event_of_it_changed_nothing() -> None:
    async def scenario(bench: Bench) -> None:
        await bench.cache.commit_change(put)
        other = StoreCache("swarm's", bench.cluster.new_client("deaf"), bench.clock, random.Random(1))

        def plan(view: View) -> Transaction:
            return Transaction((Compare(KEY, view.revision_of_key(KEY)),), (Put(KEY, b"2"),))

        with pytest.raises(Unavailable, match="so nothing was changed"):
            await other.commit_change(plan)

    play(scenario)


def test_a_bug_in_a_listener_is_reported_and_the_watch_goes_on() -> None:
    async def scenario(bench: Bench) -> None:
        bugs: list[BaseException] = []
        bench.cache.report = lambda _, error: bugs.append(error)
        bench.cache.listeners.append(lambda _: 1 / 0)
        assert await bench.cache.commit_change(put) < await bench.cache.commit_change(put)
        assert [type(bug) for bug in bugs] == [ZeroDivisionError] * 2

    play(scenario)
