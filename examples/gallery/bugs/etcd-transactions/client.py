"""A client of etcd that stays alive. It answers each line `write VALUE` or `read` with one line."""

import json
import sys
from base64 import b64decode, b64encode
from http.client import HTTPConnection

KEY = b64encode(b"register").decode()
server = HTTPConnection("db", 2379, timeout=1)


def transact(operation: dict) -> dict:
    """Send a transaction of one operation to the JSON gateway, and return the operation's response."""
    server.request("POST", "/v3/kv/txn", json.dumps({"success": [operation]}).encode())
    return json.load(server.getresponse())["responses"][0]


for request in sys.argv[1:] or sys.stdin:
    match request.split():
        case ["write", value]:
            transact({"request_put": {"key": KEY, "value": b64encode(value.encode()).decode()}})
            print("OK", flush=True)
        case ["read"]:
            found = transact({"request_range": {"key": KEY, "serializable": True}})["response_range"]
            print(*(b64decode(pair["value"]).decode() for pair in found.get("kvs", ())), flush=True)
