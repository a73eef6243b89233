"""Faults of single calls and the log of calls, between simulated containers on two hosts."""

import asyncio
from contextlib import suppress
from functools import partial

import pytest

from shoal.cluster.calls import call_log
from shoal.engines.simulator.world import World
from shoal.node.chaos.calls import tracker
from shoal.node.chaos.impairments.calls import DelayedCall, ForgedAnswer, HeldReply, LostReply, LostRequest
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Corrupt, Duplicate, Loss, Reorder
from shoal.node.chaos.kinds import Plane
from tests.node.calls.mongodb_messages import message
from tests.shoal.engines.simulator.breaking import fault, heal, sandbox, two
from tests.shoal.engines.simulator.play import play
from tests.support.choice import one_in


def post(body: bytes) -> bytes:
    return b"POST /orders HTTP/1.1\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)


async def read_body(stream) -> bytes:
    """Return the body of the next HTTP message, or its first line if it has none."""
    head = body = b""
    while not head.endswith(b"\r\n\r\n"):
        if not (byte := await stream.read(1)):
            raise ConnectionAbortedError
        head += byte
    while missing := int(head.split()[-1]) - len(body):
        if not (part := await stream.read(missing)):
            raise ConnectionAbortedError
        body += part
    return body or head.partition(b"\r")[0]


async def ask(stream, body: bytes, within_s: float = 1.0) -> bytes:
    try:
        async with asyncio.timeout(within_s):
            await stream.write(post(body))
            return await read_body(stream)
    except TimeoutError:
        return b"timeout"
    except ConnectionError:
        return b"reset"


class Pair:
    """web-1 on node-1 calls web-2 on node-2, which answers each request with its body."""

    def __init__(self, world: World, address: str) -> None:
        self.world, self.address, self.executed = world, address, []
        self.connect = partial(sandbox(world, "node-1", "web-1").connect_tcp, address, 80)
        self.heal = partial(heal, world, "node-1")
        self.agent = world.running_agent("node-1")
        self.log = call_log.CallLog({"web-1": "web", "web-2": "api"}, "tests")
        self.tasks = [asyncio.ensure_future(self.serve())]

    def follow(self) -> None:
        for node in self.world.hosts:
            readers = self.world.running_agent(node).container_faults.calls.readers
            readers.attach(lambda report, node=node: self.log.record(node, report, report.at))

    async def serve(self) -> None:
        listener = sandbox(self.world, "node-2", "web-2").listen_tcp("0.0.0.0", 80)
        while True:
            self.tasks.append(asyncio.ensure_future(self.echo(await listener.accept())))

    async def echo(self, stream) -> None:
        with suppress(OSError):
            while True:
                self.executed.append(body := await read_body(stream))
                await stream.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
        stream.close()

    async def connect_without_server(self):
        """Return both ends of a connection to another port."""
        listener = sandbox(self.world, "node-2", "web-2").listen_tcp("0.0.0.0", 81)
        caller = await sandbox(self.world, "node-1", "web-1").connect_tcp(self.address, 81)
        return caller, await listener.accept()

    def inject(self, kind, for_s: float = 600) -> None:
        fault(self.world, "node-1", kind, Plane.CONTAINERS, containers=("web-1",), for_s=for_s)

    def outcomes(self) -> list[str]:
        return [call.outcome + "!" * bool(call.fault) for call in self.log.calls_between(0)]


def on_pair(check, *, follows: bool = True) -> None:
    async def scenario(world: World) -> None:
        pair = Pair(world, (await two(world))[1])
        if follows:
            pair.follow()
        await check(pair)
        pair.heal()
        await asyncio.sleep(5)
        assert pair.agent.counters.unaccounted_frame_count() == 0
        assert follows or pair.agent.switchboard.intercept is None
        for task in pair.tasks:
            task.cancel()

    play(scenario, nodes=2)


@pytest.mark.parametrize("follows", [True, False])
@pytest.mark.parametrize(
    ("kind", "heard", "executed", "outcome"),
    [
        (LostReply("POST", 1, 1), b"reset", b"abc", "broken!"),
        (LostReply("POST", 1, 1, partly=True), b"reset", b"abc", "broken!"),
        (LostRequest("post /orders", 1, 1), b"reset", b"ac", "broken!"),
        (LostRequest("*", 1, 1, silent=True), b"timeout", b"ac", "abandoned!"),
        (HeldReply("POST", 1, 1), b"timeout", b"abc", "abandoned!"),
        (ForgedAnswer("POST", 1, 1, status=503), b"HTTP/1.1 503 Service Unavailable", b"ac", "failed!"),
        (DelayedCall("POST", 1, 1, delay_s=0.9), b"b", b"abc", "ok!"),
        (DelayedCall("POST", 1, 1, delay_s=1.5), b"timeout", b"acb", "abandoned!"),
        (LostRequest("GET"), b"b", b"abc", "ok"),
        (LostRequest("POST", outside=True), b"b", b"abc", "ok"),
    ],
)
def test_a_fault_hits_only_the_chosen_call(kind, heard, executed, outcome, follows) -> None:
    async def check(pair: Pair) -> None:
        stream = await pair.connect()
        pair.inject(kind)
        assert [await ask(stream, b"a"), await ask(stream, b"b")] == [b"a", heard]
        stream.close()
        assert await ask(await pair.connect(), b"c") == b"c"
        pair.heal()
        await asyncio.sleep(10)
        assert b"".join(pair.executed) == executed
        assert pair.outcomes() == (["ok", outcome, "ok"] if follows else [])

    on_pair(check, follows=follows)


def test_two_faults_for_the_same_kind_of_call_hit_one_call_each() -> None:
    async def check(pair: Pair) -> None:
        pair.inject(LostRequest("POST", times=1))
        pair.inject(ForgedAnswer("POST", times=1, status=503))
        heard = [await ask(await pair.connect(), body) for body in (b"a", b"b", b"c")]
        assert set(heard[:2]) == {b"reset", b"HTTP/1.1 503 Service Unavailable"}
        assert pair.executed == [b"c"]

    on_pair(check)


@pytest.mark.parametrize("size", one_in(2, [1, 600_000]))
def test_a_held_reply_arrives_as_soon_as_its_fault_expires(size: int) -> None:
    async def check(pair: Pair) -> None:
        stream, began = await pair.connect(), pair.world.clock.now()
        pair.inject(HeldReply("POST"), for_s=70)
        assert await ask(stream, b"x" * size, 99) == b"x" * size
        assert 70 <= pair.world.clock.now() - began < 70.19
        await asyncio.sleep(1)
        assert await ask(stream, b"next") == b"next"

    on_pair(check, follows=False)


def test_a_connection_stays_one_reply_behind() -> None:
    async def check(pair: Pair) -> None:
        stream = await pair.connect()
        pair.inject(HeldReply("POST", times=1, until_next_request=True))
        assert [await ask(stream, body) for body in (b"a", b"b", b"c")] == [b"timeout", b"a", b"b"]
        assert pair.outcomes() == ["ok!", "ok!", "pending!"]
        pair.heal()
        assert await read_body(stream) == b"c"

    on_pair(check)


def test_the_log_shows_the_timeout_of_the_caller_and_the_late_reply() -> None:
    async def check(pair: Pair) -> None:
        stream = await pair.connect()
        pair.inject(HeldReply("POST"), for_s=5)
        await ask(stream, b"a", 3)
        stream.close()
        await asyncio.sleep(3)
        (call,) = pair.log.calls_between(0)
        pair.log.reset_time_origin(call.began)
        assert (call.caller, call.callee, call.kind) == ("web", "api", "POST /orders")
        assert (call.ended, call.connection.closed, call.answered) == pytest.approx((3, 3, 5), abs=0.01)

    on_pair(check)


def test_a_silently_lost_request_ends_with_a_reset() -> None:
    async def check(pair: Pair) -> None:
        pair.inject(LostRequest("POST", silent=True), for_s=5)
        assert await ask(await pair.connect(), bytes(400_000), 5.1) == b"reset"
        assert pair.log.calls_between(0)[0].request_size == 400_000
        assert not pair.executed

    on_pair(check)


@pytest.mark.parametrize(
    "kind", one_in(2, [HeldReply("GET"), HeldReply("POST"), DelayedCall("POST", delay_s=1)])
)
def test_a_bad_network_changes_neither_the_bytes_nor_the_log(kind) -> None:
    async def check(pair: Pair) -> None:
        for noise in (Loss(0.05), Reorder(0.2), Duplicate(0.1), Corrupt(0.05)):
            pair.inject(noise)
        stream, body = await pair.connect(), bytes(range(251)) * 100
        for _ in range(8):
            pair.inject(kind, for_s=2)
            assert await ask(stream, body, 300) == body
        calls = pair.log.calls_between(0)
        assert len(calls) == len(pair.executed) == 8
        assert {(call.reply_size, call.reply_digest) for call in calls} == {(25_100, calls[0].reply_digest)}
        assert pair.log.is_complete_since(0)

    on_pair(check)


def test_the_log_has_half_closes_dropped_requests_attempts_and_deaths() -> None:
    async def check(pair: Pair) -> None:
        first, second = await pair.connect(), await pair.connect()
        await first.write(post(b"a"))
        first.finish()
        await read_body(first)
        pair.inject(Partition())
        await ask(second, b"b")
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(pair.connect(), 2)
        assert pair.outcomes() == ["ok", "pending"]
        await pair.agent.containers.kill("web-1", 9)
        await asyncio.sleep(1)
        assert pair.outcomes() == ["ok", "abandoned"]
        assert [one.is_accepted for one in pair.log.connections() if one.closed] == [True, True, False]

    on_pair(check)


def test_a_word_that_is_no_kind_loses_every_second_reply() -> None:
    async def check(pair: Pair) -> None:
        pair.inject(LostReply("key"))
        heard = [await ask(await pair.connect(), body) for body in (b"key", b"keys", b"key", b"key")]
        assert heard == [b"reset", b"keys", b"key", b"reset"]

    on_pair(check)


def test_a_fault_says_which_calls_it_cannot_read() -> None:
    async def check(pair: Pair) -> None:
        pair.inject(LostRequest("POST"))
        await (await pair.connect()).write(b"\x16\x03\x01\x00\x40\x01" + bytes(63))
        (count,) = pair.agent.faults.fault_counts(pair.world.clock.now())
        assert "port 80 cannot be read, because they use TLS" in count.unread

    on_pair(check)


@pytest.mark.parametrize(
    ("module", "limit"), [(tracker, "FOLLOWED_MAX"), (call_log, "CALLS_MAX"), (call_log, "CONNECTIONS_MAX")]
)
def test_an_eviction_makes_the_log_incomplete(module, limit: str, monkeypatch) -> None:
    async def check(pair: Pair) -> None:
        for _ in range(11):
            assert pair.log.is_complete_since(0)
            assert await ask(await pair.connect(), b"a") == b"a"
        assert not pair.log.is_complete_since(0)
        assert pair.log.is_complete_since(pair.world.clock.now() + 1)

    monkeypatch.setattr(module, limit, 10)
    on_pair(check)


def test_a_connection_that_was_joined_behind_lost_bytes_does_not_hang() -> None:
    async def check(pair: Pair) -> None:
        stream = await pair.connect()
        await ask(stream, b"a")
        pair.inject(Partition(), for_s=0.01)
        await stream.write(post(b"lost"))
        await asyncio.sleep(0.02)
        pair.inject(DelayedCall("POST", delay_s=1), for_s=2)
        assert await ask(stream, b"b", 30) == b"reset"

    on_pair(check, follows=False)


@pytest.mark.parametrize("skip", [0, 2])
def test_a_sender_without_replies_silently_loses_its_messages_from_the_chosen_one_on(skip: int) -> None:
    async def receive(stream) -> bytes:
        received = b""
        with suppress(ConnectionError):
            while data := await stream.read(100):
                received += data
        return received

    async def check(pair: Pair) -> None:
        sender, broker = await pair.connect_without_server()
        received, noticed = asyncio.ensure_future(receive(broker)), asyncio.ensure_future(receive(sender))
        pair.inject(LostRequest("*", skip=skip, times=1, silent=True))
        for number in range(5):
            await sender.write(b"message ")
            await asyncio.sleep(0.005)
            await sender.write(b"%d" % number)
            await asyncio.sleep(0.3)
        await asyncio.sleep(120)
        assert await received == b"".join(b"message %d" % number for number in range(skip))
        assert pair.outcomes() == ["pending" + "!" * (number == skip) for number in range(5)]
        assert not noticed.done()
        pair.heal()
        await asyncio.wait_for(noticed, 1)

    on_pair(check)


@pytest.mark.parametrize("size", [1, 5000])
@pytest.mark.parametrize("word", ["update", "accounts", "alice", "update accounts"])
def test_a_word_or_a_kind_loses_a_reply_of_mongodb(word: str, size: int) -> None:
    async def check(pair: Pair) -> None:
        caller, server = await pair.connect_without_server()
        pair.inject(LostReply(word))

        async def call(request: bytes) -> bytes:
            await caller.write(request)
            await asyncio.sleep(1)
            await server.write(message({"ok": 1}, response_to=1))
            return await caller.read(100)

        update = {"update": "accounts", "owner": "alice", "text": "x" * size}
        assert await call(message({"hello": 1}))
        await caller.write(message(update, flags=2))  # it has no reply to lose
        assert await call(message({"find": "notes"}))
        with pytest.raises(ConnectionError):
            await call(message(update))

    on_pair(check)


@pytest.mark.parametrize("size", [100, 20_000])
def test_a_reply_that_is_partly_lost_ends_early_without_an_error(size) -> None:
    async def check(pair: Pair) -> None:
        stream, heard = await pair.connect(), b""
        pair.inject(LostReply("POST", times=1, partly=True))
        await stream.write(post(b"x" * size))
        while part := await stream.read():
            heard += part
        stream.close()
        assert size / 2 <= heard.count(b"x") < size

    on_pair(check)
