"""The ready client of Consul's key-value store."""

import json
from http import HTTPStatus
from typing import Any

from shoal.databases.drivers.http_api import HttpSession
from shoal.databases.session import (
    MemberState,
    NoEffect,
    OtherValue,
    Unconfirmed,
    Value,
    Write,
    decode_base64,
)


class ConsulSession(HttpSession):
    """Keeps each element of a set, and each register, under the key STORE/NUMBER."""

    def connect(self) -> None:
        super().connect()
        if self.login.password:
            self.headers["X-Consul-Token"] = self.login.password

    def has_store(self, store: str) -> bool:
        return bool(self._get(store))

    def create_store(self, store: str) -> None:
        self._put(store, 0)

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        if self.spec.model == "set" and may_lag:
            entries = self._get(f"{store}/", "recurse")
            return tuple(self.parse_number(decode_base64(entry.get("Value"))) for entry in entries)
        if self.spec.model == "set":
            names = self._get(f"{store}/", "keys")
            return tuple(self.parse_number(name.removeprefix(f"{store}/")) for name in names)
        return self._get_register(f"{store}/{key}")[0]

    def write(self, store: str, key: int, request: Write) -> None:
        name = f"{store}/{request.argument if request.function == 'add' else key}"
        if request.function == "cas":
            old, new = request.argument
            value, index = self._get_register(name)
            if value != old or not self._put(f"{name}?cas={index}", new):
                raise OtherValue
        elif not self._put(name, request.argument):
            raise Unconfirmed("Consul has answered false")

    def leads_store(self, store: str) -> bool:
        return self._own_statistics().get("leader") == "true"

    def read_member_state(self, store: str, *, asks_for_data: bool) -> MemberState:
        # An agent that is no server forwards all requests.
        is_server = asks_for_data and self._own_statistics().get("server") == "true"
        return super().read_member_state(store, asks_for_data=is_server)

    def _own_statistics(self) -> dict[str, str]:
        response, text = self.request("GET", "/v1/agent/self")
        if response.status != HTTPStatus.OK:
            raise NoEffect(f"HTTP {response.status}: {text}")
        return dict(json.loads(text)["Stats"]["consul"])

    def _get_register(self, name: str) -> tuple[int | None, int]:
        """Return the value of a key, and the index of its last change."""
        entries = self._get(name)
        value = self.parse_register([decode_base64(entry.get("Value")) for entry in entries])
        return value, entries[0]["ModifyIndex"] if entries else 0

    def _get(self, name: str, *options: str) -> Any:
        mode = () if self.consistency == "default" else (self.consistency,)
        response, text = self.request("GET", f"/v1/kv/{name}?{'&'.join((*options, *mode))}")
        if response.status == HTTPStatus.NOT_FOUND and "X-Consul-Index" in response.headers:
            return []
        if response.status != HTTPStatus.OK:
            raise NoEffect(f"HTTP {response.status}: {text}")
        return json.loads(text)

    def _put(self, name: str, value: int) -> bool:
        response, text = self.request("PUT", f"/v1/kv/{name}", str(value))
        if response.status != HTTPStatus.OK or text.strip() not in ("true", "false"):
            raise Unconfirmed(f"HTTP {response.status}: {text}")
        return text.strip() == "true"
