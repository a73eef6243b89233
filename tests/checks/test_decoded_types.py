"""Every type reaches msgspec through system/decoding.py, without which two threads can crash a process."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TAKES_A_TYPE = re.compile(r"msgspec\.(convert|\w+\.decode|\w+\.Decoder)")


def unprepared_types(tree: ast.AST) -> Iterator[ast.expr]:
    for call in ast.walk(tree):
        if isinstance(call, ast.Call) and (found := TAKES_A_TYPE.match(ast.unparse(call.func))):
            if "(" in found.string:
                continue  # a method of the result
            positional = call.args if found[1].endswith("Decoder") else call.args[1:]
            kinds = [*positional, *(keyword.value for keyword in call.keywords if keyword.arg == "type")]
            yield from (kind for kind in kinds if not ast.unparse(kind).startswith("prepared("))


def test_every_decoded_type_is_prepared() -> None:
    found = [
        f"{path.relative_to(ROOT)}:{kind.lineno}"
        for package in ("shoal", "node", "kvstore")
        for path in (ROOT / package).rglob("*.py")
        if path != ROOT / "shoal/system/decoding.py" and TAKES_A_TYPE.search(text := path.read_text())
        for kind in unprepared_types(ast.parse(text))
    ]
    assert found == [], "write prepared(TYPE), of shoal/system/decoding.py"
