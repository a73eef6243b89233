"""The data of a scripted server, the mistakes that it makes, and the verdict that they deserve."""

import contextlib
import math
import random
import socket
import threading
from collections import defaultdict
from collections.abc import Callable

from tests.tools.known_truth.replies.cases import FAULTS, FOR_GOOD, GARBLED, WRONG_VALUES, Case


class Refused(Exception):
    """The server answers with an error, and changes nothing."""


class Garbled(Exception):
    """The server sends a complete reply that its protocol does not allow."""


class Store:
    """A right store, but for the replies that its case spoils. ``place`` tells where the workload is."""

    def __init__(self, case: Case, place: Callable[[], str]) -> None:
        self.case, self.place, self.rng = case, place, random.Random(case.seed)
        self.data: dict[int, list[int]] = defaultdict(list)
        self.lock = threading.RLock()
        self.spoiled = 0
        self.bytes_left = math.inf
        """After so many more bytes, one connection ends."""

    def true_verdict(self) -> str:
        if not self.spoiled or self.case.reply in FAULTS:
            return "passed"
        return "undecided" if self.case.reply == GARBLED else "failed"

    def spoils(self, *, is_read: bool) -> str:
        """Return what is wrong with the next reply, or ""."""
        case, place = self.case, self.place()
        if not case.reply or self.spoiled >= case.times or not (is_read or case.reply in FAULTS):
            return ""
        if (place != case.place and not self.spoiled) or (
            case.reply in FAULTS and case.times == FOR_GOOD and place == "final"
        ):
            return ""
        self.spoiled += 1
        return case.reply


class Connection:
    """The server's end of one connection. A subclass speaks a protocol."""

    greeting = b""

    def __init__(self, store: Store, peer: socket.socket) -> None:
        self.store, self.model, self._peer = store, store.case.model, peer
        self.input = peer.makefile("rb")
        self._is_cut = False

    def answer(self) -> bytes:
        """Read one request, and return its reply."""
        raise NotImplementedError

    def error_reply(self) -> bytes:
        raise NotImplementedError

    def garbled_reply(self) -> bytes:
        raise NotImplementedError

    def serve(self) -> None:
        with self._peer, self.input, contextlib.suppress(EOFError, OSError):
            self._send(self.greeting)
            while True:
                try:
                    reply = self.answer()
                except Refused:
                    reply = self.error_reply()
                except Garbled:
                    reply = self.garbled_reply()
                self._send(reply)

    def _send(self, reply: bytes) -> None:
        store = self.store
        if self._is_cut:
            store.bytes_left = store.rng.randrange(len(reply))
        length = int(min(len(reply), store.bytes_left))
        store.bytes_left -= length
        if is_last := store.bytes_left == 0:
            store.bytes_left = math.inf
        self._peer.sendall(reply[:length])
        if is_last:
            raise EOFError

    def take(self, length: int) -> bytes:
        if len(data := self.input.read(length)) < length:
            raise EOFError
        return data

    def take_line(self) -> bytes:
        if not (line := self.input.readline()):
            raise EOFError
        return line.rstrip(b"\r\n")

    def begin_reply(self, *, is_read: bool = False) -> str:
        """Apply the planted mistake that is due, and return its name."""
        reply = self.store.spoils(is_read=is_read)
        self._is_cut = reply == "a cut reply"
        if reply in ("an error", GARBLED):
            raise Refused if reply == "an error" else Garbled
        return reply

    def read(self, key: int) -> list[bytes | None]:
        """Return the values of a key. For a queue, remove and return the first."""
        with self.store.lock:
            reply, stored = self.begin_reply(is_read=True), self.store.data[key]
            if self.model == "queue":
                # If an item vanished in a cut reply, nobody could tell whether the queue had lost it.
                stored = stored[:1] if self._is_cut or not stored else [stored.pop(0)]
            values: list[bytes | None] = [b"%d" % number for number in stored]
            if reply in WRONG_VALUES:
                place, wrong = self.store.rng.randrange(len(values) or 1), WRONG_VALUES[reply][0]
                right = b"%d" % (stored[place] if stored else 1)
                values[place : place + 1] = [wrong and wrong.replace(b"N", right)]
            return values

    def fetch_element(self, element: int) -> list[bytes | None]:
        """Return the value of an element of the set that a client has seen listed, if it exists."""
        with self.store.lock:
            return [b"%d" % element] if element in self.store.data[0] else []

    def write(self, key: int, value: int, old: int | None = None) -> bool:
        """Do the model's write. Return False if the key does not have the value ``old``."""
        with self.store.lock:
            self.begin_reply()
            stored = self.store.data[0 if self.model == "set" else key]
            if old is not None and stored != [old]:
                return False
            if self.model == "counter":
                stored[:] = [sum(stored) + value]
            else:
                stored[:] = [value] if self.model.endswith("register") else [*stored, value]
            return True
