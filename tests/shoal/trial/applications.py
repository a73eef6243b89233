"""The parts from which tests build small applications: a store, its client, a web service and workers."""

import asyncio
import itertools
import signal
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from weakref import WeakKeyDictionary

from shoal.node.programs.resolve import NameNotResolved, address_of
from tests.shoal.trial.simulated import Service, SimulatedProject, now

WORK_S = 0.002
"""Each step takes some time, so that calls have an order."""
UNREAD = b"\x01\xf2\xf3\xf4 "
"""Begins each message of a protocol that Shoal cannot read."""
_numbers = itertools.count(10**6)
_received = WeakKeyDictionary()
"""What each stream has received after its last line."""


def new_name():
    return str(next(_numbers))


async def read_line(stream):
    received = _received.pop(stream, b"")
    while b"\r\n" not in received:
        if not (more := await stream.read()):
            raise ConnectionResetError
        received += more
    line, _, _received[stream] = received.partition(b"\r\n")
    return line


async def serve(process, port, handle, ended, *beside):
    """Serve connections until the future ``ended`` gets an exit code. ``beside`` run in the background."""

    async def talk(stream):
        with closing(stream), suppress(OSError):
            await handle(stream)

    async def accept():
        with closing(process.sandbox.listen_tcp("0.0.0.0", port)) as listener:
            while True:
                tasks.append(process.start(talk, await listener.accept()))

    tasks = [process.start(work) for work in (accept, *beside)]
    try:
        return await ended
    finally:
        for task in tasks:
            task.cancel()


class Commands:
    """Some commands of Redis, whose keys hold lists, and whose replies are numbers."""

    def __init__(self, data):
        self.data = data

    def values(self, key):
        if self.data.get(("expiry", key), now() + 1) <= now():
            self.unlink(key)
        return self.data.setdefault(key, [])

    def llen(self, key):
        return len(self.values(key))

    def rpush(self, key, value):
        self.values(key).append(value)
        return 1

    lpush = rpush

    def incr(self, key):
        self.values(key).append(1)
        return self.llen(key)

    def sadd(self, key, value):
        return int(value not in self.values(key) and self.rpush(key, value))

    def set(self, key, value, *options):
        return int(
            not self.values(key) and self.rpush(key, value) and (not options or self.expire(key, options[-1]))
        )

    def expire(self, key, seconds):
        self.data["expiry", key] = now() + int(seconds)
        return 1

    def unlink(self, key):
        self.data.pop(("expiry", key), None)
        return len(self.data.pop(key, ()))

    def lindex(self, key):
        return next(iter(self.values(key)), 0)

    def lpop(self, key):
        return self.values(key).pop(0) if self.values(key) else 0

    def lrem(self, key, value):
        self.data[key] = [other for other in self.values(key) if other != value]
        return 1

    def eval(self, order):
        return self.rpush("charges", order) and self.rpush("jobs", order)

    def lrange(self, key):
        """Return the largest value, which is negated if the list holds a value twice."""
        values = self.values(key)
        return max(map(int, values), default=0) * (1 if len(set(values)) == len(values) else -1)

    def blmove(self, source, target):
        if value := self.lpop(source):
            self.rpush(target, value)
        return value

    lmove = blmove


async def store(process, data, port=6379):
    commands, ended = Commands(data), asyncio.Future()

    async def handle(stream):
        while True:
            first = await read_line(stream)
            if first.startswith(UNREAD):
                prefix, words = UNREAD, first.split()[1:]
            else:
                prefix, words = b"", [await read_line(stream) for _ in range(2 * int(first[1:]))][1::2]
            verb, *arguments = (word.decode() for word in words)
            await asyncio.sleep(WORK_S)
            for _ in range(20 if verb == "BLMOVE" else 0):
                if not commands.llen(arguments[0]):
                    await asyncio.sleep(0.05)
            if verb == "BLMOVE" and stream.is_readable:  # the worker has gone
                return
            result = getattr(commands, verb.rpartition(".")[2].lower())(*arguments)
            if not verb.startswith("ONEWAY."):
                await stream.write(prefix + f":{result}\r\n".encode())

    process.signals.on(signal.SIGTERM, lambda: ended.set_result(0))
    return await serve(process, port, handle, ended)


@dataclass
class Client:
    """A client of a store. Its defaults are right, and each option adds a habit of some real client."""

    process: object
    host: str = "db"
    timeout_s: float | None = 2.0
    connect_timeout_s: float | None = 1.0
    attempts: int = 1
    pause_s: float = 0.2
    is_unread: bool = False
    keeps_connection: bool = False
    keeps_after: tuple = ()
    """The errors after which it goes on using its connection."""
    keeps_address: bool = False
    _stream: object = None
    _address: str = ""

    async def __call__(self, *words):
        for _ in range(self.attempts - 1):
            with suppress(OSError):
                return await self._call_once(words)
            await asyncio.sleep(self.pause_s)
        return await self._call_once(words)

    async def _connect(self):
        async with asyncio.timeout(self.connect_timeout_s):
            if not (self.keeps_address and self._address):
                try:
                    self._address = await address_of(self.process, self.host)
                except NameNotResolved:
                    raise ConnectionError(f"{self.host} is unknown") from None
            return await self.process.sandbox.connect_tcp(self._address, 6379)

    async def _call_once(self, words):
        await asyncio.sleep(WORK_S)
        stream, self._stream, is_kept = self._stream or await self._connect(), None, False
        message = f"*{len(words)}\r\n" + "".join(f"${len(str(word))}\r\n{word}\r\n" for word in words)
        unread = UNREAD + " ".join(map(str, words)).encode() + b"\r\n"
        try:
            async with asyncio.timeout(self.timeout_s):
                await stream.write(unread if self.is_unread else message.encode())
                reply = b":0" if words[0].startswith("ONEWAY.") else await read_line(stream)
            is_kept = self.keeps_connection
        except self.keeps_after:
            is_kept = True
            raise
        finally:
            if is_kept and self._stream is None:
                self._stream = stream
            else:
                stream.close()
        await asyncio.sleep(WORK_S)
        return int(reply.partition(b":")[2])


class Web:
    """POST /notes/NAME adds a note, and GET counts the notes of that name. Subclasses change the habits."""

    drain_s = 2.0

    def __init__(self, process, volume, **habits):
        self.process, self.volume, self.ended = process, volume, asyncio.Future()
        self.db = Client(process, **habits)

    @classmethod
    def service(cls, restart="always", *, has_health_check=False, **habits):
        return Service(
            lambda process, volume: cls(process, volume, **habits).run(), restart, has_health_check
        )

    async def run(self):
        loop = asyncio.get_running_loop()
        self.process.signals.on(signal.SIGTERM, lambda: loop.call_later(self.drain_s, self.exit, 0))
        await self.start()
        return await serve(self.process, 80, self.handle, self.ended, self.background)

    def exit(self, code):
        if not self.ended.done():
            self.ended.set_result(code)

    async def handle(self, stream):
        method, path, _ = (await read_line(stream)).decode().split()
        while await read_line(stream):
            pass
        await asyncio.sleep(WORK_S)
        try:
            status, body = 200, str(await getattr(self, method.lower())(path.rpartition("/")[2]) or 0)
        except FileExistsError:
            status, body = 409, "0"
        except OSError:
            status, body = 503, "0"
            self.on_error()
        await asyncio.sleep(WORK_S)
        await stream.write(
            f"HTTP/1.1 {status} X\r\nContent-Length: {len(body) + 2}\r\n\r\n{body}\r\n".encode()
        )

    async def start(self):
        pass

    async def background(self):
        pass

    def on_error(self):
        pass

    async def post(self, name):
        await self.db("RPUSH", name, "a-note-of-some-length")

    async def get(self, name):
        return await self.db("LLEN", name)

    async def delete(self, name):
        await self.db("UNLINK", name)


class Idempotent(Web):
    async def post(self, name):
        await self.db("SADD", name, "a-note-of-some-length")


class Queueing(Web):
    async def post(self, name):
        await self.db("RPUSH", "jobs", name)


def worker(write="SADD", *, redelivers_after_s=0.0, work_s=0.5, gives_up=None, restart="always", **habits):
    """Return a worker that adds the notes. ``gives_up`` has a count of failures, and an exit code or None."""

    async def program(process, volume):
        db, failures, started = Client(process, keeps_connection=True, **habits), 0, now()
        while not gives_up or failures < gives_up[0]:
            try:
                name = await db("LINDEX", "taken") if now() >= started + redelivers_after_s else 0
                failures = 0 if name else failures
                if name := name or await db("BLMOVE", "jobs", "taken"):
                    await asyncio.sleep(work_s)
                    await db(write, name, "a-note-of-some-length")
                    if redelivers_after_s < float("inf"):
                        await db("LREM", "taken", name)
                failures = 0
            except OSError:
                failures += 1
                await asyncio.sleep(1)
        return await asyncio.Future() if gives_up[1] is None else gives_up[1]

    return Service(program, restart)


async def wait_for_ever(process, volume):
    await asyncio.Future()


async def request(connect, method, name, timeout_s=5.0):
    await asyncio.sleep(0.05)
    async with asyncio.timeout(timeout_s):
        with closing(await connect()) as stream:
            await stream.write(f"{method} /notes/{name} HTTP/1.1\r\nHost: web\r\n\r\n".encode())
            lines = [await read_line(stream) for _ in range(4)]
    if b" 200 " not in lines[0]:
        raise ConnectionError(lines[0])
    return int(lines[3])


async def add_and_count(connect, polls=1, timeout_s=5.0):
    await asyncio.sleep(0.6)
    await request(connect, "POST", name := new_name(), timeout_s)
    for _ in range(polls):
        if count := await request(connect, "GET", name, timeout_s):
            break
        await asyncio.sleep(0.3)
    assert count == 1, f"{count} notes"


def notes(web, tests=add_and_count, others=None, **keys):
    return SimulatedProject({"db": Service(store), **(others or {}), "web": web}, tests, **keys)


def jobs(worker, others=None, **keys):
    return notes(
        Queueing.service(), partial(add_and_count, polls=12), {"worker": worker, **(others or {})}, **keys
    )
