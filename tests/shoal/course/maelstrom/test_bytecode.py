"""A Python program is compiled once for all its nodes, and behaves as if each had compiled it."""

import sys
from pathlib import Path

import pytest

from shoal.course.maelstrom.settings import Limits
from tests.shoal.course.maelstrom.runs import run

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]

MAIN = """
import sys
sys.addaudithook(lambda event, _: event == "compile" and print("compiles", file=sys.stderr))
import helper
sys.exit(helper.WORD)
"""


def errors(folder: Path, helper: str, jail: Limits | None = None, main: str = MAIN) -> str:
    """Run main.py beside this helper.py, and return the end of its standard error."""
    (folder / "main.py").write_text(main)
    (folder / "helper.py").write_text(helper)
    (mistake,) = run("echo", str(folder / "main.py"), nodes=1, jail=jail).mistakes
    return mistake.sentence.partition("standard error:")[2].strip()


@pytest.mark.parametrize("jail", [None, Limits()], ids=["trusted", "untrusted"])
@pytest.mark.long
def test_no_node_compiles_also_after_an_edit(tmp_path: Path, jail: Limits | None) -> None:
    assert errors(tmp_path, "WORD = 'one'", jail) == "one"
    assert errors(tmp_path, "WORD = 'two'", jail) == "two"
    assert not (tmp_path / "__pycache__").exists()


@pytest.mark.parametrize(
    ("helper", "shown"),
    [
        ("WORD = (", "SyntaxError: '(' was never closed"),
        ("WORD = 'one' is 'two'", "SyntaxWarning"),
        ("\nWORD = 1 / 0", 'File "/app/helper.py", line 2'),
    ],
)
def test_errors_and_warnings_are_shown(tmp_path: Path, helper: str, shown: str) -> None:
    assert shown in errors(tmp_path, helper)


@pytest.mark.parametrize(
    "long", [f"LONG = '{'x' * 300_000}'\n", "a = 0\n" + "a = a * a\n" * 10_000], ids=["source", "bytecode"]
)
def test_a_file_beyond_the_limit_is_compiled_by_the_node(tmp_path: Path, long: str) -> None:
    assert errors(tmp_path, f"{long}WORD = 'one'").split() == ["compiles", "one"]


def test_the_next_program_gets_nothing_of_the_last(tmp_path: Path) -> None:
    for name in "ab":
        (tmp_path / name).mkdir()
    assert errors(tmp_path / "a", "WORD = 'of a'", Limits()) == "of a"
    lists = "import sys; sys.exit(str([*sys.modules['_shoal.engines.simulator.shim.bytecode']._pycs]))"
    assert errors(tmp_path / "b", "", Limits(), lists) == "['__main__']"


ANNOTATED = """
import sys
def add(number: int): ...
if __name__ == "__main__":
    import main
    sys.exit(f"{add.__annotations__} {main.add.__annotations__}")
"""


@pytest.mark.parametrize("comment", ["", "#" * 300_000], ids=["short", "beyond the limit"])
def test_the_main_module_has_postponed_annotations_only_in_an_older_python(
    tmp_path: Path, comment: str
) -> None:
    shown = errors(tmp_path, "", main=ANNOTATED + comment)
    of_main = "<class 'int'>" if sys.version_info >= (3, 14) else "'int'"
    assert shown == f"{{'number': {of_main}}} {{'number': <class 'int'>}}"
