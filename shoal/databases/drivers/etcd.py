"""The ready client of etcd. It uses the JSON gateway of the v3 API."""

import json
from base64 import b64encode
from http import HTTPStatus
from typing import Any

from shoal.databases.drivers.http_api import HttpSession
from shoal.databases.session import (
    AccessDenied,
    OtherValue,
    Unconfirmed,
    Value,
    Write,
    decode_base64,
)

FAILED_PRECONDITION = 9
"""The gRPC status of a login while authentication is off."""


def _encoded(value: object) -> str:
    return b64encode(str(value).encode()).decode()


def _prefix_range(store: str) -> dict[str, str]:
    return {"key": _encoded(f"{store}/"), "range_end": _encoded(f"{store}0")}  # "0" follows "/"


class EtcdSession(HttpSession):
    """Keeps each element of a set, and each register, under the key STORE/NUMBER."""

    def connect(self) -> None:
        super().connect()
        if self.login.password:
            login = {"name": self.login.user, "password": self.login.password}
            response, text = self.request("POST", "/v3/auth/authenticate", json.dumps(login))
            if not text.startswith("{") or json.loads(text).get("code") != FAILED_PRECONDITION:
                self.headers["Authorization"] = _parse_reply(response.status, text)["token"]

    def has_store(self, store: str) -> bool:
        return "kvs" in self._call("kv/range", {"key": _encoded(store)})

    def create_store(self, store: str) -> None:
        self._call("kv/put", {"key": _encoded(store)})

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        keys = _prefix_range(store) if self.spec.model == "set" else {"key": _encoded(f"{store}/{key}")}
        query = {**keys, "serializable": self.consistency == "serializable"}
        if self.spec.model == "cas-register":  # this model tests transactions, so its reads use them, too
            reply = self._call("kv/txn", {"success": [{"request_range": query}]})
            found = reply["responses"][0]["response_range"]
        else:
            found = self._call("kv/range", query)
        stored = [decode_base64(pair.get("value")) for pair in found.get("kvs", ())]
        if self.spec.model == "set":
            return tuple(map(self.parse_number, stored))
        return self.parse_register(stored)

    def write(self, store: str, key: int, request: Write) -> None:
        name = _encoded(f"{store}/{request.argument if request.function == 'add' else key}")
        if request.function != "cas":
            self._call("kv/put", {"key": name, "value": _encoded(request.argument)})
            return
        old, new = map(_encoded, request.argument)
        transaction = {
            "compare": [{"key": name, "target": "VALUE", "result": "EQUAL", "value": old}],
            "success": [{"request_put": {"key": name, "value": new}}],
        }
        if not self._call("kv/txn", transaction).get("succeeded"):
            raise OtherValue

    def leads_store(self, store: str) -> bool:
        status = self._call("maintenance/status", {})
        return bool(status.get("leader") == status["header"]["member_id"])

    def _call(self, method: str, body: object) -> Any:
        response, text = self.request("POST", f"/v3/{method}", json.dumps(body))
        return _parse_reply(response.status, text)


def _parse_reply(status: int, text: str) -> Any:
    if status == HTTPStatus.BAD_REQUEST:  # etcd's status for a missing or wrong password
        raise AccessDenied(f"HTTP {status}: {text}")
    if status != HTTPStatus.OK or "header" not in (reply := json.loads(text)):
        raise Unconfirmed(f"HTTP {status}: {text}")
    return reply
