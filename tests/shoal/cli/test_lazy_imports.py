"""Brief commands load only what they use, and print the same as with all modules loaded."""

import random
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.lazy_imports import BRIEF_COMMANDS, is_brief
from shoal.cli.main import COMMANDS, shoal
from shoal.cli.output import PIPE_WIDTH, build_table, print_table
from shoal.cli.rich_console import RichConsole
from tests.support.imports import HEAVY, loaded_among, run_shoal

ROOT = Path(__file__).parents[3]
EXAMPLES = [str(file) for file in sorted((ROOT / "examples").glob("*.yaml"))]

RESOLVE_ALL = """
import importlib, sys
from shoal.cli.lazy_imports import make_imports_lazy
make_imports_lazy()
for name in sys.argv[1:]:
    importlib.import_module(name)
done = set()
while left := [name for name in sys.modules if name.startswith("shoal.") and name not in done]:
    done.update(left)
    for module in [sys.modules[name] for name in left]:
        for key in list(vars(module)):
            getattr(module, key)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "words", ["lab list", "lab start --help", "sim --help", "try -h", "up --help", "chaos delay --help"]
)
def test_a_list_or_a_help_loads_nothing_heavy(words):
    done = run_shoal(*words.split())
    assert done.code == 0, done.text
    heavy = tuple(name for name in HEAVY if name != "shoal.engines")  # it has the choices of options
    assert loaded_among(done.modules, (*heavy, "asyncio", "grpc")) == []


@pytest.mark.slow
def test_completing_a_subcommand_loads_none():
    done = run_shoal(_SHOAL_COMPLETE="bash_complete", COMP_WORDS="shoal s", COMP_CWORD="1")
    assert done.text.split() == [f"plain,{name}" for name in COMMANDS if name.startswith("s")]
    assert loaded_among(done.modules, ("msgspec", "shoal.cli.commands")) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        ["scenario", "schema"],
        ["scenario", "list-steps", "--json"],
        ["scenario", "list-invariants", "--json"],
        pytest.param(["scenario", "check", "--json", *EXAMPLES], marks=pytest.mark.long),
    ],
    ids=lambda words: words[1],
)
def test_no_table_depends_on_the_side_effect_of_an_import(words):
    """A list of subclasses, for example, lacks those whose module nobody has used yet."""
    assert run_shoal(*words).text == CliRunner().invoke(shoal, words).output


@pytest.mark.long
def test_every_name_that_a_command_can_reach_resolves():
    """Otherwise the error would come only when a rare branch runs."""
    modules = [f"shoal.cli.commands.{file.stem}" for file in (ROOT / "shoal/cli/commands").glob("[a-z]*.py")]
    subprocess.run([sys.executable, "-c", RESOLVE_ALL, *modules], check=True)


@pytest.mark.parametrize(
    "words", ["", "up -d", "sim s.yaml", "play s.yaml", "lab check", "lab start 1", "try pytest --help"]
)
def test_a_command_that_runs_nodes_or_programs_keeps_ordinary_imports(words):
    assert not is_brief(words.split())


def test_the_brief_commands_exist():
    for words in BRIEF_COMMANDS:
        assert CliRunner().invoke(shoal, [*words.split(), "--help"]).exit_code == 0, words


@pytest.mark.parametrize("seed", range(20))
def test_a_table_looks_the_same_without_rich(seed, capsys):
    draw = random.Random(seed)
    words = ["", "-", 7, 1.5, "node-1 *", " a  b ", "[bold]x", "x" * 70, *(["ü界", "a\nb"] * (seed % 2))]
    columns = ["HOST", "A B", "WHAT"][: draw.randint(1, 3)]
    rows = [draw.choices(words, k=len(columns)) for _ in range(draw.randint(0, 6))]
    gap = draw.randint(1, 3)
    RichConsole(width=PIPE_WIDTH).print(build_table(columns, rows, gap))
    expected = capsys.readouterr().out
    print_table(columns, rows, gap)
    assert capsys.readouterr().out == expected
