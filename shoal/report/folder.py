"""Saves the verdict, history and logs of one run in the folder that the user named with `--keep`."""

import json
from array import array
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote

import msgspec

from shoal.node.model.visible import escape_control_characters
from shoal.report.run_files import write_run_files
from shoal.report.summary import format_timed_event, summary
from shoal.runs.kept_histories import export_for_jepsen
from shoal.scenario.results.result import Result
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema.model import Scenario
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder
from shoal.testbed.transcript import ContainerOutput

PAGE = "report.html"
SWEEP_FILE = "shoal-sweep.json"
"""Marks the folder of a sweep."""


def write_run_folder(  # noqa: PLR0913
    folder: Path,
    scenario: Scenario,
    result: Result,
    printed: ContainerOutput,
    again: str,
    *,
    private: PrivateFolder,
    with_requests: bool = True,
) -> None:
    """Write a run's verdict, events, history and logs into an empty folder. Raises OSError.

    The HTML report and the tables are written separately. ``again`` is the command that repeats the run.
    Without ``with_requests``, verdict.json leaves the requests to requests.csv. A file that cannot be
    searched for secrets goes to ``private``.
    """
    text = [*map(str, printed.gaps), *summary(scenario, result, again)]
    write_verdict(folder, text, result.as_json(with_samples=with_requests))
    write_lines(
        folder / "events.log",
        (format_timed_event(event.at, f"{event.who}: {event.what}") for event in result.story),
    )
    if result.workloads:
        write_history(
            folder,
            (
                (workload.name, operation)
                for workload in result.workloads
                for operation in workload.operations
            ),
        )
    for number, workload in enumerate(result.workloads, 1):
        if workload.basis is not None and not workload.basis.has_leftovers:
            file = folder / f"jepsen-{number}-{workload.model}.json"
            write_lines(file, export_for_jepsen(workload, workload.basis))
    write_logs(folder, _logs_of(printed))
    if remarks := [*write_run_files(folder, result.files, private)]:
        write_lines(folder / "files.txt", remarks)


def _logs_of(printed: ContainerOutput) -> dict[str, Iterator[str]]:
    """Return the log of each container. A line is formatted only when it is written, to save memory."""
    places = {program.container: array("I") for program in printed.programs}
    for place, line in enumerate(printed.lines):
        places.setdefault(line.who, array("I")).append(place)

    def log_of(name: str) -> Iterator[str]:
        for line in map(printed.lines.__getitem__, places[name]):
            yield format_timed_event(line.at, line.what)
        yield from (f"shoal: {gap}" for gap in printed.log_gaps_of([name]))

    return {name: log_of(name) for name in places}


def write_verdict(folder: Path, text: Iterable[str], fields: Mapping[str, Any]) -> None:
    """Write a run's summary ``text`` to verdict.txt, and its result ``fields`` to verdict.json."""
    write_lines(folder / "verdict.txt", text)
    write_lines(folder / "verdict.json", [format_json(fields)])


def format_json(fields: object) -> str:
    """Format a result as indented JSON."""
    try:
        return msgspec.json.format(msgspec.json.encode(fields, enc_hook=float), indent=2).decode()
    except UnicodeEncodeError:  # a program's output or an argument was not UTF-8
        return json.dumps(fields, indent=2)


def write_history(folder: Path, operations: Iterable[tuple[str, OperationResult]]) -> None:
    """Write the clients' operations to history.jsonl, one per line, each with the name of its workload."""
    lines = ({"workload": name, **msgspec.structs.asdict(operation)} for name, operation in operations)
    write_lines(folder / "history.jsonl", (msgspec.json.encode(line).decode() for line in lines))


def write_logs(folder: Path, logs: Mapping[str, Iterable[str]]) -> None:
    """Write the log of each container or node to logs/NAME.log in ``folder``."""
    (folder / "logs").mkdir(exist_ok=True)
    for name, lines in logs.items():
        write_lines(folder / "logs" / f"{quote(name, safe='')}.log", lines)


def write_lines(file: Path, lines: Iterable[str]) -> None:
    """Write a text or JSON file, with its secrets masked and its control characters escaped."""
    mask = known_secrets.mask_json if file.suffix in (".json", ".jsonl") else known_secrets.mask_text
    with file.open("w", encoding="utf-8", errors="replace") as opened:
        opened.writelines(f"{escape_control_characters(mask(line))}\n" for line in lines)
