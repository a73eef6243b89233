"""Runs some of Python's own tests, inside a container: own_tests.py MODULE [LEFT-OUT-TEST ...]

It prints one line at the end: {"failed": [...], "skipped": 3, "passed": 90}.
"""

import io
import json
import os
import sys
import threading
import unittest
from collections.abc import Iterator

LIMIT_S = 1200
"""Of virtual time, in which a test that waits for ever would otherwise keep the simulator busy."""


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

    def give_up() -> None:
        print("This test does not end:", written.getvalue().splitlines()[-1], file=sys.__stdout__, flush=True)
        os._exit(1)

    watchdog = threading.Timer(LIMIT_S, give_up)
    watchdog.daemon = True
    watchdog.start()
    result = unittest.TextTestRunner(written, verbosity=2).run(suite)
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
