"""The ready client of NATS JetStream. It uses nats-py, on an event loop of its own."""

import asyncio
import json
import socket
from collections.abc import Coroutine, Sequence
from itertools import batched
from typing import Any

from nats import errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.api import Header

from shoal.databases.session import (
    AccessDenied,
    MemberState,
    NoEffect,
    OtherValue,
    Session,
    StoreMissing,
    Unconfirmed,
    Value,
    Write,
    decode_base64,
)
from shoal.system.machine.timeouts import NO_ANSWER

NO_MESSAGE, NO_STREAM, WRONG_LAST_SEQUENCE = (10037,), (10059,), (10071, 10164)
"""Values of `err_code` (nats-server: server/errors.json)."""
REPLICAS_USUAL, REPLICAS_MAX = 3, 5
CLOSED_POLL_S = 0.02
NOT_FOR_ACCOUNT = 10039
"""The user's account has no JetStream, as the system account never has."""
FETCH_BATCH = 200
"""How many messages a final read asks for at once."""


class _TunnelLoop(asyncio.SelectorEventLoop):
    """An event loop whose only connection is a socket that is already open."""

    def __init__(self, tunnel: socket.socket) -> None:
        super().__init__()
        self._tunnel = tunnel

    async def create_connection(self, protocol_factory: Any, *_address: Any, **_options: Any) -> Any:
        return await super().create_connection(protocol_factory, sock=self._tunnel)


async def _ignore_error(_: Exception) -> None:
    """Replace the driver's log of errors. The requests report them."""


class NatsSession(Session):
    """Keeps each element of a set, and each register, as the last message of the subject STORE.NUMBER."""

    has_own_timeout = True
    fault_errors = (errors.Error,)

    def connect(self) -> None:
        tunnel, login = self.tunnels.open(), self.login
        greeting, end, _ = tunnel.recv(1 << 16, socket.MSG_PEEK).partition(b"\r\n")
        if not (end and greeting.startswith(b"INFO ")):
            raise ConnectionError("the server has not greeted as NATS does")
        self._server_info = json.loads(greeting.removeprefix(b"INFO "))
        runner = self.cleanup.enter_context(asyncio.Runner(loop_factory=lambda: _TunnelLoop(tunnel)))
        self._loop, self._client = runner.get_loop(), Client()
        self.cleanup.callback(lambda: runner.run(self._client.close()))
        connecting = self._client.connect(
            error_cb=_ignore_error,
            allow_reconnect=False,
            user=login.user or None,
            password=login.password if login.user else None,
            token=None if login.user else login.password or None,
        )
        try:
            runner.run(self._require_handshake(connecting))
        except ValueError:  # nats-py splits a refusal that may end before its text
            raise ConnectionError("the server has closed the connection") from None
        except errors.Error as error:
            if self._server_info.get("auth_required"):
                raise AccessDenied(str(error)) from None
            raise

    async def _require_handshake(self, connecting: Coroutine[Any, Any, None]) -> None:
        """Connect. An older driver overlooks a handshake that was cut off, and then reads in a busy loop."""
        await connecting
        if not self._client.is_connected:
            for task in asyncio.all_tasks() - {asyncio.current_task()}:
                task.cancel()
            raise ConnectionError("the server has closed the connection")

    async def _replies_unless_closed(self, requests: Sequence[Coroutine[Any, Any, Msg]]) -> list[Msg]:
        """End requests when the connection ends. The driver would wait for their timeout.

        This polls, because older drivers do not call `closed_cb` if the server ends the connection.
        """
        asking = asyncio.gather(*requests, return_exceptions=True)
        while not (await asyncio.wait([asking], timeout=CLOSED_POLL_S))[0]:
            if self._client.is_closed:
                asking.cancel()
        messages = []
        for reply in asking.result():
            if isinstance(reply, BaseException):
                raise reply
            messages.append(reply)
        return messages

    def has_store(self, store: str) -> bool:
        try:
            if not self._server_info.get("jetstream"):
                raise ConnectionError("the server has no JetStream: start it with --jetstream")
            return self._stream_state(store, {}, tolerated=NO_STREAM) is not None
        except _NoJetStream as error:
            raise AccessDenied(str(error)) from None

    def create_store(self, store: str) -> None:
        servers = self.spec.server_count
        if servers == 1 and "cluster" in self._server_info:
            servers = REPLICAS_USUAL
        stream = {
            "name": store,
            "subjects": [f"{store}.*"],
            "storage": "file",
            "num_replicas": min(servers, REPLICAS_MAX),
        }
        self._request(f"$JS.API.STREAM.CREATE.{store}", stream)

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        if self.spec.model != "set":
            return self._get_register(store, key)[0]
        listed = self._list_elements(store)
        if not may_lag:
            return listed
        # The index of subjects outlives a message whose checksum is wrong.
        fetched: list[int] = []
        for numbers in batched(listed, FETCH_BATCH, strict=False):
            queries = [{"last_by_subj": f"{store}.{number}"} for number in numbers]
            replies = self._request_all(f"$JS.API.STREAM.MSG.GET.{store}", queries, NO_MESSAGE)
            fetched += [self._parse_message(reply) for reply in replies if reply is not None]
        return tuple(fetched)

    def _list_elements(self, store: str) -> tuple[int, ...]:
        subjects: dict[str, int] = {}
        while True:  # a reply lists at most 100,000 subjects
            state = self._stream_state(store, {"subjects_filter": f"{store}.*", "offset": len(subjects)})
            page = state.get("subjects") or {}
            subjects |= {subject: self.parse_number(subject.removeprefix(f"{store}.")) for subject in page}
            if not page or len(subjects) >= state["num_subjects"]:
                return tuple(subjects.values())

    def leads_store(self, store: str) -> bool:
        return bool(self.read_member_state(store, asks_for_data=False).leads)

    def read_member_state(self, store: str, *, asks_for_data: bool) -> MemberState:
        cluster = self._request(f"$JS.API.STREAM.INFO.{store}", {}).get("cluster", {})
        own_name = self._server_info.get("server_name")
        is_leader = cluster.get("leader") == own_name
        is_replica = any(replica["name"] == own_name for replica in cluster.get("replicas") or ())
        return MemberState(("",) if is_leader else (), is_leader or is_replica)

    def write(self, store: str, key: int, request: Write) -> None:
        subject = f"{store}.{request.argument if request.function == 'add' else key}"
        if request.function != "cas":
            self._request(subject, request.argument)
            return
        old, new = request.argument
        value, sequence = self._get_register(store, key)
        condition = {Header.EXPECTED_LAST_SUBJECT_SEQUENCE.value: str(sequence)}
        if value != old or self._request(subject, new, WRONG_LAST_SEQUENCE, condition) is None:
            raise OtherValue

    def _get_register(self, store: str, key: int) -> tuple[int | None, int]:
        """Return the last value of a subject, and its sequence number."""
        query = {"last_by_subj": f"{store}.{key}"}
        if (reply := self._request(f"$JS.API.STREAM.MSG.GET.{store}", query, NO_MESSAGE)) is None:
            # The server gives this code for any error of its storage, so its index must agree.
            if self._stream_state(store, {"subjects_filter": f"{store}.{key}"}).get("subjects"):
                raise NoEffect("the stream has a message for this key, but has not returned it")
            return None, 0
        return self._parse_message(reply), reply["message"]["seq"]

    def _parse_message(self, reply: Any) -> int:
        return self.parse_number(decode_base64(reply["message"].get("data")))

    def _stream_state(self, store: str, query: object, tolerated: tuple[int, ...] = ()) -> Any:
        if (reply := self._request(f"$JS.API.STREAM.INFO.{store}", query, tolerated)) is None:
            return None
        if "cluster" in reply and not reply["cluster"].get("leader"):  # then any replica answers
            raise NoEffect("the stream has no leader")
        return reply["state"]

    def _request(
        self,
        subject: str,
        body: object,
        tolerated: tuple[int, ...] = (),
        headers: dict[str, str] | None = None,
    ) -> Any:
        """Send a request, and return its reply; None if that is an error with a code in ``tolerated``."""
        return self._request_all(subject, [body], tolerated, headers)[0]

    def _request_all(
        self,
        subject: str,
        bodies: Sequence[object],
        tolerated: tuple[int, ...],
        headers: dict[str, str] | None = None,
    ) -> list[Any]:
        """Send several requests at once, and return their replies as ``_request`` does."""
        requests = [
            self._client.request(subject, json.dumps(body).encode(), self.timeout_s, headers=headers)
            for body in bodies
        ]
        try:
            messages = self._loop.run_until_complete(self._replies_unless_closed(requests))
        except errors.NoRespondersError as error:
            raise Unconfirmed(str(error)) from None
        except errors.TimeoutError:
            # Across a network, an old connection could still be backing off long after a partition.
            is_usable = self._client.is_connected and not self.spec.target
            raise (Unconfirmed if is_usable else TimeoutError)(f"{NO_ANSWER} {self.timeout_s:g} s") from None
        except asyncio.CancelledError:
            raise ConnectionError("the server has closed the connection") from None
        return [_parse_reply(message, tolerated) for message in messages]


class _NoJetStream(Unconfirmed):
    """The user's account has no JetStream. A server that shuts down can say that of any account."""


def _parse_reply(message: Msg, tolerated: tuple[int, ...]) -> Any:
    reply = json.loads(message.data.decode(errors="replace"))
    if (refusal := reply.get("error")) is None:
        return reply
    if refusal.get("err_code") in tolerated:
        return None
    if refusal.get("err_code") == NOT_FOR_ACCOUNT:
        raise _NoJetStream(f"{refusal.get('description')} (error {NOT_FOR_ACCOUNT})")
    error = StoreMissing if refusal.get("err_code") in NO_STREAM else Unconfirmed
    raise error(f"{refusal.get('description')} (error {refusal.get('err_code')})")
