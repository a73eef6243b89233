"""Writes the list of commands in docs/reference/commands.md from the code: python docs/commands.py."""

from collections.abc import Iterable, Iterator
from itertools import product
from pathlib import Path
from typing import NamedTuple

import click

from shoal.cli.main import SECTIONS, shoal
from shoal.cli.overview import DESCRIBED_SECTIONS
from shoal.scenario.schema.fault_steps import FAULT_STEPS

PAGE = Path(__file__).resolve().parent / "reference/commands.md"
MARK = "<!-- docs/commands.py writes the rest of this page. -->\n"
OPTION_GROUPS = {
    "scope": "--direction --peer --container --to --protocol --port --plane --network --on",
    "call": "--skip --times --outside",
    "search": "--seed --seeds --budget --keep-going",
    "sweep": "--repeat --vary",
    "results": "--report --junit --keep --json",
}
"""Options that several commands share. The page lists each group once."""
OF_EVERY_FAULT = "--json --name --for"
STEP_NAMES = {
    f"chaos {step.command.name}": step.__struct_config__.tag for step in FAULT_STEPS if step.command
}
"""The commands that are derived from a scenario step. The page links to the description of that step."""


class Row(NamedTuple):
    """A command, without the word `shoal`."""

    usage: str
    purpose: str
    flags: list[str]

    @property
    def is_fault(self) -> bool:
        """Whether the command injects a fault of `shoal chaos`."""
        return self.usage.startswith("`chaos ") and {*OF_EVERY_FAULT.split()} <= {*self.flags}

    def __str__(self) -> str:
        implied = OF_EVERY_FAULT.split() if self.is_fault else []
        options = _quoted(flag for flag in self.flags if flag not in implied)
        for name, flags in OPTION_GROUPS.items():
            options = options.replace(_quoted(flags.split()), f"*{name}*")
        usage = self.usage.replace("`chaos ", "`") if self.is_fault else self.usage
        return f"| {usage} | {self.purpose} | {options} |"


def _quoted(flags: Iterable[str]) -> str:
    return " ".join(f"`{flag}`" for flag in flags)


def _rows(parent: click.Context, name: str) -> Iterator[Row]:
    """Yield the table row of a command, or those of its subcommands."""
    assert isinstance(parent.command, click.Group)
    command = parent.command.get_command(parent, name)
    assert command is not None, f"there is no command {name}"
    if command.hidden:
        return
    context = click.Context(command, parent, name)
    if isinstance(command, click.Group):
        for subcommand in command.list_commands(context):
            yield from _rows(context, subcommand)
        return
    path = context.command_path.removeprefix("shoal ")
    arguments = [piece for piece in command.collect_usage_pieces(context) if piece != command.options_metavar]
    # Each alternative gets a form of its own, because a "|" would end the cell.
    forms = product([path], *(piece.strip("{}").split("|") for piece in arguments))
    usage = ", ".join(f"`{' '.join(form)}`" for form in forms)
    purpose = " ".join((command.help or "").partition("\n\n")[0].split())
    if step := STEP_NAMES.get(path):
        purpose = f"[`{step}`](experiments/scenario-reference.md#{step})"
    options = [option for option in command.params if isinstance(option, click.Option) and not option.hidden]
    flags = [flag for option in options for flag in (*option.opts, *option.secondary_opts)]
    yield Row(usage, purpose, [flag for flag in flags if flag.startswith("--")])


def _table(rows: Iterable[Row]) -> list[str]:
    return ["| command | purpose | options |", "|---|---|---|", *map(str, rows), ""]


def with_current_tables(page: str) -> str:
    """Return the page with a table for each section of `shoal --help`, and one of faults, after its mark."""
    lines = [
        page[: page.index(MARK)] + MARK,
        "Each command follows `shoal`. These words stand for options:",
        "",
    ]
    lines += [*(f"* *{name}*: {_quoted(flags.split())}" for name, flags in OPTION_GROUPS.items()), ""]
    sections = [(heading, [*commands]) for heading, commands in SECTIONS.items()]
    others = [name for _, names in sections[DESCRIBED_SECTIONS:] for name in names]
    for heading, names in (*sections[:DESCRIBED_SECTIONS], ("More commands", others)):
        rows = [row for name in names for row in _rows(click.Context(shoal, info_name="shoal"), name)]
        lines += [f"### {heading}", "", *_table(row for row in rows if not row.is_fault)]
        if faults := [row for row in rows if row.is_fault]:
            lines += [
                "### Inject faults",
                "",
                f"These commands follow `shoal chaos`, and also have {_quoted(OF_EVERY_FAULT.split())}.",
            ]
            lines += ["Links lead to the equivalent scenario steps.", "", *_table(faults)]
    return "\n".join(lines)


if __name__ == "__main__":
    PAGE.write_text(with_current_tables(PAGE.read_text()))
