"""How EtcdStore puts batches together from what a real etcd sends."""

import asyncio
import random
from collections.abc import AsyncIterator

import pytest

from shoal.cluster.live.etcd import EtcdProcess
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.store import VALUE_BYTES_MAX, Delete, Put, Transaction
from tests.support.waiting import TIMEOUT_S


@pytest.fixture
async def store(shared_etcd: EtcdProcess) -> AsyncIterator[EtcdStore]:
    """A client."""
    await shared_etcd.wait_ready()
    opened = EtcdStore([shared_etcd.member.client_endpoint], call_timeout_s=TIMEOUT_S)
    yield opened
    await opened.close()


async def test_a_big_history_that_etcd_cuts_up_arrives_whole(store: EtcdStore) -> None:
    # etcd cuts what is above 2 MiB into fragments, in the middle of a revision too.
    sizes = (VALUE_BYTES_MAX // 3, VALUE_BYTES_MAX // 4, 1, VALUE_BYTES_MAX // 5)
    expected = []
    for turn in range(8):
        puts = tuple(Put(f"big/{turn}/{part}", bytes(size)) for part, size in enumerate(sizes))
        result = await store.commit(Transaction(operations=puts))
        expected.append((result.revision, [(put.key, len(put.value)) for put in puts]))
    async with asyncio.timeout(TIMEOUT_S), store.watch("big/", expected[0][0]) as batches:
        arrived = [await anext(batches) for _ in expected]
    assert [
        (batch.revision, [(event.key, len(event.item.value)) for event in batch.events if event.item])
        for batch in arrived
    ] == expected


@pytest.mark.long
async def test_a_long_history_arrives_in_order(store: EtcdStore) -> None:
    # etcd sends at most 1000 revisions in one response.
    first = (await store.commit(Transaction(operations=(Put("long", b""),)))).revision
    results = await asyncio.gather(
        *(store.commit(Transaction(operations=(Put("long", b""),))) for _ in range(2500))
    )
    async with asyncio.timeout(TIMEOUT_S), store.watch("long", first) as batches:
        arrived = [(await anext(batches)).revision for _ in range(2501)]
    assert arrived == [first, *sorted(result.revision for result in results)]


@pytest.mark.parametrize(
    "endpoints", [[], ["localhost"], ["127.0.0.1:"], [":2379"], ["127.0.0.1:2379", "localhost:2379"]]
)
def test_an_endpoint_is_a_host_and_a_port(endpoints: list[str]) -> None:
    with pytest.raises(ValueError, match="endpoint"):
        EtcdStore(endpoints)


async def test_a_resting_watch_misses_nothing(store: EtcdStore, shared_etcd: EtcdProcess) -> None:
    paced = EtcdStore([shared_etcd.member.client_endpoint], TIMEOUT_S, watch_rest_s=lambda: 3600.0)
    rng, copy, sizes = random.Random(1), {}, []

    async def follow(batches, revision: int) -> None:
        async for batch in batches:
            sizes.append(len(batch.events))
            for event in batch.events:
                copy[event.key] = event.item
            if batch.revision >= revision:
                return

    first = (await store.commit(Transaction(operations=(Put("flood/0", b""),)))).revision
    async with asyncio.timeout(TIMEOUT_S), paced.watch("flood/", first + 1) as batches:
        following = asyncio.create_task(follow(batches, first + 301))
        for number in range(300):
            key = f"flood/{rng.randrange(20)}"
            is_deletion = rng.random() < 0.3 and await store.get(key)
            await store.commit(Transaction((), (Delete(key) if is_deletion else Put(key, b"%d" % number),)))
        await paced.commit(Transaction(operations=(Put("flood/0", b"its own write ends the rest"),)))
        await following
    await paced.close()
    assert [item for _, item in sorted(copy.items()) if item] == list((await store.list("flood/")).items)
    assert len(sizes) < 100
    assert max(sizes) > 20
