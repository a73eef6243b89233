"""One node under test: a name in the network, and the process behind it.

A node can crash and start again: then a new process begins, in the same folder.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from shoal.maelstrom.client import Client, Refused, Unanswered
from shoal.maelstrom.messages import Malformed, Message, parse, shown, written
from shoal.maelstrom.network import Network
from shoal.maelstrom.programs.launcher import Launcher, Program, Start

INIT_S_MAX = 10.0
"""How long a program has to answer ``init``."""
ERROR_LINES = 8
"""How many of its last lines on standard error a report shows."""
ERROR_LINE_CHARACTERS = 300


class Failure(Exception):
    """A program has broken the rules, so that the run cannot go on. The text is a sentence."""


class Node:
    """See the module. ``failed`` is called when the program breaks the rules."""

    def __init__(
        self,
        name: str,
        network: Network,
        launcher: Launcher,
        failed: Callable[[str], None],
        log: Callable[[str, bytes], None],
    ) -> None:
        """``log`` gets what the program writes to standard error, with the node's name."""
        self.name = name
        self._network = network
        self._launcher = launcher
        self._failed = failed
        self._log = log
        self._program: Program | None = None
        self._errors: deque[str] = deque(maxlen=ERROR_LINES)
        self._error_rest = b""
        self._is_over = False
        self._held: list[Message] | None = []
        """What other nodes have sent before this one has answered ``init``; None afterwards."""

    @property
    def is_running(self) -> bool:
        """Whether it has not crashed."""
        return self._program is not None

    async def start(self, start: Start) -> None:
        """Start the program. Raises NoStart."""
        self._held = []
        self._program = await self._launcher.start(start, self)
        self._network.join(self.name, self._receive)

    async def greet(self, client: Client, names: list[str]) -> None:
        """Send ``init``, and wait for the answer. Other nodes reach it only then. Raises Failure."""
        body = {"type": "init", "node_id": self.name, "node_ids": names}
        try:
            answer = await client.ask(self.name, body, INIT_S_MAX)
        except Unanswered:
            raise Failure(
                self.with_errors(f"{self.name} has not answered init within {INIT_S_MAX:.0f} s")
            ) from None
        except Refused as refused:
            raise Failure(self.with_errors(f"{self.name} refuses init: {refused}")) from None
        if answer.get("type") != "init_ok":
            raise Failure(f"{self.name} answers init with {answer.get('type')!r} instead of 'init_ok'")
        held, self._held = self._held or [], None
        for message in held:
            self._receive(message)

    async def crash(self) -> None:
        """End the program without a warning."""
        if self._program is not None:
            program, self._program = self._program, None
            self._network.leave(self.name)
            await program.kill()

    async def pause(self) -> None:
        """Freeze the program."""
        if self._program is not None:
            await self._program.pause()

    async def resume(self) -> None:
        """Let the program continue."""
        if self._program is not None:
            await self._program.resume()

    def with_errors(self, reason: str) -> str:
        """Add the program's last lines on standard error to a sentence."""
        lines = [*self._errors, *([self._text(self._error_rest)] if self._error_rest else [])]
        if not lines:
            return f"{reason}; it has written nothing to standard error"
        return "\n".join((f"{reason}. Its last lines on standard error:", *(f"  {line}" for line in lines)))

    def _receive(self, message: Message) -> None:
        if self._held is not None and self._network.is_node(message.src):
            self._held.append(message)
        elif self._program is not None:
            self._program.give(written(message))

    # -- Output (programs/launcher.py) -------------------------------------------------------------

    def take_line(self, line: bytes) -> None:
        """See Output."""
        if self._program is None or self._is_over or not line.strip():
            return None
        try:
            message = parse(line)
        except Malformed as error:
            return self._fail(
                f"{self.name} writes something else than messages to standard output, which is only for "
                f"messages: {error}"
            )
        for name in (message.src, message.dest):
            if not self._network.knows(name):
                return self._fail(
                    f'{self.name} sends a message with the unknown name "{name}": {shown(line)}'
                )
        return self._network.send(message, self.name)

    def take_errors(self, text: bytes) -> None:
        """See Output."""
        self._log(self.name, text)
        *lines, self._error_rest = (self._error_rest + text).split(b"\n")
        self._error_rest = self._error_rest[-ERROR_LINE_CHARACTERS:]
        self._errors.extend(self._text(line) for line in lines[-ERROR_LINES:])

    def end(self, how: str) -> None:
        """See Output."""
        if self._program is not None:
            self._fail(f"{self.name} {how}")

    def _fail(self, reason: str) -> None:
        if not self._is_over:
            self._is_over = True
            self._failed(self.with_errors(reason))

    @staticmethod
    def _text(line: bytes) -> str:
        return line.decode(errors="backslashreplace")[:ERROR_LINE_CHARACTERS]
