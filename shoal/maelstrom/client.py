"""A client in the network. It asks one thing at a time, and ignores answers that come too late."""

from __future__ import annotations

import asyncio

from shoal.maelstrom.messages import ERRORS, Body, Message, is_definite
from shoal.maelstrom.network import Network
from shoal.node.interfaces import Clock


class Unanswered(Exception):
    """No answer has come in time. The request may have had an effect, or may still have one."""


class Refused(Exception):
    """The answer is an error. The text has its code and its words."""

    def __init__(self, body: Body) -> None:
        code = body.get("code")
        self.code = code if isinstance(code, int) else None
        self.is_definite = is_definite(self.code)
        """Whether it is sure that nothing has happened."""
        name = "no code" if self.code is None else ERRORS.get(self.code, "an error of its own")
        super().__init__(f"error {self.code} ({name}) {str(body.get('text', ''))[:200]!r}")


class Client:
    """See the module."""

    def __init__(self, name: str, network: Network, clock: Clock) -> None:
        self.name = name
        self._network = network
        self._clock = clock
        self._number = 0
        """Of the last request. Some libraries take 0 for "no reply", so the first is 1."""
        self._answer: asyncio.Future[Body] | None = None
        network.join(name, self._receive)

    async def ask(self, node: str, body: Body, timeout_s: float) -> Body:
        """Send a request, and return the body of its answer. Raises Refused, Unanswered."""
        self._number += 1
        answer = self._answer = asyncio.get_running_loop().create_future()

        def give_up() -> None:
            if not answer.done():
                answer.set_exception(Unanswered())

        timer = self._clock.call_at(self._clock.now() + timeout_s, give_up)
        self._network.send(Message(self.name, node, {**body, "msg_id": self._number}))
        try:
            received: Body = await answer
        finally:
            timer.cancel()
            self._answer = None
        if received.get("type") == "error":
            raise Refused(received)
        return received

    def close(self) -> None:
        """Leave the network."""
        self._network.leave(self.name)

    def _receive(self, message: Message) -> None:
        waiting = self._answer
        if waiting is not None and message.body.get("in_reply_to") == self._number and not waiting.done():
            waiting.set_result(message.body)
