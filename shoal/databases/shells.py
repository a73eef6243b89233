"""Has built-in settings for database clients such as psql, so workloads can use them without setup."""

import re
from typing import NamedTuple

_NOTICE = re.compile(r"^-> Redirected to slot \[\d+\] located at \S+\r?\n", re.MULTILINE)


def strip_redis_redirect_lines(output: str) -> str:
    """Remove the "Redirected to slot" lines that `redis-cli -c` prints before a reply.

    This is applied to the output of every client, because a wrapper script may hide that it is redis-cli.
    """
    return _NOTICE.sub("", output)


class DatabaseClientPreset(NamedTuple):
    """The flags and statements that Shoal needs to drive a known database client."""

    echo: str = ""
    """The statement that makes it print {mark} on a line of its own."""
    flags: tuple[str, ...] = ()
    """Added to its command: print bare values at once, and go on after an error."""
    is_sql: bool = False
    """Its statements end with a semicolon, and `rollback` ends a transaction."""
    guard: str = ""
    """A statement that makes the client exit if `begin` has failed.

    With a guard, a whole transaction is sent at once. So the server must ignore all statements after an
    error, and answer the commit with ROLLBACK.
    """


# The empty name keeps the mark out of a header.
_MARIADB = DatabaseClientPreset(
    "select '{mark}' as '';",
    ("--unbuffered", "--skip-column-names", "--force", "--loose-skip-print-query-on-error"),
    is_sql=True,
)
KNOWN_CLIENTS = {
    "psql": DatabaseClientPreset(
        "\\echo {mark}",
        ("--no-align", "--tuples-only", "--no-psqlrc", "--set=QUIET=off"),
        is_sql=True,
        guard="\\if :ERROR \\q \\endif\n",
    ),
    "mariadb": _MARIADB,
    "mysql": _MARIADB,
    "redis-cli": DatabaseClientPreset("echo {mark}"),
    "valkey-cli": DatabaseClientPreset("echo {mark}"),
}
