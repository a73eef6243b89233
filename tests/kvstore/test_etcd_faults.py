"""EtcdStore against a real etcd that is killed, frozen, emptied, or not there."""

import asyncio
import gc
import itertools
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from shoal.cluster.live import etcd as launch
from shoal.cluster.live.etcd import EtcdProcess
from shoal.kvstore.errors import StoreFull, StoreUnavailable, WriteOutcomeUnknown
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.etcd_watch import EtcdWatch
from shoal.kvstore.store import Compare, Delete, Put, Transaction, absent
from shoal.system.machine.timeouts import now
from tests.support.real_etcd import free_ports, pause, resume, running_etcd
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


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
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


@asynccontextmanager
async def small_etcd(folder: Path, monkeypatch: pytest.MonkeyPatch, quota: list[int]):
    """An etcd whose quota is the first item of the list at each start, and a client of it."""
    usual = launch.etcd_command_line
    monkeypatch.setattr(
        launch, "etcd_command_line", lambda *given: [*usual(*given), f"--quota-backend-bytes={quota[0]}"]
    )
    async with running_etcd(folder) as etcd:
        store = EtcdStore([etcd.member.client_endpoint], call_timeout_s=TIMEOUT_S)
        try:
            yield etcd, store
        finally:
            await store.close()


def create(key: str, size: int = 200_000) -> Transaction:
    return Transaction((absent(key),), (Put(key, bytes(size)),))


@pytest.mark.long
async def test_history_does_not_fill_etcd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with small_etcd(tmp_path, monkeypatch, [2_000_000]) as (_, store):
        for _ in range(40):
            assert (await store.commit(put("a", bytes(200_000)))).succeeded
            await asyncio.sleep(0.02)  # etcd measures its size only after it has written a batch


@pytest.mark.long
async def test_a_full_etcd_refuses_clearly_starts_again_and_lets_keys_go(tmp_path, monkeypatch) -> None:
    quota = [4_000_000]
    async with small_etcd(tmp_path, monkeypatch, quota) as (etcd, store):
        with pytest.raises(StoreFull, match="has reached its quota"):  # noqa: PT012
            for number in range(100):
                await store.commit(create(f"k{number}"))
                await asyncio.sleep(0.12)
        assert await store.get(f"k{number}") is None
        quota[0] = 3_000_000  # now even its present values exceed the quota
        for _ in range(2):  # the second start finds the alarm raised
            etcd.stop()
            etcd.start()
            await etcd.wait_ready(TIMEOUT_S)
            with pytest.raises(WriteOutcomeUnknown, match="is full"):
                await store.grant(10)
        items = (await store.list("k")).items
        assert len(items) == number
        stale = Transaction((absent(items[0].key),), (Delete(items[0].key),))
        assert not (await store.commit(stale)).succeeded
        for item in items[:12]:
            removal = Transaction((Compare(item.key, item.modified),), (Delete(item.key),))
            assert (await store.commit(removal)).succeeded
        assert await store.grant(10)
        assert (await store.commit(create("new"))).succeeded


@pytest.mark.long
async def test_any_amount_is_listed_at_one_revision_and_watched(tmp_path: Path) -> None:
    async with running_etcd(tmp_path) as etcd:
        store = EtcdStore([etcd.member.client_endpoint], call_timeout_s=TIMEOUT_S)
        try:
            sizes = {f"k/a{n:03}": 1 for n in range(100)} | {f"k/b{n:03}": 1_000_000 for n in range(80)}
            for key, size in sizes.items():
                await store.commit(create(key, size))

            async def write_behind_the_pages() -> None:
                for number in itertools.count():
                    await store.commit(create(f"k/c{number:06}", 1))

            writing = asyncio.create_task(write_behind_the_pages())
            listed = await store.list("k/")
            writing.cancel()
            assert [(item.key, len(item.value)) for item in listed.items[:180]] == [*sizes.items()]
            assert [item.modified for item in listed.items] == [*range(2, listed.revision + 1)]
            async with store.watch("k/", 2) as batches:
                assert [(await anext(batches)).events[0].key for _ in sizes] == [*sizes]
        finally:
            await store.close()
