"""Runs in the guest: tells whether a submission's code may be too new for a Python of the grader."""

import json
import subprocess
from collections.abc import Mapping

from shoal.node.model.gaps import Gap

NEWEST = (3, 15)
"""The newest Python that students have. What it cannot compile is a mistake."""
NEW_MODULES = ("annotationlib", "compression", "profiling")
"""What the standard library has gained since Python 3.11."""
_FIND_UNKNOWN_CODE = """
import ast, json, pkgutil, sys
newest, new_modules, sources = json.load(sys.stdin)
own = {part.removesuffix(".py") for path in sources for part in path.split("/")}
library = {*sys.stdlib_module_names, *new_modules} - own

def names_in(tree):
    imported = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            imported.update(alias.name for alias in node.names)
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            yield from (f"{node.module}.{alias.name}" for alias in node.names if alias.name != "*")
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and getattr(node.value, "id", None) in imported:
            yield f"{node.value.id}.{node.attr}"

def fail(what):
    print("Python %d.%d" % sys.version_info[:2], what)
    sys.exit(3)

for path, source in sources.items() if sys.version_info < tuple(newest) else ():
    try:
        tree = ast.parse(source.encode("latin-1"))
    except (IndentationError, ValueError):
        continue
    except SyntaxError:
        fail(f"cannot compile {path!a}")
    for name in names_in(tree):
        try:
            if name.partition(".")[0] in library:
                pkgutil.resolve_name(name)
        except (ImportError, AttributeError):
            fail(f"lacks {name!a}")
"""


def gaps_of_old_python(python: str, files: Mapping[str, bytes]) -> list[Gap]:
    """Return a gap if ``python`` is not the newest, and lacks a syntax or a library name of the files."""
    sources = {name: content.decode("latin-1") for name, content in files.items() if name.endswith(".py")}
    done = subprocess.run(  # noqa: S603 - it runs no submitted code
        [python, "-I", "-S", "-W", "ignore", "-c", _FIND_UNKNOWN_CODE],
        input=json.dumps([NEWEST, NEW_MODULES, sources]).encode(),
        capture_output=True,
        check=False,
    )
    if done.returncode != 3:
        return []
    found = done.stdout.decode(errors="replace").splitlines()[-1]
    remedy = f"the teacher can run Shoal with Python {NEWEST[0]}.{NEWEST[1]}"
    return [Gap("lacking", f"the grader's {found}, which may be newer", remedy)]
