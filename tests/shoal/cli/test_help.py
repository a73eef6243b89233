"""Every --help can be read on a terminal of 80 columns, and so can `make help`."""

import pkgutil
import re
import subprocess
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import click
from click.testing import CliRunner

from shoal.cli import commands
from shoal.cli.main import shoal

COLUMNS = 80


def verbs(command: click.Command, words: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """The words of every command below this one, and its own."""
    yield words
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            below = command.get_command(context, name)
            assert below is not None
            yield from verbs(below, (*words, name))


def test_no_line_of_any_help_breaks_at_80_columns() -> None:
    long = [
        line
        for words in verbs(shoal)
        for line in CliRunner().invoke(shoal, [*words, "--help"], terminal_width=COLUMNS).output.splitlines()
        if len(line) > COLUMNS
    ]
    assert long == []


def test_every_command_stands_under_one_heading() -> None:
    text = CliRunner().invoke(shoal, ["--help"], terminal_width=COLUMNS).output.partition("\nOptions:\n")[2]
    sections = {
        heading: re.findall(r"^  (\w+)  ", rows, re.M)
        for heading, rows in re.findall(r"^(\S.*):\n((?:  .*\n)+)", text, re.M)
    }
    assert [*sections.items()][:3] == [
        ("Run a cluster", ["doctor", "up", "env", "ps", "chaos", "kill", "down"]),
        ("Find out what breaks a system", ["try", "play", "sim"]),
        ("Take or teach a course", ["lab", "grade"]),
    ]
    assert "Commands" not in sections
    listed = [name for names in sections.values() for name in names]
    for row in text.partition("More commands")[2].partition("\n\n")[0].splitlines()[1:]:
        listed += row.rpartition("  ")[2].split(", ")
    assert sorted(listed) == sorted(shoal.list_commands(click.Context(shoal)))

    defined = [
        value
        for module in pkgutil.iter_modules(commands.__path__, f"{commands.__name__}.")
        for value in vars(import_module(module.name)).values()
        if isinstance(value, click.Command) and value is not shoal
    ]
    reached = [shoal.get_command(click.Context(shoal), name) for name in listed]
    for command in reached:
        reached += getattr(command, "commands", {}).values()
    missing = [command.callback for command in defined if command not in reached]
    assert missing == [], "add it to SECTIONS in shoal/cli/overview.py"


def test_the_help_imports_no_command() -> None:
    script = (
        "import sys, shoal.cli.main as m; m.shoal(['--help'], standalone_mode=False); print(*sys.modules)"
    )
    output = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout
    assert "Run a cluster:" in output
    assert "shoal.cli.commands" not in output


def test_no_line_of_make_help_breaks_either() -> None:
    said = subprocess.run(
        ["make", "help"], cwd=Path(__file__).parents[3], capture_output=True, text=True, check=True
    ).stdout
    assert "make demo " in said
    assert [line for line in said.splitlines() if len(line) > COLUMNS] == []
