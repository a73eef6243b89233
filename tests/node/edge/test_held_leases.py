"""A lease ends when a fault keeps its renewals away, and not when the node or the store is only slow."""

import asyncio
import time

import pytest

from shoal.engines.simulator import loop
from shoal.kvstore.errors import LeaseExpired
from shoal.kvstore.memory import InMemoryEtcd
from shoal.kvstore.store import Put, Transaction
from shoal.node.edge.held_leases import StallTolerantLeaseStore


@pytest.mark.parametrize(
    ("latency_s", "pause_s", "is_supervised", "stays"),
    [(0, 2.5, True, True), (20, 1, True, True), (0, 3.1, True, False), (20, 1, False, False)],
    ids=["in time", "slow store", "cut off", "no supervisor"],
)
def test_when_a_lease_of_three_seconds_ends(latency_s, pause_s, is_supervised, stays, tmp_path):
    async def play():
        cluster, latency = InMemoryEtcd(asyncio.get_running_loop().time), [0]
        session = cluster.new_client("node-1", lambda: asyncio.sleep(latency[0]))
        store = StallTolerantLeaseStore(session, ("127.0.0.1:2379",), tmp_path, lambda: is_supervised)
        lease = await store.grant(3)
        await store.commit(Transaction((), (Put("/member", b"", lease),)))
        latency[0] = latency_s
        await asyncio.sleep(pause_s)
        if stays:
            await store.renew(lease)
            await store.renew(lease)
        else:
            with pytest.raises(LeaseExpired):
                await store.renew(lease)
        assert (await cluster.get("/member") is not None) == stays
        assert any(tmp_path.iterdir()) == stays
        await store.close()

    loop.run(play())


def test_a_lease_that_is_rarely_renewed_in_etcd_stays_and_still_ends_in_time(tmp_path):
    async def play():
        now, calls_at = asyncio.get_running_loop().time, set()

        async def count():
            calls_at.add(now())

        cluster = InMemoryEtcd(now)
        store = StallTolerantLeaseStore(cluster.new_client("node-1", count), (), tmp_path, lambda: True, 15)
        lease = await store.grant(3)
        await store.commit(Transaction((), (Put("/member", b"", lease),)))
        for _ in range(145):
            await store.renew(lease)
            await asyncio.sleep(1)
        assert len(calls_at) == 10
        assert await cluster.get("/member") is not None
        await asyncio.sleep(2.1)
        assert await cluster.get("/member") is None
        await store.close()

    loop.run(play())


@pytest.mark.slow
@pytest.mark.long
def test_a_node_that_was_paused_learns_at_once_that_its_lease_is_revoked(tmp_path):
    async def play():
        cluster = InMemoryEtcd(time.monotonic)
        session = cluster.new_client("node-1", lambda: asyncio.sleep(0))
        store = StallTolerantLeaseStore(session, (), tmp_path, lambda: True, 15)
        lease = await store.grant(1)
        await store.renew(lease)
        time.sleep(1)  # noqa: ASYNC251 - a paused node runs no timers
        await session.revoke(lease)
        with pytest.raises(LeaseExpired):
            await store.renew(lease)
        await store.close()

    asyncio.run(play())
