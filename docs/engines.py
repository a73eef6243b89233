"""Writes the tables of docs/reference/experiments/engines.md from the code: python docs/engines.py."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from pathlib import Path

import click

from shoal.cli.main import shoal
from shoal.scenario.validation.needs import OFFERS, EngineFeature

PAGE = Path(__file__).resolve().parent / "reference/experiments/engines.md"
ENGINE_TITLES = {"simulator": "simulator", "guest": "guest kernel", "live": "live cluster"}
COMMANDS = ("play", "sim", "try", "maelstrom test", "lab check", "grade")
OPTIONS = {
    "--seeds": "run many seeds",
    "--budget": "limit the time of the search",
    "--shrink": "reduce a failure to the faults that cause it",
    "--debug": "open a prompt at the failure",
    "--on": "spread the work over several machines",
    "--report": "write an HTML report",
    "--keep": "save the evidence in a folder",
    "--junit": "write JUnit XML",
    "--json": "print the result as JSON",
}


def _yes_no_table(header: Sequence[str], rows: Iterable[tuple[str, Sequence[bool]]]) -> str:
    lines = [f"| {' | '.join(header)} |", "|---" * len(header) + "|"]
    for title, answers in rows:
        cells = " | ".join("yes" if answer else "no" for answer in answers)
        lines.append(f"| {title} | {cells} |")
    return "\n".join(lines) + "\n"


def _feature_table() -> str:
    header = ["the scenario needs", *(ENGINE_TITLES[engine] for engine in OFFERS)]
    rows = [(feature.value, [feature in offered for offered in OFFERS.values()]) for feature in EngineFeature]
    return _yes_no_table(header, rows)


def _option_names(command_name: str) -> set[str]:
    command: click.Command | None = shoal
    for word in command_name.split():
        assert isinstance(command, click.Group)
        command = command.get_command(click.Context(command), word)
    assert command is not None, f"there is no command {command_name}"
    return {name for parameter in command.params for name in parameter.opts}


def _option_table() -> str:
    header = ["option", *(f"`{command}`" for command in COMMANDS)]
    rows = [
        (f"`{option}`: {purpose}", [option in _option_names(command) for command in COMMANDS])
        for option, purpose in OPTIONS.items()
    ]
    return _yes_no_table(header, rows)


def with_current_tables(page: str) -> str:
    """Return the page with its generated tables renewed. Each table is found by its first cell."""
    for table in (_feature_table(), _option_table()):
        first_cell = table.split("|")[1]
        page, count = re.subn(rf"^\|{first_cell}\|.*\n(\|.*\n)*", table, page, flags=re.MULTILINE)
        assert count == 1, f"{PAGE.name} needs one table that begins with |{first_cell}|"
    return page


if __name__ == "__main__":
    PAGE.write_text(with_current_tables(PAGE.read_text()))
