"""Writes the list of commands in docs/reference/commands.md from the code: python docs/commands.py."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from pathlib import Path

import click

from shoal.cli.main import SECTIONS, shoal
from shoal.cli.overview import DESCRIBED_SECTIONS

PAGE = Path(__file__).resolve().parent / "reference/commands.md"
MARK = "<!-- docs/commands.py writes the rest of this page. -->\n"
SCOPE = "`--direction` `--peer` `--container` `--to` `--protocol` `--port` `--plane` `--network` `--on`"
"""The options that select the traffic of a fault. The page lists them once."""
OF_EVERY_FAULT = "`--json` `--name` `--for`"


def _rows(parent: click.Context, name: str) -> Iterator[str]:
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
    arguments = [piece for piece in command.collect_usage_pieces(context) if piece != command.options_metavar]
    # Each alternative gets a form of its own, because a "|" would end the cell.
    forms = product([context.command_path], *(piece.strip("{}").split("|") for piece in arguments))
    usage = ", ".join(f"`{' '.join(form)}`" for form in forms)
    summary = " ".join((command.help or "").partition("\n\n")[0].split())
    options = [option for option in command.params if isinstance(option, click.Option) and not option.hidden]
    flags = [flag for option in options for flag in (*option.opts, *option.secondary_opts)]
    listed = " ".join(f"`{flag}`" for flag in flags if flag.startswith("--"))
    listed = listed.replace(SCOPE, "*scope*").replace(OF_EVERY_FAULT, "*fault*")
    yield f"| {usage} | {summary} | {listed} |"


def with_current_tables(page: str) -> str:
    """Return the page with a table for each section of `shoal --help` after its mark."""
    lines = [page[: page.index(MARK)] + MARK]
    lines += [f"Among the options, *fault* stands for {OF_EVERY_FAULT}, and *scope* for {SCOPE}.", ""]
    sections = [(heading, [*commands]) for heading, commands in SECTIONS.items()]
    others = [name for _, names in sections[DESCRIBED_SECTIONS:] for name in names]
    for heading, names in (*sections[:DESCRIBED_SECTIONS], ("More commands", others)):
        lines += [f"### {heading}", "", "| command | purpose | options |", "|---|---|---|"]
        lines += [row for name in names for row in _rows(click.Context(shoal, info_name="shoal"), name)]
        lines.append("")
    return "\n".join(lines)


if __name__ == "__main__":
    PAGE.write_text(with_current_tables(PAGE.read_text()))
