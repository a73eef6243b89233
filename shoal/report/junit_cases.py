"""Parses the JUnit XML of a test runner."""

import xml.etree.ElementTree as ElementTree
from collections.abc import Iterable, Iterator
from typing import NamedTuple

DEPTH_MAX = 50
"""The parser recurses, so a deeper file is refused before it reaches Python's limit."""


class ReportedCase(NamedTuple):
    """A test, with its suites and class before its name in ``path``."""

    path: tuple[str, ...]
    outcome: str
    """One of "passed", "failed" and "skipped"."""
    message: str = ""
    """What the runner says about its failure."""


class _BuilderWithoutEntities(ElementTree.TreeBuilder):
    def doctype(self, *_: object) -> None:
        raise ValueError("it has a DOCTYPE")


def parse_junit(content: bytes) -> list[ReportedCase] | None:
    """Return the tests of a JUnit file, or None for other XML. Raises ValueError."""
    try:
        parser = ElementTree.XMLParser(target=_BuilderWithoutEntities())  # noqa: S314 - it has no entities
        parser.feed(content.translate(None, _CONTROL_CODES) if content.startswith(b"<") else content)
        root = parser.close()
    except (ElementTree.ParseError, LookupError) as error:
        raise ValueError(f"it is not valid XML ({error})") from None
    return list(_cases([root], ())) if root.tag in ("testsuites", "testsuite") else None


_CONTROL_CODES = bytes(code for code in range(32) if code not in b"\t\n\r")
"""Some runners copy the color codes of a failure into their report, although XML forbids them."""


def _cases(elements: Iterable[ElementTree.Element], suites: tuple[str, ...]) -> Iterator[ReportedCase]:
    if len(suites) > DEPTH_MAX:
        raise ValueError("its suites are nested too deeply")
    for element in elements:
        name = " ".join(element.get("name", "").split())
        if element.tag in ("testsuites", "testsuite"):
            yield from _cases(element, (*suites, name))
        elif element.tag == "testcase":
            tags = {child.tag for child in element}
            failures = [child for child in element if child.tag in ("failure", "error")]
            outcome = "failed" if failures else "passed"
            parts = (failures[0].get("message"), failures[0].text) if failures else ()
            message = "\n".join(dict.fromkeys(part.strip() for part in parts if part and part.strip()))
            if "skipped" in tags or element.get("status") in ("notrun", "disabled"):
                outcome = "skipped"
            yield ReportedCase((*filter(None, (*suites, element.get("classname"))), name), outcome, message)
