"""lin-kv on one node, in memory only: a crash takes all values. It logs each write, with hostile text."""

import sys

from blocking import Node

node, values = Node(), {}


@node.on("write")
def write(source, body):
    values[body["key"]] = body["value"]
    print("stored", body["key"], end=" ", file=sys.stderr, flush=True)
    print("<img src=x onerror=alert(1)>\x1b[2J", file=sys.stderr, flush=True)
    return {}


@node.on("read")
def read(source, body):
    return {"value": values.get(body["key"])}


@node.on("cas")
def cas(source, body):
    node.send(source, type="error", code=10, in_reply_to=body["msg_id"])


node.run()
