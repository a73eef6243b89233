"""A store and its client for each protocol. All offer the commands of tests.shoal.trial.applications."""

import asyncio
import signal
import struct
from contextlib import closing

from shoal.node.programs.resolve import NameNotResolved, address_of
from tests.shoal.trial import applications as app

PROTOCOLS = ("redis", "unread", "http", "sql")
COMMANDS = {
    "append": "RPUSH",
    "add": "SADD",
    "read": "LINDEX",
    "tidy": "LREM",
    "count": "LLEN",
    "drop": "UNLINK",
}
STATEMENTS = {
    "append": "INSERT INTO notes VALUES ('{}')",
    "add": "UPDATE marks SET done = '{}'",
    "read": "SELECT value FROM settings WHERE name = '{}'",
    "tidy": "DELETE FROM drafts WHERE name = '{}'",
    "count": "SELECT total FROM totals WHERE name = '{}'",
    "drop": "DELETE FROM totals WHERE name = '{}'",
}
READS = ("read", "count")


def kind_of(call, protocol):
    """Return the words by which a finding names a call."""
    if protocol == "sql":
        return STATEMENTS[call].split()[0]
    return {"redis": COMMANDS[call], "http": f"/{call}", "unread": ""}[protocol]


def host_of(protocol):
    return "db" if protocol == "redis" else "store"


def words_of(call, key):
    value = ["a-note-of-some-length"] if call in ("append", "add") else ["x"] * (call == "tidy")
    return COMMANDS[call], key, *value


async def send(process, protocol, call, key):
    """Make a call, and return its result. Raises OSError."""
    if protocol in ("redis", "unread"):
        return await app.Client(process, host_of(protocol), is_unread=protocol == "unread")(
            *words_of(call, key)
        )
    await asyncio.sleep(app.WORK_S)
    try:
        async with asyncio.timeout(1.0):
            address = await address_of(process, "store")
            stream = await process.sandbox.connect_tcp(address, 80 if protocol == "http" else 5432)
    except NameNotResolved:
        raise ConnectionError("store is unknown") from None
    with closing(stream):
        async with asyncio.timeout(2.0):
            result = await (_ask_http if protocol == "http" else _ask_sql)(stream, call, key)
    await asyncio.sleep(app.WORK_S)
    return result


def server(protocol):
    async def program(process, data):
        async def execute(call, key):
            await asyncio.sleep(app.WORK_S)
            verb, *arguments = words_of(call, key)
            return getattr(app.Commands(data), verb.lower())(*arguments)

        ended, answer = asyncio.Future(), _answer_http if protocol == "http" else _answer_sql
        process.signals.on(signal.SIGTERM, lambda: ended.set_result(0))
        return await app.serve(
            process, 80 if protocol == "http" else 5432, lambda peer: answer(peer, execute), ended
        )

    return app.store if protocol == "unread" else program


async def _ask_http(stream, call, key):
    await stream.write(
        f"{'GET' if call in READS else 'POST'} /{call}?{key} HTTP/1.1\r\nHost: a\r\n\r\n".encode()
    )
    if b" 200 " not in await app.read_line(stream):
        raise ConnectionError("the store has failed")
    return int([await app.read_line(stream) for _ in range(3)][-1])


async def _answer_http(stream, execute):
    target = (await app.read_line(stream)).decode().split()[1]
    while await app.read_line(stream):
        pass
    body = f"{await execute(*target[1:].split('?'))}\r\n"
    await stream.write(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


def message(tag, body):
    return tag + struct.pack("!I", len(body) + 4) + body


READY = message(b"Z", b"I")


async def read_segment(stream):
    if not (data := await stream.read()):
        raise ConnectionResetError
    return data


async def _ask_sql(stream, call, key):
    """Speak the simple query protocol of PostgreSQL. Each message is small enough for one segment."""
    await stream.write(message(b"", struct.pack("!I", 3 << 16) + b"user\0app\0\0"))
    await read_segment(stream)
    await stream.write(message(b"Q", STATEMENTS[call].format(key).encode() + b"\0"))
    return int((await read_segment(stream))[5:].partition(b"\0")[0].split()[-1])


async def _answer_sql(stream, execute):
    await read_segment(stream)
    await stream.write(message(b"R", bytes(4)) + READY)
    start, key, end = (await read_segment(stream))[5:-1].decode().split("'")
    call = next(call for call, statement in STATEMENTS.items() if statement == f"{start}'{{}}'{end}")
    await stream.write(message(b"C", f"{start.split()[0]} {await execute(call, key)}\0".encode()) + READY)
