"""Runs some of Python's own tests, inside a container: own_tests.py MODULE [LEFT-OUT-TEST ...]

It prints one line at the end: {"failed": [...], "skipped": 3, "passed": 90}.
"""

from __future__ import annotations

import io
import json
import sys
import unittest
from collections.abc import Iterator


def tests_of(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from tests_of(test)
        else:
            yield test


def main(module: str, left_out: set[str]) -> None:
    found = unittest.defaultTestLoader.loadTestsFromName(module)
    suite = unittest.TestSuite(test for test in tests_of(found) if name_of(test, module) not in left_out)
    written = io.StringIO()
    result = unittest.TextTestRunner(written, verbosity=0).run(suite)
    bad = [*result.errors, *result.failures, *((test, "") for test in result.unexpectedSuccesses)]
    failed = sorted({name_of(getattr(test, "test_case", test), module) for test, _ in bad})
    print(written.getvalue(), file=sys.stderr)
    passed = result.testsRun - len(failed) - len(result.skipped)
    print(json.dumps({"failed": failed, "skipped": len(result.skipped), "passed": passed}))


def name_of(test: unittest.TestCase, module: str) -> str:
    """Return "Class.method", or the text of what failed before a test could begin."""
    return test.id().removeprefix(f"{module}.")


if __name__ == "__main__":
    main(sys.argv[1], set(sys.argv[2:]))
