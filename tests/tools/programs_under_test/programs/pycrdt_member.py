"""A list that all members can change at any time, shared by pycrdt as its documentation shows.

python pycrdt_member.py ME OTHER ...

Every half a second a member synchronizes its document with one other: a Provider at each end of a connection.
"""

import asyncio
import json
import random
import sys

from durable import load, save
from pycrdt import Array, Doc, Provider

PORT, PAUSE_S, TIMEOUT_S = 7000, 0.5, 2.0
me, *others = sys.argv[1:]
document = Doc(client_id=random.getrandbits(32))  # drawn here: pycrdt would ask the machine for chance
items = document.get("items", type=Array)
if saved := load("/document", ""):
    document.apply_update(bytes.fromhex(saved))


class Connection:
    """What pycrdt calls a channel: messages over TCP, each after its length."""

    path = "document"

    def __init__(self, reader, writer):
        self.reader, self.writer = reader, writer

    async def send(self, message):
        self.writer.write(len(message).to_bytes(4, "big") + message)
        await self.writer.drain()

    async def recv(self):
        size = int.from_bytes(await self.reader.readexactly(4), "big")
        return await self.reader.readexactly(size)

    def __aiter__(self):
        return self

    async def __anext__(self):
        try:
            return await self.recv()
        except (asyncio.IncompleteReadError, OSError):
            raise StopAsyncIteration from None


async def synchronize(reader, writer):
    """Exchange with another member what each does not know yet."""
    try:
        async with asyncio.timeout(TIMEOUT_S), Provider(document, Connection(reader, writer)) as provider:
            await provider.synced.wait()
            await asyncio.sleep(PAUSE_S)  # the other one may still ask
    except* (OSError, TimeoutError):
        pass
    finally:
        writer.close()


async def answer(reader, writer):
    """Answer the requests of a client. See requests_as_lines.py."""
    while line := await reader.readline():
        function, _, item = json.loads(line)
        if function == "add":
            items.append(item)
            save("/document", document.get_update().hex())
        result = list(items) if function == "state" else None
        writer.write(json.dumps({"result": result, "outcome": "ok"}).encode() + b"\n")
    writer.close()


async def main():
    await asyncio.start_server(answer, port=8000)
    await asyncio.start_server(synchronize, port=PORT)
    while True:
        await asyncio.sleep(random.uniform(0.5, 1.5) * PAUSE_S)
        try:
            async with asyncio.timeout(TIMEOUT_S):
                reader, writer = await asyncio.open_connection(random.choice(others), PORT)
        except (OSError, TimeoutError):
            continue
        await synchronize(reader, writer)


asyncio.run(main())
