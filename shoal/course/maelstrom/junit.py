"""Writes Maelstrom runs as JUnit XML."""

import xml.etree.ElementTree as ElementTree
from collections.abc import Callable, Sequence

from shoal.course.maelstrom.result import Result
from shoal.report.junit import JUnitCase, as_xml, build_test_suite


def results_as_junit(results: Sequence[Result], again: Callable[[Result], str]) -> str:
    """Return JUnit XML with a test suite for each run.

    A failed run is reported as a <failure>, and an undecided run as an <error>. ``again`` returns the command
    that replays a run.
    """
    root = ElementTree.Element("testsuites")
    for result in results:
        case = JUnitCase("the program is right", None)
        if not result.passed:
            case.element = "failure" if result.mistakes else "error"
            case.lines = [str(result.verdict), f"Play it again: {again(result)}"]
        root.append(build_test_suite(f"{result.title} (seed {result.seed})", result.title, [case], None))
    return as_xml(root)
