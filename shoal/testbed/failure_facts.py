"""Carries the facts that decide blame and grouping from the place of a failure to its finding."""

import signal
from dataclasses import dataclass, replace
from http import HTTPStatus

from shoal.judge.verdict import BugName, Finding, ScenarioKind
from shoal.node.errors import InvalidParameter

CERTAIN_EXIT_CODES = (126, 127, 128 + signal.SIGABRT, 128 + signal.SIGSEGV)
"""The exit codes of a program that cannot be executed, is missing, or has crashed."""
INVALID_REQUEST = (HTTPStatus.BAD_REQUEST, HTTPStatus.UNAUTHORIZED, HTTPStatus.NOT_IMPLEMENTED)
"""The statuses that no delay explains. A 404 can mean that a host has not yet learned of an object."""
INVALID_NETWORK = (*INVALID_REQUEST, HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND)
"""Likewise for creating a network, where 403 is an overlapping subnet, and 404 an unknown driver."""


@dataclass(frozen=True, slots=True)
class FailureFacts:
    """What is known about a failure besides its message. ``Finding`` explains the fields."""

    cause: str = ""
    is_certain: bool = False
    is_unknown: bool = False
    names: tuple[BugName, ...] = ()
    doubts: tuple[str, ...] = ()

    @classmethod
    def of_error(cls, error: BaseException) -> FailureFacts:
        """Return the facts that follow from the class of an error."""
        return cls(type(error).__name__, is_certain=isinstance(error, InvalidParameter))

    @classmethod
    def of_finding(cls, finding: Finding) -> FailureFacts:
        """Return the facts that a finding has."""
        return cls(finding.cause, finding.is_certain, finding.is_unknown, finding.names, finding.doubts)

    def during(self, action: str) -> FailureFacts:
        """Return the facts with a cause that also names the action that has failed."""
        return replace(self, cause=f"{action}: {self.cause}")

    def as_finding(self, kind: ScenarioKind, sentence: str, at: float, subject: str = "") -> Finding:
        """Return a finding with these facts."""
        return Finding(
            kind,
            sentence,
            at,
            subject=subject,
            cause=self.cause,
            is_certain=self.is_certain,
            is_unknown=self.is_unknown,
            names=self.names,
            doubts=self.doubts,
        )


NO_FACTS = FailureFacts()
