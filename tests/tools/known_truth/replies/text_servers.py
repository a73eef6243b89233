"""Scripted servers of Redis, etcd, Consul and NATS. They have one client, so no version needs a check."""

import json
from base64 import b64decode, b64encode
from typing import Any

from tests.tools.known_truth.replies.store import Connection


def _base64(value: bytes | None) -> str:
    return b64encode(value or b"").decode()


def _name(prefix: str, value: bytes | None) -> str:
    return prefix + (value or b"").decode(errors="replace")


class Redis(Connection):
    def answer(self) -> bytes:
        words = [self.take(int(self.take_line()[1:]) + 2)[:-2] for _ in range(int(self.take_line()[1:]))]
        match words:
            case [b"AUTH" | b"SAVE", *_]:
                return b"+OK\r\n"
            case [b"CLUSTER", *_]:
                return b"-ERR This instance has cluster support disabled\r\n"
            case [b"ROLE"]:
                return b"*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"
            case [b"LLEN" | b"WAIT", *_]:
                return b":1\r\n"  # each final read dequeues, and a replica has each write
            case [b"GET" | b"LPOP", name]:
                return self._encode(next(iter(self.read(self._key(name))), None))
            case [b"SMEMBERS" | b"LRANGE", name, *_]:
                values = self.read(self._key(name))
                return b"*%d\r\n" % len(values) + b"".join(map(self._encode, values))
            case [b"EVAL", _, _, name, old, new]:
                return b"+OK\r\n" if self.write(self._key(name), int(new), int(old)) else b"$-1\r\n"
        self.write(self._key(words[1]), int(words[2]))
        return b"+OK\r\n" if words[0] == b"SET" else b":1\r\n"

    def _key(self, name: bytes) -> int:
        return int(name.partition(b":")[2])

    def _encode(self, value: bytes | None) -> bytes:
        if value is None:
            return b"$-1\r\n"
        if value.startswith(b"[") and value.endswith(b"]"):
            return b"*1\r\n" + self._encode(value[1:-1])
        return b"$%d\r\n%s\r\n" % (len(value), value)

    def error_reply(self) -> bytes:
        return b"-%s not now\r\n" % self.store.rng.choice((b"LOADING", b"BUSY", b"OOM", b"ERR"))

    def garbled_reply(self) -> bytes:
        return b"?what\r\n"


class _Http(Connection):
    _is_chunked = False

    def take_request(self) -> tuple[str, str, bytes]:
        method, path, _ = self.take_line().decode().split()
        headers = dict(line.lower().split(b": ", 1) for line in iter(self.take_line, b""))
        return method, path, self.take(int(headers.get(b"content-length", 0)))

    def respond(self, body: object, status: str = "200 OK") -> bytes:
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        head = f"HTTP/1.1 {status}\r\nX-Consul-Index: 1\r\n".encode()
        self._is_chunked = not self._is_chunked
        if self._is_chunked and data:
            return head + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(data), data)
        return head + b"Content-Length: %d\r\n\r\n%s" % (len(data), data)

    def error_reply(self) -> bytes:
        return self.respond({"error": "no leader"}, "503 Service Unavailable")

    def garbled_reply(self) -> bytes:
        return self.respond(b"<html>")


class Etcd(_Http):
    def answer(self) -> bytes:
        return self.respond({"header": {}, **self._execute(json.loads(self.take_request()[2]))})

    def _execute(self, request: Any, old: int | None = None) -> dict[str, Any]:
        if "compare" in request:
            old = int(b64decode(request["compare"][0]["value"]))
            return self._execute(request["success"][0]["request_put"], old)
        if "success" in request:
            return {"responses": [{"response_range": self._execute(request["success"][0]["request_range"])}]}
        key = int(b64decode(request["key"]).partition(b"/")[2] or 0)
        if "value" in request:
            return {"succeeded": True} if self.write(key, int(b64decode(request["value"])), old) else {}
        pairs = [{"value": _base64(value)} if value else {} for value in self.read(key)]
        return {"kvs": pairs} if pairs else {}


class Consul(_Http):
    def answer(self) -> bytes:
        method, path, body = self.take_request()
        store, key = path.removeprefix("/v1/kv/").partition("?")[0].split("/")
        if method == "PUT":
            return self.respond(self.write(int(key), int(body)))
        if not (values := self.read(int(key or 0))):
            return self.respond(b"", "404 Not Found")
        if "recurse" in path:
            return self.respond([{"Value": _base64(value) or None} for value in values])
        if self.model == "set":
            return self.respond([_name(f"{store}/", value) for value in values])
        return self.respond([{"Value": _base64(values[0]) or None, "ModifyIndex": 1}])


class Nats(Connection):
    greeting = b'INFO {"jetstream":true,"headers":true,"max_payload":1048576}\r\n'
    _inbox = _subscription = b""

    def answer(self) -> bytes:
        match self.take_line().split():
            case [b"PING"]:
                return b"PONG\r\n"
            case [b"SUB", *_, subscription]:
                self._subscription = subscription
            case [b"PUB" | b"HPUB", subject, inbox, *sizes]:
                self._inbox, body = inbox, self.take(int(sizes[-1]) + 2).rpartition(b"\r\n\r\n")[2]
                return self._message(json.dumps(self._execute(subject.decode(), json.loads(body))).encode())
        return b""

    def _execute(self, subject: str, body: Any) -> object:
        last = subject.rpartition(".")[2]
        if ".STREAM.INFO." in subject:
            names = [_name(f"{last}.", value) for value in self.read(0)] if self.model == "set" else []
            return {"state": {"subjects": dict.fromkeys(names, 1), "num_subjects": len(names)}}
        if ".MSG.GET." in subject:
            key = int(body["last_by_subj"].rpartition(".")[2])
            if not (values := self.fetch_element(key) if self.model == "set" else self.read(key)):
                return {"error": {"err_code": 10037}}
            return {"message": {"seq": 1, **({"data": _base64(values[0])} if values[0] else {})}}
        self.write(int(last), body)
        return {"seq": 1}

    def _message(self, data: bytes) -> bytes:
        return b"MSG %s %s %d\r\n%s\r\n" % (self._inbox, self._subscription, len(data), data)

    def error_reply(self) -> bytes:
        return self._message(b'{"error":{"err_code":10008,"description":"temporarily unavailable"}}')

    def garbled_reply(self) -> bytes:
        return self._message(b"<html>")
