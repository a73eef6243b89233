"""Judges the assertions that programs print through the local output of the Antithesis SDK.

With ANTITHESIS_SDK_LOCAL_OUTPUT=/dev/stdout, the SDK prints a line of JSON when an assertion is first true,
and when it is first false. A line with `hit: false` only declares one.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, Literal, NamedTuple

import msgspec

from shoal.judge.verdict import Finding, Line, Verdict
from shoal.scenario.checks.evidence import RunObservations
from shoal.scenario.results.assertions import Assertion, AssertionTally
from shoal.scenario.worlds.transcript import ContainerOutput

FINDINGS_MAX = 100
TEXT_MAX = 300
OUTPUT_VARIABLE = "ANTITHESIS_SDK_LOCAL_OUTPUT"
_LOG_STREAM = re.compile(r"/dev/std(out|err)|/(dev|proc/\w+)/fd/[12]")
_RECORD = re.compile(r'\{\s*"antithesis_assert"\s*:\s*')
_NO_OUTPUT = re.compile(r"antithesis-sdk-go\W+Failed to (?:truncate|open)")


class _AssertionRecord(msgspec.Struct, frozen=True):
    assert_type: Literal["always", "sometimes", "reachability"]
    display_type: str
    message: str
    hit: bool
    must_hit: bool
    condition: bool
    location: dict[str, Any] | None = None
    details: Any = None

    def to_assertion(self) -> Assertion:
        is_false = self.assert_type == "always" and not self.condition
        is_forbidden = self.assert_type == "reachability" and not self.must_hit
        place = self.location or {}
        return Assertion(
            message=self.message[:TEXT_MAX],
            kind=self.display_type[:TEXT_MAX],
            location=f"{place['file']}:{place.get('begin_line', 0)}"[-TEXT_MAX:] if place.get("file") else "",
            must_be_reached=self.must_hit,
            is_reached=self.hit and (self.condition or self.assert_type != "sometimes"),
            is_broken=self.hit and (is_false or is_forbidden),
        )


class _PrintedAssertion(NamedTuple):
    line: Line
    record: _AssertionRecord | None
    """The parsed assertion record, or None if the line cannot be parsed."""


def check_assertions(run: RunObservations) -> Verdict:
    """Return a verdict with a finding for each Antithesis SDK assertion that a program has violated.

    The verdict is undecided if the SDK's output is incomplete or unreadable.
    """
    findings: dict[str, Finding] = {}
    doubts: dict[str, str] = {}
    lines = _antithesis_output_lines(run.output)
    for line, record in _parse_assertion_records(lines):
        if record is None:
            doubts.setdefault(
                line.who, f"{line.who} printed an assertion that cannot be read: {line.what[:TEXT_MAX]}"
            )
        elif (assertion := record.to_assertion()).is_broken and len(findings) < FINDINGS_MAX:
            sentence = f'{line.who} has broken the assertion {assertion.kind} "{assertion.message}"'
            if assertion.location:
                sentence += f" at {assertion.location}"
            if record.details:
                sentence += f": {json.dumps(record.details)[:TEXT_MAX]}"
            findings.setdefault(
                assertion.message, Finding("assertion", sentence, line.at, subject=assertion.message)
            )
    for line in lines:
        if _NO_OUTPUT.search(line.what):
            doubts[line.who] = (
                f"the Antithesis SDK in {line.who} cannot write its assertions: "
                "give it a file, and print that with `tail -F` (docs/search.md)"
            )
    if users := {line.who for line in lines if '"antithesis_' in line.what}:
        for gap in run.output.log_gaps_of(users):
            doubts.setdefault(gap.container, f"assertions may be missing, because {gap}")
    for name, placed in run.docker.containers.items():
        file = placed.spec.environment.get(OUTPUT_VARIABLE)
        if file and not _LOG_STREAM.fullmatch(file) and name not in users:
            doubts[name] = (
                f"{name} writes its assertions to {file}, and its log shows none: "
                "print that file with `tail -F` (docs/search.md)"
            )
    return Verdict(tuple(findings.values()), tuple(doubts.values()))


def assertions_in_output(output: ContainerOutput) -> tuple[Assertion, ...]:
    """Return the Antithesis SDK assertions that appear in the containers' output, without duplicates."""
    tally = AssertionTally(
        record.to_assertion()
        for _, record in _parse_assertion_records(_antithesis_output_lines(output))
        if record
    )
    return tuple(tally.known.values())


def _antithesis_output_lines(output: ContainerOutput) -> list[Line]:
    return [line for line in output.lines if "antithesis" in line.what]


def _parse_assertion_records(lines: list[Line]) -> Iterator[_PrintedAssertion]:
    """Yield the SDK's assertion records. A record can begin mid-line, after the program's own output."""
    decoder = json.JSONDecoder()
    for line in lines:
        end = 0
        while start := _RECORD.search(line.what, end):
            try:
                value, end = decoder.raw_decode(line.what, start.end())
                record = msgspec.convert(value, _AssertionRecord)
            except (ValueError, RecursionError, msgspec.ValidationError):
                yield _PrintedAssertion(line, None)
                break
            yield _PrintedAssertion(line, record)
