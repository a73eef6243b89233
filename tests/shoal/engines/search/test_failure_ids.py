"""The id of an exit stays the same for one error, and differs between errors."""

import pytest

from shoal.scenario.results.failure_ids import digest_of_report
from shoal.testbed.last_error import line_explaining_exit, report_around

GENERIC = "FATAL: could not start the server, see the messages above for details"


def digest(output):
    lines = [(0.0, line) for line in output.splitlines()]
    return digest_of_report(1, report_around(line_explaining_exit(lines), lines))


@pytest.mark.parametrize(
    ("template", "first", "second"),
    [
        ("{} 12:00:00.123 # Bad file format reading the append only file", "1:M 02 Jan", "17:S 28 Feb"),
        ("error: /data/{} is too short", "tmpg0vhu__v", "tmpabcdwxyz"),
        ("error: member {} has no log", "ab12", "9f3c"),
        ("error: no answer within {}", "900ms", "1.2s"),
        ("{}\n" + GENERIC, "replaying the log", "the last shutdown was clean"),
        ("[{}] error: " + "a long explanation " * 20, "7", "12345"),
    ],
)
def test_one_error_has_one_id(template, first, second):
    assert digest(template.format(first)) == digest(template.format(second))


@pytest.mark.parametrize(
    ("template", "first", "second"),
    [
        ("error: /data/{} is too short", "ibdata1", "ibtmp1"),
        ("cannot open the log, errno {}", "2", "28"),
        ("{}\n" + GENERIC, "log is empty", "checksum mismatch in table"),
        ("{}\nAborting", "the port is taken", "the disk is full"),
        ("java.io.EOFException\n\tat {}(A.java:1)", "Log.read", "Snapshot.read"),
        ("    {}\nValueError: this text cannot be read as a number", "load_term()", "load_log()"),
    ],
)
def test_other_error_has_another_id(template, first, second):
    assert digest(template.format(first)) != digest(template.format(second))
