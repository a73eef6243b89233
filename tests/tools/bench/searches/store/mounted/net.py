"""One JSON line in, one JSON line out, and files that survive a crash."""

import asyncio
import json
import os
from collections.abc import Awaitable, Callable

PORT = 7000
DATA = "/data"


idle = {}  # host -> open connections that nobody uses


async def call(host: str, message: dict, timeout: float = 0.5) -> dict:
    async def talk() -> dict:
        free = idle.setdefault(host, [])
        reader, writer = free.pop() if free else await asyncio.open_connection(host, PORT, limit=1 << 24)
        try:
            writer.write(json.dumps(message).encode() + b"\n")
            line = await reader.readline()
            if not line.endswith(b"\n"):
                raise ConnectionError("connection closed")
            reply = json.loads(line)
        except BaseException:
            writer.close()
            raise
        free.append((reader, writer))
        return reply

    return await asyncio.wait_for(talk(), timeout)


async def serve(handle: Callable[[dict], Awaitable[dict]]) -> asyncio.Server:
    async def connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while (line := await reader.readline()).endswith(b"\n"):
                writer.write(json.dumps(await handle(json.loads(line))).encode() + b"\n")
        except OSError:
            pass
        finally:
            writer.close()

    return await asyncio.start_server(connection, "0.0.0.0", PORT, limit=1 << 24)


def replace_file(name: str, text: str) -> None:
    path = os.path.join(DATA, name)
    with open(path + ".tmp", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.replace(path + ".tmp", path)
    folder = os.open(DATA, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)
