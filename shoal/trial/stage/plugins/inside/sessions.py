"""Records when each test of a test runner's session runs."""

import json
import os
from typing import Any, Dict, List

from .applications import follow_frameworks
from .log import VARIABLE, now, report


class Session:
    """A session that has found the variable. It hides the variable from the sessions that its tests start."""

    def __init__(self) -> None:
        self._wanted = os.environ.pop(VARIABLE)
        self.only = set(json.loads(self._wanted))
        """The names of the tests to run; none for all tests."""
        self._began = now()
        self._tests: List[Dict[str, Any]] = []
        self._test: Dict[str, Any] = {}

    def begin_test(self, name: str) -> None:
        """Note that a test's set-up begins."""
        follow_frameworks()
        self._test = {"name": name, "began": now(), "has_passed": True}

    def begin_body(self) -> None:
        """Note that the set-up is over."""
        follow_frameworks()
        self._test["body_began"] = now()

    def end_body(self) -> None:
        """Note that the clean-up begins."""
        self._test["body_ended"] = now()

    def note_failure(self) -> None:
        """Note that the test has failed, or has skipped itself."""
        self._test["has_passed"] = False

    def end_test(self) -> None:
        """Note that the clean-up is over."""
        test, self._test = self._test, {}
        test["ended"] = now()
        # Either its set-up has failed, or a plugin has run its body in another process.
        test.setdefault("body_began", test["began" if test["has_passed"] else "ended"])
        test.setdefault("body_ended", test["ended"])
        self._tests.append(test)

    def close(self) -> None:
        """Report the tests, and let the next session of this process take part."""
        os.environ[VARIABLE] = self._wanted
        if self._tests:
            report({"type": "session", "began": self._began, "ended": now(), "tests": self._tests})
