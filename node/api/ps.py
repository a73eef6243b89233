"""Lists processes as ps(1) does, for `docker top`: ps -ef, ps aux, or the columns that the user names."""

import re
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime

from ..errors import Failed, InvalidParameter
from ..model.container import DockerTopRow

FULL = ("", "-ef", "-fe", "ef")
BY_USE = ("aux", "-aux", "u")


def _cpu_percent(row: DockerTopRow, now: float) -> float:
    """Return a process's average CPU usage since it started, in percent."""
    return 100 * row.cpu_s / max(now - row.started_s, 1.0)


def _format_start_time(row: DockerTopRow, _: float) -> str:
    return datetime.fromtimestamp(row.started_s, UTC).strftime("%H:%M")


def _format_cpu_time(row: DockerTopRow, _: float) -> str:
    minutes, seconds = divmod(int(row.cpu_s), 60)
    return f"{minutes // 60:02}:{minutes % 60:02}:{seconds:02}"


Column = tuple[str, Callable[[DockerTopRow, float], str]]

_COLUMNS: Mapping[str, Column] = {
    "uid": ("UID", lambda row, _: row.user),
    "user": ("USER", lambda row, _: row.user),
    "pid": ("PID", lambda row, _: str(row.pid)),
    "ppid": ("PPID", lambda row, _: str(row.parent)),
    "c": ("C", lambda row, now: str(int(_cpu_percent(row, now)))),
    "pcpu": ("%CPU", lambda row, now: f"{_cpu_percent(row, now):.1f}"),
    "vsz": ("VSZ", lambda row, _: str(row.virtual_bytes >> 10)),
    "rss": ("RSS", lambda row, _: str(row.resident_bytes >> 10)),
    "stat": ("STAT", lambda row, _: row.state),
    "stime": ("STIME", _format_start_time),
    "start": ("START", _format_start_time),
    "tty": ("TTY", lambda row, _: row.terminal),
    "time": ("TIME", _format_cpu_time),
    "comm": ("COMMAND", lambda row, _: row.name or row.command.partition(" ")[0]),
    "cmd": ("CMD", lambda row, _: row.command),
    "args": ("COMMAND", lambda row, _: row.command),
    "command": ("COMMAND", lambda row, _: row.command),
}


def process_table(
    rows: Sequence[DockerTopRow], options: str, now: float
) -> tuple[Sequence[str], Sequence[Sequence[str]]]:
    """Format a container's processes for `docker top`, and return the column titles and the rows.

    ``options`` are ps(1) arguments such as "aux", and ``now`` is in seconds since 1970. Raises
    InvalidParameter for unsupported options, and Failed if they select no PID column.
    """
    columns = [_COLUMNS[name] for name in _column_names(options.strip())]
    titles = [title for title, _ in columns]
    if "PID" not in titles:
        raise Failed("Couldn't find PID field in ps output")
    return titles, [[text(row, now) for _, text in columns] for row in rows]


def _column_names(options: str) -> Sequence[str]:
    if options in FULL:
        return ("uid", "pid", "ppid", "c", "stime", "tty", "time", "cmd")
    if options in BY_USE:
        return ("user", "pid", "pcpu", "vsz", "rss", "tty", "stat", "start", "time", "command")
    chosen = re.fullmatch(r"-?[eA]?o\s*([a-z, ]+)", options)
    names = re.split(r"[\s,]+", chosen[1].strip()) if chosen else [""]
    if not all(name in _COLUMNS for name in names):
        known = ", ".join(_COLUMNS)
        raise InvalidParameter(f"ps {options}: only -ef, aux, and -o with these columns work here: {known}")
    return names
