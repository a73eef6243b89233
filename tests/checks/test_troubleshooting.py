"""The page on troubleshooting quotes messages that the code has, in alphabetical order."""

import ast
import re
from collections.abc import Iterator

from tests.checks.markdown import ROOT

PAGE = ROOT / "docs/reference/troubleshooting.md"


def tables() -> list[list[str]]:
    """Return the messages of each table."""
    found = re.findall(r"^\| message \|.*\n.*\n((?:\|.*\n)+)", PAGE.read_text(), re.MULTILINE)
    assert found
    return [[row.split("|")[1].strip(" `") for row in table.splitlines()] for table in found]


def strings(node: ast.AST) -> Iterator[str]:
    """Yield the strings of some code, with ... for the fields of f-strings. Docstrings are left out."""
    match node:
        case ast.Expr(value=ast.Constant()):
            pass
        case ast.Constant(value=str(text)):
            yield text
        case ast.JoinedStr(values=parts):
            yield "".join(part.value if isinstance(part, ast.Constant) else "..." for part in parts)
        case _:
            for child in ast.iter_child_nodes(node):
                yield from strings(child)


def test_the_code_has_every_message() -> None:
    files = {file.resolve() for folder in ("shoal", "node") for file in (ROOT / folder).rglob("*.py")}
    texts = "\n".join(text for file in files for text in strings(ast.parse(file.read_text())))
    assert [message for table in tables() for message in table if message not in texts] == []


def test_the_messages_are_in_alphabetical_order() -> None:
    for table in tables():
        assert table == sorted(table, key=str.lower)
