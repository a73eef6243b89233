"""Describes the output of programs, and the options of `docker attach` and `docker logs`."""

from typing import Literal

import msgspec

STDOUT: Literal[1] = 1
STDERR: Literal[2] = 2


class Output(msgspec.Struct, frozen=True):
    """A chunk of a program's output. In a log it is one line, including its newline.

    A program on a terminal has one stream only: STDOUT.
    """

    stream: Literal[1, 2]
    data: bytes
    time: str = ""
    """The time of the output, RFC 3339 with nanoseconds; empty if it is not needed."""


class DockerAttachOptions(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the options of `docker attach`."""

    logs: bool = False
    """Send all earlier output first."""
    stream: bool = False
    """Send new output as it is written. Without it the stream ends after the logs."""
    stdin: bool = False
    stdout: bool = False
    stderr: bool = False


class DockerLogsOptions(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the options of `docker logs`. Times are seconds since 1970; 0 is no limit."""

    stdout: bool = True
    stderr: bool = True
    follow: bool = False
    tail: int | None = None
    """How many of the last lines to send at most; None: all."""
    since_s: float = 0.0
    until_s: float = 0.0
