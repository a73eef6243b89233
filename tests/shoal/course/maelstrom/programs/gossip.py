"""broadcast, with asyncio: values go to the neighbours again and again, until these have confirmed them.

Each node keeps its values in a file. Wrong: "once" (it sends only once), "storm" (it does not remember what
it knows), "memory" (it has no file, so a crash takes what nobody else has yet), "invent".
"""

import asyncio
import json
import os
import sys

how = sys.argv[1] if len(sys.argv) > 1 else ""
name, neighbours, known, missing = "", [], set(), {}
if how != "memory" and os.path.exists("values"):
    with open("values") as file:
        known.update(int(line) for line in file)


def send(to, **body):
    print(json.dumps({"src": name, "dest": to, "body": body}), flush=True)


def learn(values, source):
    new = set(values) if how == "storm" else set(values) - known
    known.update(new)
    if how != "memory":
        with open("values", "a") as file:
            file.writelines(f"{value}\n" for value in new)
    if new:
        for other in neighbours:
            if other != source or how == "storm":
                missing[other].update(new)
                send(other, type="gossip", values=sorted(new))


def handle(source, body):
    global name, neighbours
    kind = body["type"]
    reply = {"type": f"{kind}_ok", "in_reply_to": body.get("msg_id")}
    if kind == "init":
        name = body["node_id"]
        send(source, **reply)
    elif kind == "topology":
        neighbours = body["topology"][name]
        missing.update({other: set(known) for other in neighbours})
        send(source, **reply)
    elif kind == "broadcast":
        learn([body["message"]], source)
        send(source, **reply)
    elif kind == "read":
        send(source, **reply, messages=[*sorted(known), *([10**9] if how == "invent" else [])])
    elif kind == "gossip":
        learn(body["values"], source)
        send(source, type="heard", values=body["values"])
    elif kind == "heard":
        missing.get(source, set()).difference_update(body["values"])


async def repeat():
    while how != "once":
        await asyncio.sleep(0.5)
        for other, values in missing.items():
            if values:
                send(other, type="gossip", values=sorted(values))


async def main():
    repeating = asyncio.create_task(repeat())
    loop = asyncio.get_running_loop()
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        message = json.loads(line)
        handle(message["src"], message["body"])
    repeating.cancel()


asyncio.run(main())
