"""EtcdStore against a real etcd that is killed, frozen, emptied, or not there."""

from __future__ import annotations

import asyncio
import gc
import shutil
from collections.abc import AsyncIterator
from contextlib import aclosing, suppress
from pathlib import Path
from random import Random

import pytest

from shoal.cluster.live import etcd as launch
from shoal.cluster.live.etcd import EtcdProcess, find_binary
from shoal.kvstore.errors import StoreUnavailable, WriteOutcomeUnknown
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.etcd_watch import EtcdWatch
from shoal.kvstore.follow import Snapshot, list_and_watch_prefix
from shoal.kvstore.store import Put, Transaction, WatchEventBatch, absent
from shoal.machine.timeouts import now
from tests.support.real_etcd import free_ports, pause, resume, running_etcd, writes_lost_max
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

CALL_TIMEOUT_S = 0.3


@pytest.fixture
async def etcd(tmp_path: Path) -> AsyncIterator[EtcdProcess]:
    """An etcd that this test may do anything to."""
    async with running_etcd(tmp_path) as process:
        yield process


@pytest.fixture
async def store(etcd: EtcdProcess) -> AsyncIterator[EtcdStore]:
    """A client of it that does not wait for long."""
    opened = EtcdStore([etcd.member.client_endpoint], call_timeout_s=CALL_TIMEOUT_S)
    yield opened
    await opened.close()


def put(key: str, value: bytes = b"") -> Transaction:
    """Set one key, whatever stands there."""
    return Transaction(operations=(Put(key, value),))


# -- away -----------------------------------------------------------------------------------------


async def test_with_nobody_listening_every_operation_is_unavailable() -> None:
    (port,) = free_ports(1)
    store = EtcdStore([f"127.0.0.1:{port}"], call_timeout_s=CALL_TIMEOUT_S)
    start = now()
    for operation in (
        store.get("a"),
        store.list("a"),
        store.commit(put("a")),
        store.grant(1),
        store.renew(1),
        store.revoke(1),
        store.compact(1),
        store.watch("a", 1).__aenter__(),
    ):
        with pytest.raises(StoreUnavailable):
            await operation
    assert now() - start < 7 * CALL_TIMEOUT_S + 8  # the watch takes 2 s, and the machine may be busy
    await store.close()


async def test_a_change_after_etcd_was_killed_is_unavailable_not_unknown(
    etcd: EtcdProcess, store: EtcdStore
) -> None:
    revision = (await store.commit(put("a"))).revision
    async with store.watch("a", revision + 1) as batches:
        etcd.kill()
        with pytest.raises(StoreUnavailable):
            await anext(batches)
    async with asyncio.timeout(TIMEOUT_S):  # until gRPC stops writing into the broken connection
        while True:
            with pytest.raises(StoreUnavailable) as failed:
                await store.get("a")
            if "did not answer" in str(failed.value):
                break
    with pytest.raises(StoreUnavailable, match=r"etcd at 127\.0\.0\.1:\d+ did not answer within 0.3 s"):
        await store.commit(put("a"))
    with pytest.raises(StoreUnavailable):
        await store.get("a")


@pytest.mark.long
async def test_a_call_succeeds_soon_after_etcd_is_back(etcd: EtcdProcess, store: EtcdStore) -> None:
    await store.commit(put("a", b"kept"))
    etcd.kill()
    for _ in range(4):
        with pytest.raises(StoreUnavailable):
            await store.get("a")
    etcd.start()
    await etcd.wait_ready()
    start = now()
    while True:
        try:
            item = await store.get("a")
            break
        except StoreUnavailable:
            assert now() - start < 2
    assert item is not None
    assert item.value == b"kept"
    assert now() - start < 1.5


# -- frozen ---------------------------------------------------------------------------------------


async def test_a_change_that_was_sent_and_not_answered_is_unknown(
    etcd: EtcdProcess, store: EtcdStore
) -> None:
    lease = await store.grant(100)
    pause(etcd)
    for change in (store.commit(put("a", b"late")), store.grant(1), store.revoke(lease)):
        with pytest.raises(WriteOutcomeUnknown, match=r"did not answer within 0.3 s"):
            await change
    with pytest.raises(StoreUnavailable):
        await store.commit(Transaction((absent("a"),)))
    with pytest.raises(StoreUnavailable):
        await store.get("a")
    with pytest.raises(StoreUnavailable):
        await store.renew(lease)
    resume(etcd)
    # Nobody may rely on what became of them, only on the store being whole.
    try:
        item = await store.get("a")
    except StoreUnavailable:  # the pause has outlasted a keepalive ping, which closes the old connection
        item = await store.get("a")
    assert item is None or item.value == b"late"


async def test_a_change_whose_connection_breaks_is_unknown(etcd: EtcdProcess, store: EtcdStore) -> None:
    await store.commit(put("a"))
    pause(etcd)
    change = asyncio.ensure_future(store.commit(put("b")))
    await asyncio.sleep(0.05)
    etcd.kill()
    with pytest.raises(WriteOutcomeUnknown, match="cannot be reached"):
        await change


async def test_closing_under_a_change_leaves_it_unknown(etcd: EtcdProcess, store: EtcdStore) -> None:
    await store.commit(put("a"))
    pause(etcd)
    change = asyncio.ensure_future(store.commit(put("b")))
    read = asyncio.ensure_future(store.get("b"))
    await asyncio.sleep(0.05)
    await store.close()
    with pytest.raises(WriteOutcomeUnknown, match="closed"):
        await change
    with pytest.raises(StoreUnavailable, match="closed"):
        await read


async def test_a_frozen_etcd_is_noticed_by_a_watch(etcd: EtcdProcess, store: EtcdStore) -> None:
    revision = (await store.commit(put("a"))).revision
    async with store.watch("a", revision + 1) as batches:
        pause(etcd)
        start = now()
        with pytest.raises(StoreUnavailable, match=r"silent|ping timeout"):
            await anext(batches)
        assert now() - start < 5
    resume(etcd)
    # gRPC gives the connection up at the same moment as the watch. A write on it has an unknown outcome.
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            with suppress(StoreUnavailable):
                await store.get("a")
                break
    later = (await store.commit(put("a"))).revision
    async with store.watch("a", revision + 1) as batches:
        assert (await anext(batches)).revision == later


async def test_an_etcd_that_dies_as_a_quiet_watch_asks_for_a_word_is_no_bug(
    etcd: EtcdProcess, store: EtcdStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    asks = EtcdWatch._request_progress

    async def dies(watch: EtcdWatch, reading: asyncio.Task[object]) -> None:
        etcd.kill()
        await asyncio.wait([reading])
        await asks(watch, reading)  # type: ignore[arg-type]

    async def watched() -> str:
        try:
            async with store.watch("/", 1) as batches:
                await anext(batches)
        except StoreUnavailable as error:
            return str(error)
        raise AssertionError("nothing was written")

    monkeypatch.setattr(EtcdWatch, "_request_progress", dies)
    told: list[dict[str, object]] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: told.append(context))
    reason = await watched()
    gc.collect()
    assert told == [], "nobody waits for what a broken watch has read last"
    assert reason.startswith("the watch on etcd broke off: Stream removed")


# -- full -----------------------------------------------------------------------------------------


async def test_a_write_refused_for_lack_of_space_is_unknown_and_the_documented_commands_help(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual = launch.etcd_command_line
    monkeypatch.setattr(
        launch, "etcd_command_line", lambda *given: [*usual(*given), "--quota-backend-bytes=2000000"]
    )
    async with running_etcd(tmp_path) as etcd:
        store = EtcdStore([etcd.member.client_endpoint], call_timeout_s=TIMEOUT_S)
        try:
            with pytest.raises(WriteOutcomeUnknown, match=r"is full: .*space exceeded; compact .*NOSPACE"):  # noqa: PT012
                for _ in range(10_000):
                    await store.commit(put("a", bytes(100_000)))
            with pytest.raises(WriteOutcomeUnknown, match="is full"):
                await store.grant(10)
            revision = (await store.list("a")).revision  # reads go on
            for words in (f"compact {revision} --physical", "defrag", "alarm disarm"):
                command = (
                    find_binary("etcdctl"),
                    f"--endpoints={etcd.member.client_endpoint}",
                    *words.split(),
                )
                assert await (await asyncio.create_subprocess_exec(*command)).wait() == 0
            assert (await store.commit(put("b"))).succeeded
        finally:
            await store.close()


# -- killed under a watch -------------------------------------------------------------------------


class Writer:
    """Sets /0, /1, /2 ... once each, and keeps what became of each."""

    def __init__(self, store: EtcdStore) -> None:
        self.acknowledged: dict[str, int] = {}
        self.unknown: list[str] = []
        self._store = store
        self._turn = 0

    async def write(self) -> None:
        """The next key, until etcd has taken it or may have."""
        key = f"/{self._turn}"
        self._turn += 1
        while True:
            try:
                result = await self._store.commit(Transaction((absent(key),), (Put(key, b""),)))
            except StoreUnavailable:
                continue
            except WriteOutcomeUnknown:
                self.unknown.append(key)
                return
            assert result.succeeded, f"{key} was written twice"
            self.acknowledged[key] = result.revision
            return


@pytest.mark.long
async def test_every_acknowledged_write_is_seen_once_while_etcd_is_killed_again_and_again(
    etcd: EtcdProcess, store: EtcdStore
) -> None:
    other = EtcdStore([etcd.member.client_endpoint], call_timeout_s=CALL_TIMEOUT_S)
    writer = Writer(other)
    seen: list[WatchEventBatch] = []

    async def kill_and_start() -> None:
        for _ in range(4):
            target = len(seen) + 50
            while len(seen) < target:
                await asyncio.sleep(0.005)
            etcd.kill()
            await asyncio.sleep(0.05)
            etcd.start()
            await etcd.wait_ready()

    async def write_meanwhile(killer: asyncio.Task[None]) -> None:
        while not killer.done():
            await writer.write()

    async with (
        asyncio.timeout(TIMEOUT_S),
        aclosing(list_and_watch_prefix(store, "/", sleep=asyncio.sleep, random=Random(1))) as updates,
    ):
        first = await anext(updates)
        assert isinstance(first, Snapshot)

        async def read() -> None:
            async for item in updates:
                assert isinstance(item, WatchEventBatch), "history was lost"
                seen.append(item)

        reader = asyncio.ensure_future(read())
        killer = asyncio.ensure_future(kill_and_start())
        await write_meanwhile(killer)
        await killer
        last = (await store.list("/")).revision
        while not seen or seen[-1].revision < last:
            assert not reader.done(), reader
            await asyncio.sleep(0.005)
        reader.cancel()
        await asyncio.wait([reader])

    revisions = [batch.revision for batch in seen]
    assert revisions == list(range(first.revision + 1, last + 1)), "a gap, or one twice"
    arrived = {event.key: batch.revision for batch in seen for event in batch.events}
    assert len(arrived) == len(seen)
    assert len(writer.acknowledged.items() - arrived.items()) <= writes_lost_max()
    assert len(writer.acknowledged) >= 200
    assert arrived.keys() - writer.acknowledged.keys() <= set(writer.unknown)
    await other.close()


async def test_an_etcd_that_comes_back_empty_is_listed_anew(etcd: EtcdProcess, store: EtcdStore) -> None:
    for turn in range(5):
        await store.commit(put(f"a/{turn}"))
    async with (
        asyncio.timeout(TIMEOUT_S),
        aclosing(list_and_watch_prefix(store, "a/", sleep=asyncio.sleep, random=Random(1))) as updates,
    ):
        before = await anext(updates)
        waiting = asyncio.ensure_future(anext(updates))
        await asyncio.sleep(0.05)
        etcd.kill()
        shutil.rmtree(etcd.member.directory / "data")
        etcd.start()
        await etcd.wait_ready()
        after = await waiting
        assert isinstance(after, Snapshot)
        assert after.items == ()
        assert after.revision < before.revision
        revision = (await store.commit(put("a/new"))).revision
        assert (await anext(updates)).revision == revision
