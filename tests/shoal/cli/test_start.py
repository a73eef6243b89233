"""`shoal --help` starts without click, and prints what click would print."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal

SCRIPT = str(Path(sys.executable).with_name("shoal"))


def started(*words, columns=""):
    """The output of Python with these arguments, and the modules that it has imported."""
    done = subprocess.run(
        [sys.executable, "-X", "importtime", *words],
        env=os.environ | {"COLUMNS": columns},
        capture_output=True,
        text=True,
        check=True,
    )
    return done.stdout, {line.rpartition("|")[2].strip() for line in done.stderr.splitlines()}


def of_click(program, columns):
    return CliRunner().invoke(shoal, ["--help"], prog_name=program, terminal_width=columns - 2).output


@pytest.mark.parametrize(
    ("words", "program", "columns"),
    [([SCRIPT, "--help"], "shoal", ""), (["-m", "shoal", "-h"], "python -m shoal", "200")],
)
def test_the_help_is_that_of_click_without_importing_it(words, program, columns):
    output, modules = started(*words, columns=columns)
    assert output == of_click(program, 80)
    assert len(output) < 4096, "a pipe takes it in one write"
    assert "shoal.cli.overview" in modules
    assert not modules & {"click", "msgspec"}


def test_env_imports_no_client_of_the_network():
    """A shell runs it for every change of host."""
    _, modules = started(SCRIPT, "env", "--unset")
    assert "shoal.cli.output" in modules
    assert not modules & {"grpc", "aiohttp"}


def test_no_command_imports_an_engine_before_it_runs():
    """A dataclass resolves the lazy imports in its annotations, and so undoes them unseen."""
    _, modules = started("-c", "import shoal.cli.commands.lab, shoal.cli.commands.sim")
    assert not modules & {"shoal.engines.search.seeds", "shoal.course.maelstrom.shrink", "asyncio"}


def test_a_narrow_terminal_gets_wrapped_lines():
    output, _ = started(SCRIPT, "--help", columns="60")
    assert output == of_click("shoal", 60) != of_click("shoal", 80)
