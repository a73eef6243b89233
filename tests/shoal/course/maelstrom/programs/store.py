"""lin-kv, polling: it asks the service lin-kv. Wrong: "copy", where each node answers from its own copy."""

import json
import select
import sys

own_copy = sys.argv[1:] == ["copy"]
name, copy, asked = "", {}, {}


def send(to, body):
    sys.stdout.write(json.dumps({"src": name, "dest": to, "body": body}) + "\n")
    sys.stdout.flush()


def answer_from_copy(body):
    key = body["key"]
    if body["type"] == "write":
        copy[key] = body["value"]
    elif key not in copy:
        return {"type": "error", "code": 20, "text": "nothing there"}
    elif body["type"] == "read":
        return {"type": "read_ok", "value": copy[key]}
    elif copy[key] != body["from"]:
        return {"type": "error", "code": 22, "text": "another value"}
    else:
        copy[key] = body["to"]
    return {"type": f"{body['type']}_ok"}


while True:
    if not select.select([sys.stdin], [], [], 0.1)[0]:
        continue
    line = sys.stdin.readline()
    if not line:
        break
    message = json.loads(line)
    source, body = message["src"], message["body"]
    if body["type"] == "init":
        name = body["node_id"]
        send(source, {"type": "init_ok", "in_reply_to": body["msg_id"]})
    elif "in_reply_to" in body:
        client, number = asked.pop(body["in_reply_to"])
        send(client, {**body, "in_reply_to": number})
    elif own_copy:
        send(source, {**answer_from_copy(body), "in_reply_to": body["msg_id"]})
    else:
        number = len(asked) + 1_000 * body["msg_id"] + int(source[1:]) * 1_000_000
        asked[number] = source, body["msg_id"]
        send("lin-kv", {**body, "msg_id": number})
