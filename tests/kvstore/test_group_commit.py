"""Transactions that share a commit have the outcomes that they would have had alone."""

import asyncio

from shoal.engines.simulator import loop
from shoal.kvstore.errors import WriteOutcomeUnknown
from shoal.kvstore.group_commit import TransactionBatcher
from shoal.kvstore.memory import InMemoryEtcd
from shoal.kvstore.store import Put, Transaction, absent


def claim(key: str) -> Transaction:
    return Transaction((absent(key),), (Put(key, b""), Put("last", key.encode())))


async def at_once(revision: int) -> None:
    pass


def slow_store(delay_s=0.1):
    return InMemoryEtcd(asyncio.get_running_loop().time).new_client("test", lambda: asyncio.sleep(delay_s))


def test_only_those_fail_whose_own_compare_does() -> None:
    async def main() -> None:
        store = slow_store()
        results = await asyncio.gather(*map(TransactionBatcher(store, at_once).commit, map(claim, "abacc")))
        assert [result.succeeded for result in results] == [True, True, False, True, False]
        assert results[1].revision == results[3].revision
        assert (await store.get("last")).value == b"c"

    loop.run(main())


def test_the_outcome_of_a_group_is_unknown_if_its_sender_gives_up() -> None:
    async def main() -> None:
        groups = TransactionBatcher(slow_store(), at_once)
        _, sender, other = (asyncio.ensure_future(groups.commit(claim(key))) for key in "abc")
        await asyncio.sleep(0.15)
        sender.cancel()
        await asyncio.wait([other])
        assert isinstance(other.exception(), WriteOutcomeUnknown)

    loop.run(main())


def test_a_slow_store_is_not_waited_for_twice() -> None:
    async def main() -> None:
        now = asyncio.get_running_loop().time
        groups, begun = TransactionBatcher(slow_store(3), at_once), now()
        results = await asyncio.gather(*map(groups.commit, map(claim, "abb")))
        assert [result.succeeded for result in results] == [True, True, False]
        assert now() - begun < 4

    loop.run(main())


def test_a_member_that_gives_up_before_its_group_leaves_is_not_committed() -> None:
    async def main() -> None:
        store = slow_store()
        groups = TransactionBatcher(store, at_once)
        _, gone, other = (asyncio.ensure_future(groups.commit(claim(key))) for key in "abc")
        await asyncio.sleep(0.05)
        gone.cancel()
        assert (await other).succeeded
        assert await store.get("b") is None

    loop.run(main())


def test_a_group_that_is_on_its_way_is_not_sent_again() -> None:
    async def main() -> None:
        delays = iter((0.1, 3, 0.1, 0.1))
        cluster = InMemoryEtcd(asyncio.get_running_loop().time)
        groups = TransactionBatcher(
            cluster.new_client("test", lambda: asyncio.sleep(next(delays, 0))), at_once
        )
        _, second, third = await asyncio.gather(*map(groups.commit, map(claim, "abc")))
        assert second.succeeded
        assert third == second

    loop.run(main())
