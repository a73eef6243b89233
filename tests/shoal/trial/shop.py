"""A project like examples/buggy-shop, with its four bugs. Here, `web` is the proxy, and `api` the shop."""

import asyncio
import signal
from contextlib import closing, suppress
from unittest import mock

from shoal.node.programs.resolve import NameNotResolved, address_of
from shoal.runs.checks.automatic.comeback import ComebackCheck
from tests.shoal.trial.applications import Client, new_name, read_line, serve, store
from tests.shoal.trial.simulated import Service, SimulatedProject

START_S = 3.0
"""Each start of the project takes this much longer, as real hosts do."""


async def serve_http(process, answer, drain_s=0.0):
    async def handle(stream):
        method, path, _ = (await read_line(stream)).decode().split()
        while await read_line(stream):
            pass
        try:
            status, body = 200, str(await answer(method, path))
        except OSError:
            status, body = 503, "0"
        await stream.write(
            f"HTTP/1.1 {status} X\r\nContent-Length: {len(body) + 2}\r\n\r\n{body}\r\n".encode()
        )

    ended = asyncio.Future()
    process.signals.on(signal.SIGTERM, lambda: ended.get_loop().call_later(drain_s, ended.set_result, 0))
    return await serve(process, 80, handle, ended)


async def call(connect, method, path, timeout_s):
    await asyncio.sleep(0.005)
    async with asyncio.timeout(timeout_s):
        with closing(await connect()) as stream:
            await stream.write(f"{method} {path} HTTP/1.1\r\nHost: web\r\n\r\n".encode())
            lines = [await read_line(stream) for _ in range(4)]
    await asyncio.sleep(0.005)
    if b" 200 " not in lines[0]:
        raise ConnectionError(lines[0])
    return int(lines[3])


async def proxy(process, volume):
    try:
        address = await address_of(process, "api")
    except NameNotResolved:
        return 1

    async def connect():
        async with asyncio.timeout(0.5):
            return await process.sandbox.connect_tcp(address, 80)

    return await serve_http(process, lambda *request: call(connect, *request, 60), drain_s=1.0)


async def api(process, volume):
    def db(timeout_s, **habits):
        return Client(process, timeout_s=timeout_s, connect_timeout_s=timeout_s, **habits)

    async def answer(method, path):
        _, page, *order = path.split("/")
        if method == "POST":
            return await db(0.5, attempts=3, pause_s=0)("EVAL", *order)
        if page:
            return await db(1)("LRANGE", page)
        with suppress(OSError):
            await db(None)("RPUSH", "visits", new_name())
        return 0

    return await serve_http(process, answer)


async def worker(process, volume):
    db = Client(process, timeout_s=3, keeps_connection=True, keeps_after=(OSError,))
    while True:
        try:
            await db("BLMOVE", "jobs", "shipped")
        except OSError:
            await asyncio.sleep(1)


async def check_shop(connect):
    async def front_page():
        await call(connect, "GET", "/", 3)

    async def nobody_pays_twice():
        assert await call(connect, "GET", "/charges", 3) >= 0

    async def an_order_is_shipped():
        await call(connect, "POST", f"/orders/{(order := new_name())}", 3)
        await asyncio.sleep(2)
        assert abs(await call(connect, "GET", "/shipped", 3)) >= int(order)

    await asyncio.sleep(0.5)
    failures = []
    for test in (front_page, nobody_pays_twice, an_order_is_shipped):
        try:
            await test()
        except AssertionError, OSError:
            failures.append(test.__name__)
    assert not failures, failures


class Shop(SimulatedProject):
    def __init__(self):
        programs = {"db": store, "api": api, "worker": worker, "web": proxy}
        super().__init__({name: Service(program) for name, program in programs.items()}, check_shop, hosts=3)

    def tried(self, *patterns, **options):
        # A live run does not watch each restarted server until `--settle` is over, as a simulation does.
        with mock.patch.object(ComebackCheck, "_is_watched_until_due", False):
            return super().tried(*patterns, **{"settle_s": 30.0, "outage_s": 60.0, "copies": 5} | options)

    async def _create_containers(self, *arguments):
        await asyncio.sleep(START_S)
        await super()._create_containers(*arguments)
