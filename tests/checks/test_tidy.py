"""Files stay short, name no path of one machine, and hide no condition in a loop. Ruff has no such rules."""

import ast
import fnmatch
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]

FILE_LINES_MAX = 400
LONG_FILES = {
    "node/agent.py": "all parts of a node meet here, and nowhere else",
    "node/datapath/switchboard.py": "every way of a frame through a node, which shares its queue and caches",
}
"""The files that may be longer, and why. Add one rather than split a file that has one job."""

SOURCE_FOLDERS = ("kvstore", "node", "shoal")
PASS_ITEMS_ON = {"enumerate", "filter", "list", "map", "reversed", "set", "sorted", "tuple", "zip"}

GENERATED = ("node", "rpc")
TEXT_SUFFIXES = {"", ".md", ".proto", ".py", ".sh", ".toml", ".yaml", ".yml"}

MACHINE_PATH = re.compile(r"(?<![\w./~-])/work/")
MACHINE_PATH_IN_DOCS = re.compile(r"(?<![\w./~-])/(work|tmp|root|home)/")


def is_too_long(source: str) -> bool:
    """Count a docstring as one line, so that the limit is no reason to compress an explanation."""
    lines = len(source.splitlines())
    if lines <= FILE_LINES_MAX:
        return False
    owners = ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, owners) and ast.get_docstring(node):
            lines -= node.body[0].end_lineno - node.body[0].lineno
    return lines > FILE_LINES_MAX


def errors_in_text(path: str, text: str) -> Iterator[str]:
    """Yield the paths of one particular machine."""
    pattern = MACHINE_PATH_IN_DOCS if path.endswith(".md") else MACHINE_PATH
    for number, line in enumerate(text.splitlines(), start=1):
        if found := pattern.search(line):
            yield f"{path}:{number}: {found.group()}"


def hides_condition(iterable: ast.expr) -> bool:
    """Recognize `xs if c else ()`, also inside a call such as `enumerate`."""
    if isinstance(iterable, ast.Call) and ast.unparse(iterable.func) in PASS_ITEMS_ON:
        return any(map(hides_condition, iterable.args))
    return isinstance(iterable, ast.IfExp)


def lines_of_conditional_iterables(source: str) -> list[int]:
    if not re.search(r"\selse\s", source):  # which spares most files the parser
        return []
    loops = ast.For | ast.AsyncFor | ast.comprehension
    iterables = [node.iter for node in ast.walk(ast.parse(source)) if isinstance(node, loops)]
    return [iterable.lineno for iterable in iterables if hides_condition(iterable)]


def files() -> Iterator[Path]:
    """Our text files: not what .gitignore names, not what is generated, not git's own."""
    ignored = [line.rstrip("/") for line in (ROOT / ".gitignore").read_text().splitlines() if line]
    folders = [ROOT]
    while folders:
        for entry in sorted(folders.pop().iterdir()):
            parts = entry.relative_to(ROOT).parts
            if entry.name == ".git" or parts == GENERATED or entry.is_symlink():
                continue
            if any(fnmatch.fnmatch(entry.name, pattern) for pattern in ignored):
                continue
            if entry.is_dir():
                folders.append(entry)
            elif entry.suffix in TEXT_SUFFIXES:
                yield entry


def name_of(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


def test_only_the_listed_files_are_long() -> None:
    sources = [path for path in files() if path.suffix == ".py"]
    assert {name_of(path) for path in sources if is_too_long(path.read_text())} == set(LONG_FILES)


def test_a_docstring_counts_as_one_line() -> None:
    docstring = '"""A sample.\n\nIt explains.\n"""\n'
    assert not is_too_long(docstring + "x = 1\n" * 399)
    assert is_too_long(docstring + "x = 1\n" * 400)


def test_no_loop_hides_a_condition_in_its_iterable() -> None:
    sources = [path for path in files() if path.suffix == ".py" and name_of(path).startswith(SOURCE_FOLDERS)]
    places = [
        f"{name_of(path)}:{line}"
        for path in sources
        for line in lines_of_conditional_iterables(path.read_text())
    ]
    assert places == [], "write an `if` statement, or give the iterable a name"


@pytest.mark.parametrize(
    ("source", "lines"),
    [
        ("for x in xs if c else (): pass", [1]),
        ("[x for x in (xs if c else [y])]", [1]),
        ("for n, x in enumerate(xs if c else ys): pass", [1]),
        ("[x if c else y for x in xs if d]", []),
    ],
)
def test_a_conditional_iterable_is_found(source: str, lines: list[int]) -> None:
    assert lines_of_conditional_iterables(source) == lines


def test_no_file_names_a_path_of_one_machine() -> None:
    errors = [
        error
        for path in files()
        if path != Path(__file__)  # which has to spell them out
        for error in errors_in_text(name_of(path), path.read_text())
    ]
    assert errors == []


@pytest.mark.parametrize(
    ("path", "line"),
    [
        ("a.py", 'open("/work/main/x")'),
        ("a.md", "see `/tmp/x/log`"),
        ("a.md", "cd /home/somebody/shoal"),
    ],
)
def test_a_path_of_one_machine_is_found(path: str, line: str) -> None:
    assert len(list(errors_in_text(path, f"fine\n{line}\n"))) == 1


@pytest.mark.parametrize(
    ("path", "line"),
    [
        ("a.md", "at net/work/group"),
        ("a.py", 'folder = Path("/tmp/shoal")'),
    ],
)
def test_an_innocent_line_is_left_alone(path: str, line: str) -> None:
    assert list(errors_in_text(path, line)) == []
