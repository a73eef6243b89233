"""A client on the network. It has one request in flight at a time, and ignores late responses."""

import asyncio
import math

from shoal.course.maelstrom.messages import ERRORS, Body, Message, is_definite_error
from shoal.course.maelstrom.network import Network
from shoal.node.interfaces import Clock, Timer


class RequestTimeout(Exception):
    """The request timed out. It may have taken effect, or may still do so."""


class ErrorReply(Exception):
    """The node responded with an error. The message has the error's code and text."""

    def __init__(self, body: Body) -> None:
        code = body.get("code")
        self.code = code if isinstance(code, int) else None
        self.is_definite = is_definite_error(self.code)
        """Whether the error guarantees that the request had no effect."""
        name = "no code" if self.code is None else ERRORS.get(self.code, "an error of its own")
        super().__init__(f"error {self.code} ({name}) {str(body.get('text', ''))[:200]!r}")


class Client:
    """Sends requests to nodes, one at a time, and matches the responses by ``msg_id``."""

    def __init__(self, name: str, network: Network, clock: Clock) -> None:
        self.name = name
        self._network = network
        self._clock = clock
        self._number = 0
        """The last request's ``msg_id``. Ids start at 1, as some libraries take 0 for "no reply"."""
        self._answer: asyncio.Future[Body] | None = None
        network.register_receiver(name, self._handle_reply)

    async def call_node(self, node: str, body: Body, timeout_s: float, resend_s: float = math.inf) -> Body:
        """Send a request to a node, and return the response's body. Raises ErrorReply, RequestTimeout.

        Until a response arrives, the request is resent every ``resend_s`` seconds. It gets the next msg_id,
        unless ``body`` already has that field.
        """
        self._number = body.get("msg_id", self._number + 1)
        answer = self._answer = asyncio.get_running_loop().create_future()

        timer: Timer

        def send(left_s: float) -> Timer:
            self._network.send(Message(self.name, node, {**body, "msg_id": self._number}))
            wait_s = min(left_s, resend_s)
            return self._clock.call_at(self._clock.now() + wait_s, lambda: expire(left_s - wait_s))

        def expire(left_s: float) -> None:
            nonlocal timer
            if answer.done():
                return
            if left_s > 0:
                timer = send(left_s)
            else:
                answer.set_exception(RequestTimeout())

        timer = send(timeout_s)
        try:
            received: Body = await answer
        finally:
            timer.cancel()
            self._answer = None
        if received.get("type") == "error":
            raise ErrorReply(received)
        return received

    def close(self) -> None:
        """Disconnect this client from the emulated network, so that it receives no more messages."""
        self._network.unregister_receiver(self.name)

    def _handle_reply(self, message: Message) -> None:
        waiting = self._answer
        if waiting is not None and message.body.get("in_reply_to") == self._number and not waiting.done():
            waiting.set_result(message.body)
