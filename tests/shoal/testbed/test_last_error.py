"""The line of a log that a finding quotes."""

import pytest

from shoal.testbed.last_error import line_explaining_exit


@pytest.mark.parametrize(
    ("output", "place"),
    [
        ("ERROR Cannot load|java.io.IOException: No snapshot|\tat a.Error(A.java:1)|ERROR Exiting JVM", 1),
        ("panic: nil map|goroutine 1 [running]:|panic({0x1, 0x2})|\t/go/panic.go:7|exit status 2", 0),
        ("Traceback (most recent call last):|    raise KeyError(key)|KeyError: 'a'", 2),
        ("FATAL:  no checkpoint|LOG:  startup process failed|LOG:  database system is shut down", 0),
        ("ready|bye", 1),
    ],
    ids=["Java", "Go", "Python", "PostgreSQL", "no error"],
)
def test_the_last_error_is_the_telling_line(output, place):
    lines = output.split("|")
    assert line_explaining_exit([(0, "OSError: long ago"), *((60, line) for line in lines)]) == lines[place]


@pytest.mark.parametrize(
    "error", ["Error: connect ECONNREFUSED", "error: terminating connection", "TypeError [ERR_ARG]: no path"]
)
def test_the_error_of_nodejs_is_found_above_its_properties(error):
    printed = f"""      throw er; // Unhandled 'error' event
{error}
    at Socket.emit (node:events:524:28)
Emitted 'error' event on Pool instance at:
    at Client.emit (node:events:524:28) {{
  severity: 'FATAL',
  client: Client {{
    _events: {{ error: [Function (anonymous)] }},
      error: [Function: reportStreamError]
}}
Node.js v20.20.2"""
    assert line_explaining_exit([(0, line) for line in printed.splitlines()]) == error


def test_a_coloured_error_is_found():
    assert line_explaining_exit([(0, "\x1b[1;31mFATAL\x1b[0m no disk"), (0, "bye")]) == "FATAL no disk"
