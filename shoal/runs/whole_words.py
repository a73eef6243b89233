"""Looks for a text in a command's output, without taking a part of a word or number for the whole."""

import re


def contains_whole(output: str, wanted: str) -> bool:
    """Return whether an output has a text, and does not continue the word or number at either of its ends.

    >>> [contains_whole(output, "0") for output in ("0 lost", "0ms", "node-0", "10", "0.5", "1.0", "-0")]
    [True, True, True, False, False, False, False]
    >>> contains_whole("unhealthy", "healthy"), contains_whole("Python 3.15.0", "3.15")
    (False, True)
    """
    if wanted not in output:  # far faster than the pattern
        return False
    return re.search(f"{_guard_before(wanted)}{re.escape(wanted)}{_guard_after(wanted)}", output) is not None


def _guard_before(wanted: str) -> str:
    if re.match("[0-9]", wanted):
        return r"(?<![0-9])(?<![0-9]\.)(?<!(?<!\w)-)"
    if re.match("[A-Za-z]", wanted):
        return r"(?:(?<![A-Za-z])|(?<=[0-9;\[]m))"  # a colour code ends with "m"
    return ""


def _guard_after(wanted: str) -> str:
    if re.search(r"[0-9]\.[0-9]+\Z", wanted):  # a version or an address may go on with another part
        return "(?![0-9])"
    if re.search(r"[0-9]\Z", wanted):
        return r"(?!\.?[0-9])"
    if re.search(r"[A-Za-z]\Z", wanted):
        return "(?![A-Za-z])"
    return ""
