"""Parses RESP2 and RESP3. hiredis does not fit, because it holds each value in memory as a whole."""

import re
import zlib
from collections import deque
from dataclasses import dataclass, field
from typing import NamedTuple

from ..model.call_protocols import CallProtocol
from .conversation import OK, Call, Conversation, Outcome, Parser, Request
from .numbers import numbers_in
from .redis_commands import COMMANDS, DECIDED_BY_ARGUMENTS, SUBSCRIPTIONS, describe_command
from .redis_keys import (
    NEEDS_LATER_ARGUMENTS,
    ends_lifetime,
    find_first_key,
    lifetime_of,
    may_write_other_keys,
)
from .redis_repeats import (
    COUNTS_NEW_MEMBERS,
    MOVES_VALUES,
    REMOVES_BY_POSITION,
    SCRIPTS,
    SETS_ITS_KEY,
    WriteSequence,
    plain_name,
    repeat_of_command,
    repeat_of_script,
    skips_known_arguments,
)
from .stream import MAX_SAMPLE_BYTES, ByteStream, Content, Reading, Unreadable
from .traits import ProtocolTraits

REDIS_TRAITS = ProtocolTraits(
    is_readable=True,
    tells_writes=True,
    can_be_answered=False,
    is_web=False,
    has_paths=False,
    kinds_name_tables=False,
    has_one_timeout=False,
    replies_name_request=False,
    open_call_shows_waiting=False,
    cancels_by_closing=False,
    idempotent_verbs=("DEL",),
    reply_timeout_advice=(
        "Set socket_timeout in redis-py, commandTimeout in ioredis, or ReadTimeout in go-redis."
    ),
    connect_timeout_advice=(
        "Set socket_connect_timeout in redis-py, connectTimeout in ioredis, or DialTimeout in go-redis."
    ),
    keepalive_advice=(
        "Set health_check_interval together with socket_timeout in redis-py, keepAlive in ioredis, or"
        " ConnMaxIdleTime in go-redis."
    ),
    pool_check_advice=(
        "Check a connection before its use: set health_check_interval in redis-py, or TestOnBorrow in"
        " Redigo's pool."
    ),
)

_MAX_WORDS = 16
_MAX_WORD_BYTES = 40
_SCRIPT_HASH_BYTES = 40
"""A script counts with the size of its hash, because drivers send either for the same call."""
_DESCRIBED_AT_END = DECIDED_BY_ARGUMENTS | NEEDS_LATER_ARGUMENTS | REMOVES_BY_POSITION
_LENGTH = re.compile(rb".(-1|\d{1,10})\r\n")
_COMMAND = re.compile(rb"[A-Za-z_][\w.-]{0,31}")
_ERROR_CODE = re.compile(rb"[A-Z]{2,24}\b")
_MESSAGES = frozenset({"MESSAGE", "PMESSAGE", "SMESSAGE"})
_OWN_TROUBLE = frozenset(
    {"LOADING", "READONLY", "BUSY", "OOM", "MISCONF", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "NOREPLICAS"}
)


@dataclass(slots=True)
class _Waiting:
    call: Call
    command: str
    confirmations: int = 1
    """How many replies are still due, if the command is a subscription: one for each channel."""


class _Word(NamedTuple):
    head: bytes
    digest: int
    """The checksum of the whole word, with the line that announces its length."""

    @classmethod
    def of_inline(cls, word: bytes) -> _Word:
        return cls(word[:_MAX_WORD_BYTES], zlib.crc32(b"$%d\r\n%b" % (len(word), word)))


@dataclass(slots=True)
class _Transaction:
    has_write: bool = False
    has_known_write: bool = False
    key_digest: int = 0
    """The key of all writes so far; 0 if they have several."""
    lifetime_s: float = 0.0
    writes: WriteSequence = field(default_factory=WriteSequence)
    content: Content = field(default_factory=Content)

    def add_write(self, write: Request, arguments: list[str], value_digests: list[int]) -> None:
        is_other_key = self.has_write and write.key_digest != self.key_digest
        self.key_digest = (
            0 if is_other_key or may_write_other_keys(write.kind, arguments) else write.key_digest
        )
        if write.lifetime_s or ends_lifetime(write.kind, arguments):
            self.lifetime_s = write.lifetime_s
        self.writes.add(plain_name(write.kind, arguments), write.key_digest, value_digests, write.repeat)
        self.has_write = True
        self.has_known_write |= not write.is_effect_unknown

    def describe_exec(self) -> Request:
        return Request(
            "EXEC",
            is_write=self.has_write,
            is_effect_unknown=self.has_write and not self.has_known_write,
            key_digest=self.key_digest,
            lifetime_s=self.lifetime_s if self.key_digest else 0.0,
            repeat=self.writes.repeat,
        )


class RedisParser(Parser):
    protocol = CallProtocol.REDIS

    def __init__(self, calls: Conversation) -> None:
        super().__init__(calls)
        self._waiting: deque[_Waiting] = deque()
        self._transaction: _Transaction | None = None
        self._are_arrays_pushed = False

    def read_requests(self, stream: ByteStream) -> Reading[None]:
        while True:
            line = yield from stream.take_line()
            content = Content()
            call, script = None, b""
            if line.startswith(b"*"):
                words: list[_Word] = []
                count = _parse_length(line)
                for index in range(count):
                    is_script = index == 1 and _parse_command(words[0].head) == "EVAL"
                    part = Content(sample=bytearray() if is_script else None)
                    head = yield from _read_string(stream, (yield from stream.take_line()), part)
                    if part.sample is not None:
                        script = bytes(part.sample) if part.size <= MAX_SAMPLE_BYTES else b""
                        part.size = _SCRIPT_HASH_BYTES
                    content.include(part)
                    if index < _MAX_WORDS:
                        words.append(_Word(head, part.digest))
                    if index == 1 and not self._needs_all_words(_parse_command(words[0].head)):
                        call = self._begin(words, count, content)
            else:
                words = [_Word.of_inline(word) for word in line.split()]
                # Other protocols also begin with AUTH or HELLO, and their lines may be a user's data.
                if words and _parse_command(words[0].head) not in COMMANDS:
                    raise Unreadable("a line is no command")
                count = len(words)
                content.add(line.strip())
            if words:
                call = call or self._begin(words, count, content, script)
                if skips_known_arguments(script):
                    call.retry_key = content.digest
                if call.is_write:
                    heads = [word.head for word in words]
                    call.numbers = numbers_in(b"".join(heads[1:2]), b" ".join(heads[2:]))
                self._calls.end_request(call)
                if self._transaction:
                    self._transaction.content.include(content)

    def _needs_all_words(self, command: str) -> bool:
        return command in _DESCRIBED_AT_END or (self._transaction is not None and command in MOVES_VALUES)

    def _begin(self, words: list[_Word], count: int, content: Content, script: bytes = b"") -> Call:
        command = _parse_command(words[0].head)
        arguments = [word.head.upper().decode("latin-1") for word in words[1:_MAX_WORDS]]
        if command in ("SYNC", "PSYNC", "MONITOR") or [command, *arguments[:1]] == ["CLIENT", "REPLY"]:
            raise Unreadable("commands no longer have one reply each")
        request = describe_command(command, arguments)
        if (key := find_first_key(command, arguments)) is not None:
            request = request._replace(
                key_digest=words[1 + key].digest, lifetime_s=lifetime_of(command, arguments)
            )
        if script:
            request = request._replace(repeat=repeat_of_script(script))
        elif request.is_write:
            request = request._replace(
                repeat=repeat_of_command(command, arguments, is_effect_unknown=request.is_effect_unknown)
            )
        if command == "MULTI":
            self._transaction = self._transaction or _Transaction()
        elif command in ("DISCARD", "RESET"):
            self._transaction = None
        elif self._transaction and command == "EXEC":
            request = self._transaction.describe_exec()
            content.include(self._transaction.content)
            self._transaction = None
        elif self._transaction:
            if request.is_write:
                self._transaction.add_write(request, arguments, [word.digest for word in words[2:]])
            request = Request(command, is_setup=request.is_setup, key_digest=request.key_digest)
        call = self._calls.begin_request(request, content)
        if command in SETS_ITS_KEY:
            call.retry_key = request.key_digest
        self._waiting.append(_Waiting(call, command, count - 1))
        return call

    def read_replies(self, stream: ByteStream) -> Reading[None]:
        while True:
            marker = yield from stream.peek(1)
            if marker not in b"+-:$*_,#!=(%~>|":
                raise Unreadable("a reply has no type")
            first = self._waiting[0] if self._waiting else None
            may_be_pushed = not first or self._are_arrays_pushed or first.command in SUBSCRIPTIONS
            is_reply = marker not in b">|" and not (marker == b"*" and may_be_pushed)
            if first and is_reply:
                self._calls.begin_reply(first.call)
            content = Content()
            words = yield from _read_value(stream, content)
            if marker == b"|":
                continue  # attributes of the value that follows
            topic = words[0].upper().decode("latin-1") if words and not is_reply else ""
            if topic in SUBSCRIPTIONS:
                self._are_arrays_pushed = marker == b"*" and words[-1] != b"0"
                self._confirm(topic, content)
            elif not first or marker == b">" or topic in _MESSAGES:
                self._are_arrays_pushed |= marker == b"*" and topic in _MESSAGES
                self._calls.push(content)
            else:
                first.call.is_reply_empty = _reports_nothing(first, words)
                self._answer(content, _outcome(first.command, marker, words))

    def _confirm(self, command: str, content: Content) -> None:
        if self._waiting and (first := self._waiting[0]).command == command:
            self._calls.begin_reply(first.call)
            first.confirmations -= 1
            if first.confirmations <= 0:
                self._answer(content, OK)

    def _answer(self, content: Content, outcome: Outcome) -> None:
        first = self._waiting.popleft()
        first.call.reply = content
        self._calls.end_reply(first.call, outcome)
        if first.command == "RESET":
            self._are_arrays_pushed = False


def _outcome(command: str, marker: bytes, words: list[bytes]) -> Outcome:
    if marker in b"-!":
        code = _ERROR_CODE.match(words[0])
        status = code[0].decode() if code else "ERR"
        return Outcome("failed" if status in _OWN_TROUBLE else "refused", status)
    if command == "EXEC" and (marker == b"_" or words == [b"*-1"]):
        return Outcome("refused")  # a watched key has changed, so nothing was executed
    return OK


def _reports_nothing(asked: _Waiting, words: list[bytes]) -> bool:
    """Return whether a reply is nil, or a 0 that cannot be the new value of a counter."""
    command = asked.command
    if command in SCRIPTS and asked.call.repeat == "adds":  # it has no condition, whatever it returns
        return False
    if words == [b"0"]:
        return command in COUNTS_NEW_MEMBERS | SCRIPTS or command in ("SETNX", "LPUSHX", "RPUSHX")
    return words in ([], [b""], [b"*-1"])


def _parse_command(word: bytes) -> str:
    if not _COMMAND.fullmatch(word):
        raise Unreadable("a command has no name")
    return word.decode().upper()


def _parse_length(line: bytes) -> int:
    if length := _LENGTH.fullmatch(line):
        return int(length[1])
    raise Unreadable("a length is malformed")


def _read_string(stream: ByteStream, line: bytes, content: Content) -> Reading[bytes]:
    """Read the string that `line` announces, and return its beginning."""
    length = _parse_length(line)
    content.add_to_digest(line)
    if length < 0:
        return b""
    word = yield from stream.take(min(length, _MAX_WORD_BYTES))
    content.add(word)
    if length > len(word):
        yield from stream.pass_into(content, length - len(word))
    if (yield from stream.take(2)) != b"\r\n":
        raise Unreadable("a string is longer than announced")
    return word


def _read_value(stream: ByteStream, content: Content) -> Reading[list[bytes]]:
    """Read one value of any depth, and return the beginnings of its first scalars."""
    words: list[bytes] = []
    missing, is_nested = 1, False
    while missing:
        line = yield from stream.take_line()
        marker, word = line[:1], None
        missing -= 1
        if marker in b"$=!":
            word = yield from _read_string(stream, line, content)
        elif marker in b"*~>%|":
            content.add_to_digest(line)
            count = _parse_length(line)
            missing += max(count, 0) * (2 if marker in b"%|" else 1) + (is_nested and marker == b"|")
            if count < 0 and not is_nested:
                word = line.strip()
        elif marker in b"+-:_,#(":
            content.add(line[1:-2])
            word = line[1:-2][:_MAX_WORD_BYTES]
        else:
            raise Unreadable("a value has no type")
        if word is not None and len(words) < _MAX_WORDS:
            words.append(word)
        is_nested = True
    return words
