"""Finds the names of failed tests in the output of common test runners."""

import re

from shoal.node.text import without_terminal_codes

NAMES_MAX = 20
LINE_MAX = 300
_DURATION = r"(?: \([\d.]+ ?m?s\))?$"
_FORMS = tuple(
    re.compile(form)
    for form in (
        r"(?:FAILED|ERROR) \S+?::(.+?)(?: - .*)?$",  # pytest
        r"(?:FAIL|ERROR): (\w+) \(",  # unittest
        r"--- FAIL: (\S+)",  # go test
        r"not ok (?:\d+ )?(?:- )?(?!.* # [A-Z]{4})(.+)",  # TAP, without a directive: node --test, bats
        rf"[\u2716\u2715\u2717\u00d7] (?!failing tests:)(.+?){_DURATION}",  # node --test, Jest, Vitest
        r"\u25cf (?!Console$|\w+ Warning:$)(?:.* \u203a )?(.+)",  # Jest
        # Playwright
        rf"(?:\u2718 +\d+|\d+\)) .*:\d+:\d+.* \u203a (.+?)(?: \(retry #\d+\))?(?: \u2500+)?{_DURATION}",
        r"test (\S+) \.\.\. FAILED",  # cargo test
        r"\d+\) (?!(?:Failure|Error):$)(.+):$",  # Mocha, but not Minitest's headings
        r"rspec \S+ # (.+)",
        r"\[ERROR\] (\S+) .*<<< (?:FAILURE|ERROR)!$",  # Maven
        r"(\S+ > .+) FAILED$",  # Gradle
        r"FAIL(?:ED)?:? +(?![( ]|\S+\.[cm]?[jt]sx?(?: \(.*\))?$)(.+?)(?:: .*)?$",  # scripts, not Jest's files
    )
)
_MOCHA_SUITES = re.compile(r"^  (\d+\)) .*[^:\n]\n(?: {7,}\S.*\n){0,9}? {7,}(?=\S.*:$)", re.MULTILINE)
"""In Mocha's summary, a line for each suite stands between the number of a failure and its test."""


def failed_tests(output: str) -> dict[str, str]:
    """Find the first few failed tests in a test runner's output, and map each name to its output line."""
    line_by_name: dict[str, str] = {}
    plain = "\n".join(without_terminal_codes(printed[:LINE_MAX]) for printed in output.splitlines())
    for line in map(str.strip, _MOCHA_SUITES.sub(r"\1 ", plain).splitlines()):
        for form in _FORMS:
            if match := form.match(line):
                line_by_name.setdefault(match[1], line)
                break
        if len(line_by_name) >= NAMES_MAX:
            break
    return line_by_name
