"""Lets a `shoal` command under a trace tell its tracer what no host can record: that it has halted a host.

A tracer keeps an empty file in the cluster's directory while it looks. A command with its mark adds a line.
"""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Literal
lazy import time

import msgspec

from shoal.cluster.record import Cluster
from shoal.cluster.supervisor_client import send_supervisor_command
from shoal.node.model.steps import MARK, MARK_HEADER, MARK_VARIABLE

type PowerVerb = Literal["kill", "pause", "resume", "restart"]


class PowerNote(msgspec.Struct, frozen=True):
    """Says that a marked command has killed, frozen, resumed or restarted a host."""

    mark: str
    host: str
    verb: PowerVerb
    at: float
    """The time on the clock of the hosts."""


def own_mark() -> str:
    """Return the mark of the traced command to which this process belongs; "" if there is none."""
    mark = os.environ.get(MARK_VARIABLE, "")
    return mark if MARK.fullmatch(mark) else ""


def marked_environment(environment: Mapping[str, str], mark: str) -> dict[str, str]:
    """Return the environment of a traced command. From version 27.1, docker also sends the mark over TCP."""
    headers = filter(None, (environment.get("DOCKER_CUSTOM_HEADERS"), f"{MARK_HEADER}={mark}"))
    return {**environment, MARK_VARIABLE: mark, "DOCKER_CUSTOM_HEADERS": ",".join(headers)}


def notes_path(cluster: Cluster, mark: str) -> Path:
    """Return the file of a tracer. Its marks begin with the name of its session, up to a dot."""
    return cluster.directory / f"trace-{mark.partition('.')[0]}.jsonl"


def is_traced(cluster: Cluster) -> bool:
    """Return whether a tracer of this machine looks at the cluster."""
    return any(cluster.directory.glob("trace-*.jsonl"))


@contextmanager
def noting_power_change(cluster: Cluster, host: str, verb: PowerVerb) -> Iterator[None]:
    """Tell the tracer of this process, if it has one, of what the block has done without an error."""
    if not (mark := own_mark()) or not notes_path(cluster, mark).exists():
        yield
        return
    at = send_supervisor_command(cluster, command="wait")["wall_s"] if cluster.is_simulated else time.time()
    yield
    with suppress(FileNotFoundError):  # the trace has ended
        descriptor = os.open(notes_path(cluster, mark), os.O_WRONLY | os.O_APPEND)
        with open(descriptor, "wb") as notes:
            notes.write(msgspec.json.encode(PowerNote(mark, host, verb, at)) + b"\n")
