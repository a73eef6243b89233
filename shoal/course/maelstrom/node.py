"""One node under test: its name on the network, and the process that runs its program.

After a crash, a node can restart as a new process in the same working directory.
"""

import asyncio
import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from shoal.course.maelstrom.adversary import SAVED
from shoal.course.maelstrom.client import Client, ErrorReply, RequestTimeout
from shoal.course.maelstrom.messages import (
    SHOWN_CHARACTERS,
    Body,
    MalformedMessage,
    Message,
    encode_message,
    is_client,
    parse,
    quote_line_for_error,
)
from shoal.course.maelstrom.network import Network
from shoal.course.maelstrom.programs.launcher import NodeProgramLauncher, ProgramStartSpec, RunningNodeProgram
from shoal.engines.simulator.loop import VirtualTimeLoop
from shoal.system.machine import timeouts

SET_UP_S_MAX = 10.0
"""How long a program has to answer ``init``, and the preparation of a workload."""
REAL_SET_UP_S_MAX = 60.0
"""The setup timeout in real time, where it includes the start of a JVM on a busy machine."""
ERROR_LINES = 8
"""How many trailing lines of a program's stderr a report shows."""
ERROR_LINE_CHARACTERS = 300


class ProgramFailure(Exception):
    """A program has violated the protocol, so the run cannot continue. The message is for the user."""


@dataclass(eq=False, repr=False)
class Node:
    """One node of a Maelstrom run. It connects a program's stdin and stdout to the emulated network.

    It takes three callbacks. ``_failed`` reports that the program has exited or violated the protocol.
    ``_log`` receives the node's name and each chunk of stderr. ``_survives_action`` runs whenever the program
    sends a message or saves a file, and can return False to crash the node at that moment.
    """

    name: str
    _network: Network
    _launcher: NodeProgramLauncher
    _failed: Callable[[str], None]
    _log: Callable[[str, bytes], None]
    _survives_action: Callable[[str, str, str], bool]

    def __post_init__(self) -> None:
        self._program: RunningNodeProgram | None = None
        self._errors: deque[str] = deque(maxlen=ERROR_LINES)
        self._error_rest = b""
        self._is_over = False
        self._is_doomed = False
        """Whether the adversary has struck: the program is dead, though it is not killed yet."""
        self.messages_left = math.inf
        """After this many further messages, the program stops dead."""
        self._received = ""
        """The type of the last message that the program got."""
        self._held: list[Message] | None = []
        """Messages that are buffered until this node answers ``init``; then None."""

    async def start(self, start: ProgramStartSpec) -> None:
        """Start the program. Raises StartError."""
        self._held, self._is_doomed, self.messages_left = [], False, math.inf
        self._program = await self._launcher.start(start, self)
        self._network.register_receiver(self.name, self._receive_message)

    async def set_up(self, client: Client, body: Body) -> Body:
        """Send a setup request, such as ``init``, and return the response. Raises ProgramFailure."""
        limit_s = (
            SET_UP_S_MAX
            if isinstance(asyncio.get_running_loop(), VirtualTimeLoop)
            else REAL_SET_UP_S_MAX * timeouts.timeout_scale_factor()
        )
        try:
            return await client.call_node(self.name, body, limit_s)
        except RequestTimeout:
            reason = f"has not answered {body['type']} within {limit_s:.0f} s"
        except ErrorReply as refused:
            reason = f"refuses {body['type']}: {refused}"
        raise ProgramFailure(self._append_stderr(f"{self.name} {reason}"))

    async def perform_init_handshake(self, client: Client, names: list[str]) -> None:
        """Send Maelstrom's ``init`` request to the node, and wait for ``init_ok``. Raises ProgramFailure.

        Messages that were held back until the node was initialized are then delivered to it.
        """
        answer = await self.set_up(client, {"type": "init", "node_id": self.name, "node_ids": names})
        if answer.get("type") != "init_ok":
            raise ProgramFailure(f"{self.name} answers init with {answer.get('type')!r} instead of 'init_ok'")
        held, self._held = self._held or [], None
        for message in held:
            self._receive_message(message)

    async def crash(self) -> None:
        """Kill the program, and take the node off the network."""
        if self._program is not None:
            program, self._program = self._program, None
            self._network.unregister_receiver(self.name)
            await program.kill()

    async def pause(self) -> None:
        """Pause the program, if it is running."""
        if self._program is not None:
            await self._program.pause()

    async def resume(self) -> None:
        """Resume the program, if it is running."""
        if self._program is not None:
            await self._program.resume()

    def _append_stderr(self, reason: str) -> str:
        """Return ``reason`` with the tail of the program's stderr appended."""
        lines = list(self._errors)
        if self._error_rest:
            lines.append(_decode_stderr_line(self._error_rest))
        if not lines:
            return f"{reason}; it has written nothing to standard error"
        return "\n".join((f"{reason}. Its last lines on standard error:", *(f"  {line}" for line in lines)))

    def _receive_message(self, message: Message) -> None:
        # Services are heard at once: a program may ask them before it answers init.
        can_wait = message.src in self._network.nodes or is_client(message.src)
        if self._held is not None and can_wait and _message_type(message) != "init":
            self._held.append(message)
        elif self._program is not None:
            self._received = _message_type(message)
            self._program.write_stdin(encode_message(message))

    # -- OutputHandler (programs/launcher.py) ------------------------------------------------------

    def on_stdout_line(self, line: bytes) -> None:
        if self._program is None or self._is_over or self._is_doomed or not line.strip():
            return None
        try:
            message = parse(line)
        except MalformedMessage as error:
            return self._report_failure(
                f"{self.name} writes something else than messages to standard output, which is only for "
                f"messages: {error}"
            )
        for name in (message.src, message.dest):
            if not self._network.is_known_participant(name):
                return self._report_failure(
                    f'{self.name} sends a message with the unknown name "{name}": '
                    f"{quote_line_for_error(line)}"
                )
        self._network.send(message, self.name)
        self.messages_left -= 1
        self._is_doomed = self.messages_left <= 0
        return self._ask_adversary_whether_to_crash(f"has sent {_message_type(message)}")

    def should_survive_crash_point(self, moment: str) -> bool:
        if moment == "write":
            self._ask_adversary_whether_to_crash(SAVED)
        return not self._is_doomed

    def _ask_adversary_whether_to_crash(self, what: str) -> None:
        if self._held is None and not self._is_doomed:
            self._is_doomed = not self._survives_action(self.name, self._received, what)

    def on_stderr(self, text: bytes) -> None:
        self._log(self.name, text)
        *lines, self._error_rest = (self._error_rest + text).split(b"\n")
        self._error_rest = self._error_rest[-ERROR_LINE_CHARACTERS:]
        self._errors.extend(_decode_stderr_line(line) for line in lines[-ERROR_LINES:])

    def on_exit(self, how: str) -> None:
        if self._program is not None and not self._is_doomed:
            self._report_failure(f"{self.name} {how}")

    def _report_failure(self, reason: str) -> None:
        if not self._is_over:
            self._is_over = True
            self._failed(self._append_stderr(reason))


def _decode_stderr_line(line: bytes) -> str:
    return line.decode(errors="backslashreplace")[:ERROR_LINE_CHARACTERS]


def _message_type(message: Message) -> str:
    return str(message.body.get("type"))[:SHOWN_CHARACTERS]
