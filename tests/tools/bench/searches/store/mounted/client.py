"""Reads 'put KEY VALUE', 'get KEY' or 'scan PREFIX' from stdin, or from its arguments."""

import asyncio
import sys

from net import call

primary = None


async def request(op: str, key: str, value: str | None = None) -> str:
    global primary
    try:
        if primary is None:
            primary = (await call("view", {"op": "view"}))["primary"]
        if primary is None:
            return "ERROR no primary yet"
        reply = await call(primary, {"op": op, "key": key, "value": value}, timeout=1.0)
    except OSError as error:
        reply = {"error": repr(error)}
    if "error" in reply:
        primary = None
        return "ERROR " + reply["error"]
    return reply["value"]


loop = asyncio.new_event_loop()
for line in [" ".join(sys.argv[1:])] if sys.argv[1:] else sys.stdin:
    print(loop.run_until_complete(request(*line.split())), flush=True)
