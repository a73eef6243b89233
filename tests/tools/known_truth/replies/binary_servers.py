"""Scripted servers of MongoDB and ZooKeeper. They have one client, so no version needs a check."""

import json
import struct
from typing import Any

import bson

from tests.tools.known_truth.replies.store import Connection

OP_REPLY, OP_QUERY, OP_MSG = 1, 2004, 2013
CREATE, GET_DATA, SET_DATA, GET_CHILDREN = 1, 4, 5, 8
NO_NODE, CONNECTION_LOSS, SESSION_MOVED = -101, -4, -118


def _typed(value: bytes | None) -> object:
    """Return the BSON value that the bytes spell, or else a text."""
    text = (value or b"").replace(b"\xff", b"~").decode()
    try:
        parsed = None if value is None else json.loads(text)
    except ValueError:
        return text
    return parsed if text == text.strip() else text


class Mongodb(Connection):
    _request = _code = 0

    def answer(self) -> bytes:
        length, self._request, _, self._code = struct.unpack("<iiii", self.take(16))
        body = self.take(length - 16)
        if self._code == OP_QUERY:
            return self._reply({"ok": 1, **self._execute({}, {})})
        end = 5 + int.from_bytes(body[5:9], "little")
        document = bson.decode(body[end + 5 :].partition(b"\0")[2]) if body[end:] else {}
        return self._reply({"ok": 1, **self._execute(bson.decode(body[5:end]), document)})

    def _execute(self, command: Any, document: Any) -> dict[str, Any]:
        if "distinct" in command:
            return {"values": [*map(_typed, self.read(0))]}
        if "find" in command and not command["filter"]:
            found = [{"_id": _typed(value)} for value in self.read(0)]
            return {"cursor": {"id": bson.Int64(0), "ns": "shoal.store", "firstBatch": found}}
        if "find" in command:
            found = [{"v": _typed(value)} for value in self.read(command["filter"]["_id"])]
            return {"cursor": {"id": bson.Int64(0), "ns": "shoal.store", "firstBatch": found}}
        if "insert" in command:
            return {"n": int(self.write(0, document["_id"]))}
        if "update" in command:
            (change,) = document["u"].values()
            return {"n": int(self.write(document["q"]["_id"], change["v"], document["q"].get("v")))}
        return {"ismaster": True, "setName": "rs", "maxWireVersion": 17}

    def _reply(self, document: dict[str, Any]) -> bytes:
        is_old = self._code == OP_QUERY
        body = struct.pack("<iqii", 0, 0, 0, 1) if is_old else bytes(5)
        body += bson.encode(document).replace(b"ab~", b"ab\xff")  # bson would not encode that
        return struct.pack("<iiii", len(body) + 16, 0, self._request, OP_REPLY if is_old else OP_MSG) + body

    def error_reply(self) -> bytes:
        return self._reply({"ok": 0, "code": self.store.rng.choice((50, 91, 10107)), "errmsg": "not now"})

    def garbled_reply(self) -> bytes:
        return self._reply({"ok": 1})


def _sized(data: bytes | None) -> bytes:
    return struct.pack("!i", -1 if data is None else len(data)) + (data or b"")


class Zookeeper(Connection):
    STATUS = bytes(68)
    _xid: int | None = None

    def answer(self) -> bytes:
        body = self.take(int.from_bytes(self.take(4)))
        if self._xid is None:
            self._xid = 0
            return _sized(struct.pack("!iiq", 0, 60_000, 1) + _sized(bytes(16)) + b"\0")
        self._xid, kind = struct.unpack_from("!ii", body)
        end = 12 + int.from_bytes(body[8:12])
        path = body[12:end]
        key = int(path[1:].partition(b"/")[2] or 0)
        if kind == GET_CHILDREN:
            names = self.read(0)
            return self._reply(struct.pack("!i", len(names)) + b"".join(map(_sized, names)))
        if kind == GET_DATA:
            values = self.fetch_element(key) if self.model == "set" else self.read(key)
            return self._reply(_sized(values[0]) + self.STATUS) if values else self._reply(b"", NO_NODE)
        if kind == CREATE:
            self.write(key, key)
            return self._reply(_sized(path))
        if kind == SET_DATA and key:
            self.write(key, int(body[end + 4 : -4]))
        return self._reply(self.STATUS)

    def _reply(self, body: bytes, error: int = 0) -> bytes:
        return _sized(struct.pack("!iqi", self._xid, 1, error) + body)

    def error_reply(self) -> bytes:
        return self._reply(b"", self.store.rng.choice((CONNECTION_LOSS, SESSION_MOVED)))

    def garbled_reply(self) -> bytes:
        return self._reply(b"")
