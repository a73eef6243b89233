"""Sends each line "METHOD PATH [BODY]" to the key-value store of the local Consul, and prints the answer."""

import http.client
import json
import sys

server = http.client.HTTPConnection("127.0.0.1", 8500)


def answer(method: str, path: str, body: str | None = None) -> str:
    server.request(method, f"/v1/kv/{path}", body)
    reply = server.getresponse()
    text = " ".join(reply.read().decode().split())
    if reply.status == http.client.NOT_FOUND:
        return ""
    if reply.status != http.client.OK:
        return f"error: {text}"
    if method == "PUT":
        return "OK" if text == "true" else f"error: {text}"
    if "keys" in path:
        return " ".join(key.split("/")[1] for key in json.loads(text))
    return text


for line in sys.stdin:
    try:
        print(answer(*line.split()), flush=True)
    except OSError as error:
        server.close()
        print("error:", error, flush=True)
