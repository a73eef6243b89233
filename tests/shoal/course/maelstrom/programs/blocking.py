"""A library in the manner of the first that people write: it reads line by line, and answers at once."""

import json
import sys


class Node:
    def __init__(self):
        self.name, self.others, self.handlers, self.last_id = "", [], {}, 0

    def on(self, kind):
        return lambda handler: self.handlers.setdefault(kind, handler)

    def send(self, to, **body):
        print(json.dumps({"src": self.name, "dest": to, "body": body}), flush=True)

    def run(self):
        for line in sys.stdin:
            message = json.loads(line)
            source, body = message["src"], message["body"]
            if body["type"] == "init":
                self.name = body["node_id"]
                self.others = [name for name in body["node_ids"] if name != self.name]
                self.send(source, type="init_ok", in_reply_to=body["msg_id"])
            elif (answer := self.handlers[body["type"]](source, body)) is not None:
                self.send(source, type=f"{body['type']}_ok", in_reply_to=body["msg_id"], **answer)
