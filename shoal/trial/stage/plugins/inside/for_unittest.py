"""Has unittest, and so Django, run only the tests that `shoal try` names, and tell it when each test runs."""

import contextlib
import os
import sys
from typing import Any, Iterator, List

from .log import VARIABLE
from .sessions import Session

__unittest = True
"""Makes unittest skip this module's frames. It would take the first for the test, and cut off the rest."""


def take_part() -> None:
    """Make each outermost suite a session. The modules of cases and suites must be imported."""
    suite_class = sys.modules["unittest.suite"].TestSuite
    case_class = sys.modules["unittest.case"].TestCase
    run_suite = suite_class.run

    def run_as_session(suite: Any, *values: Any, **options: Any) -> Any:
        if VARIABLE not in os.environ:
            return run_suite(suite, *values, **options)
        session, run_case = Session(), case_class.run
        if session.only:
            _keep_only_wanted(suite, session, case_class)
        case_class.run = _timing(run_case, session)
        try:
            return run_suite(suite, *values, **options)
        finally:
            case_class.run = run_case
            session.close()

    suite_class.run = run_as_session


def _name_of(case: Any) -> str:
    """Return a name whose first part, as in pytest, is the same for the tests of one file."""
    return f"{type(case).__module__}::{case.id()}"


def _keep_only_wanted(suite: Any, session: Session, case_class: Any) -> None:
    members = getattr(suite, "_tests", [])  # a suite offers no other way to remove a test
    members[:] = [one for one in members if not isinstance(one, case_class) or _name_of(one) in session.only]
    for member in members:
        _keep_only_wanted(member, session, case_class)


def _count_problems(result: Any) -> int:
    return sum(len(getattr(result, name, ())) for name in ("errors", "failures", "skipped"))


@contextlib.contextmanager
def _timing_bodies(case_class: Any, session: Session) -> Iterator[None]:
    """Wrap the method that calls a test's body, since Python 3.8. A case itself must stay fit for pickle."""
    own = vars(case_class).get("_callTestMethod")
    call: Any = getattr(case_class, "_callTestMethod", None)

    def call_body(case: Any, method: Any) -> None:
        session.begin_body()
        try:
            call(case, method)
        finally:
            session.end_body()

    case_class._callTestMethod = call_body
    try:
        yield
    finally:
        del case_class._callTestMethod
        if own is not None:
            case_class._callTestMethod = own


def _timing(run_case: Any, session: Session) -> Any:
    running: List[Any] = []

    def run(case: Any, result: Any = None) -> Any:
        if running:  # a test runs another test
            return run_case(case, result)
        problems = _count_problems(result)
        running.append(case)
        session.begin_test(_name_of(case))
        try:
            with _timing_bodies(type(case), session):
                return run_case(case, result)
        finally:
            if _count_problems(result) > problems:
                session.note_failure()
            session.end_test()
            running.clear()

    return run
