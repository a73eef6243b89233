"""Judges the assertions that programs print through the local output of the Antithesis SDK.

With ANTITHESIS_SDK_LOCAL_OUTPUT=/dev/stdout, the SDK prints a line of JSON when an assertion is first true,
and when it is first false. A line with `hit: false` only declares one.
"""

import json
import re
from collections.abc import Collection, Iterator
from typing import Any, Literal, NamedTuple

import msgspec

from shoal.judge.verdict import Finding, Line, Verdict
from shoal.runs.checks.observations import RunObservations
from shoal.scenario.results.assertions import Assertion, AssertionTally
from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.system.decoding import prepared
from shoal.testbed.line_store import lines_with_word
from shoal.testbed.transcript import ContainerOutput

FINDINGS_MAX = 100
TEXT_MAX = 300
ASSERTIONS_HOLD = "assertions hold"
_LOG_STREAM = re.compile(r"/dev/std(out|err)|/(dev|proc/\w+)/fd/[12]")
_RECORD = re.compile(r'\{\s*"antithesis_assert"\s*:\s*')
_SDK_RECORD = re.compile(r'\{\s*"antithesis_\w+"\s*:')
"""Matches any record of the SDK. A working SDK begins with the record of its version."""
_GO_SDK_ERROR = "[* antithesis-sdk-go *]"
"""The prefix with which the Go SDK logs that it cannot write."""


class _AssertionRecord(msgspec.Struct, frozen=True):
    assert_type: Literal["always", "sometimes", "reachability"]
    display_type: str
    message: str
    hit: bool
    must_hit: bool
    condition: Any
    """The Python SDK prints the value as it is, such as a list."""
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
            is_reached=self.hit and (bool(self.condition) or self.assert_type != "sometimes"),
            is_broken=self.hit and (is_false or is_forbidden),
        )


class _PrintedAssertion(NamedTuple):
    line: Line
    record: _AssertionRecord | None
    """The parsed assertion record, or None if the line cannot be parsed."""


def check_assertions(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield an outcome for each container that uses the Antithesis SDK, or is configured for it."""
    lines = _antithesis_output_lines(run.output)
    users = dict.fromkeys(line.who for line in lines if _SDK_RECORD.search(line.what))
    broken: dict[str, set[str]] = {name: set() for name in users}
    unreadable: set[str] = set()
    for line, record in _parse_assertion_records(lines):
        claim = Claim(ASSERTIONS_HOLD, line.who)
        if record is None:
            if line.who not in unreadable:
                unreadable.add(line.who)
                yield claim.unchecked(
                    f"{line.who} printed an assertion that cannot be read: {line.what[:TEXT_MAX]}"
                )
        elif (assertion := record.to_assertion()).is_broken:
            messages = broken[line.who]
            if assertion.message not in messages and len(messages) < FINDINGS_MAX:
                messages.add(assertion.message)
                yield claim.violated(_finding(line, record))
    for name in users:
        gaps = (f"assertions may be missing, because {gap}" for gap in run.output.log_gaps_of([name]))
        yield Claim(ASSERTIONS_HOLD, name).judged(Verdict(undecided=tuple(gaps)))
    yield from _outcomes_of_silent_containers(run, users)


def _finding(line: Line, record: _AssertionRecord) -> Finding:
    assertion = record.to_assertion()
    sentence = f'{line.who} has broken the assertion {assertion.kind} "{assertion.message}"'
    if assertion.location:
        sentence += f" at {assertion.location}"
    if record.details:
        sentence += f": {json.dumps(record.details)[:TEXT_MAX]}"
    return Finding("assertion", sentence, line.at, subject=assertion.message)


def _outcomes_of_silent_containers(run: RunObservations, users: Collection[str]) -> Iterator[CheckOutcome]:
    """Yield an outcome for each container that names a file for the SDK, but has printed no record."""
    # An entrypoint can set the variable itself, where Shoal does not see it.
    lines = _antithesis_output_lines(run.output)
    files = {line.who: "/dev/stdout" for line in lines if _GO_SDK_ERROR in line.what}
    for program in run.output.programs:
        if program.assertion_file:
            files[program.container] = program.assertion_file
    for name, file in files.items():
        if name in users:
            continue
        if _LOG_STREAM.fullmatch(file):
            reason = (
                f"the Antithesis SDK in {name} wrote nothing to the log, and may be unable to open it: "
                "give it a file, and print that with `tail -F`"
            )
        else:
            reason = (
                f"{name} writes its assertions to {file}, and its log shows none: "
                "print that file with `tail -F`"
            )
        yield Claim(ASSERTIONS_HOLD, name).unchecked(reason)


def assertions_in_output(output: ContainerOutput) -> tuple[Assertion, ...]:
    """Return the Antithesis SDK assertions that appear in the containers' output, without duplicates."""
    tally = AssertionTally(
        record.to_assertion()
        for _, record in _parse_assertion_records(_antithesis_output_lines(output))
        if record
    )
    return tuple(tally.known.values())


def _antithesis_output_lines(output: ContainerOutput) -> list[Line]:
    return lines_with_word(output.lines, "antithesis")


def _parse_assertion_records(lines: list[Line]) -> Iterator[_PrintedAssertion]:
    """Yield the SDK's assertion records. A record can begin mid-line, after the program's own output."""
    decoder = json.JSONDecoder()
    for line in lines:
        end = 0
        while start := _RECORD.search(line.what, end):
            try:
                value, end = decoder.raw_decode(line.what, start.end())
                record = msgspec.convert(value, prepared(_AssertionRecord))
            except ValueError, RecursionError, msgspec.ValidationError:
                yield _PrintedAssertion(line, None)
                break
            yield _PrintedAssertion(line, record)
