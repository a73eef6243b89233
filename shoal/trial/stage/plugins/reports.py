"""Reads the lines that the plugins write during one run of the tests."""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass, field

import msgspec

from shoal.system.decoding import prepared
from shoal.trial.evidence.inner_requests import ServedRequest, are_side_by_side
from shoal.trial.evidence.timeline import RunnerSession, TimedTest, Timeline


class _Line(msgspec.Struct):
    type: str
    """Either "session" or "request", or "cut" once a process has stopped reporting its requests."""


class _Session(msgspec.Struct):
    began: float
    ended: float
    tests: list[TimedTest]


@dataclass(frozen=True)
class PluginReport:
    """When each test has run, and the requests that an application inside the tests has served."""

    timeline: Timeline = field(default_factory=Timeline)
    requests: Sequence[ServedRequest] = ()


def parse_report(lines: Sequence[bytes], origin: float) -> PluginReport:
    """Return a report with times since ``origin``. What is incomplete, or overlaps, explains no call."""
    try:
        typed = [(msgspec.json.decode(line, type=prepared(_Line)).type, line) for line in lines]
        sessions = [
            msgspec.json.decode(line, type=prepared(_Session)) for kind, line in typed if kind == "session"
        ]
        requests = [
            msgspec.json.decode(line, type=prepared(ServedRequest)).shifted(-origin)
            for kind, line in typed
            if kind == "request"
        ]
    except msgspec.DecodeError:
        return PluginReport()
    is_usable = not (any(kind == "cut" for kind, _ in typed) or are_side_by_side(requests))
    return PluginReport(_timeline_of(sessions, origin), requests if is_usable else ())


def _timeline_of(sessions: Sequence[_Session], origin: float) -> Timeline:
    tests = sorted(
        (test.shifted(-origin) for session in sessions for test in session.tests), key=lambda test: test.began
    )
    if any(later.began < test.ended for test, later in itertools.pairwise(tests)):
        return Timeline()
    return Timeline(
        tests, [RunnerSession(session.began - origin, session.ended - origin) for session in sessions]
    )
