"""Lists the versions of Python and of the programs' packages, since a seed's run depends on them."""

from collections.abc import Iterable

from shoal.system.machine import timeouts

ANSWER_S_MAX = 20.0
FILES_MAX = 1000
"""How many files are searched for imports."""
_SCRIPT = """
import sys
sys.path[:] = filter(None, sys.path)  # not the current folder, whose programs run only in their jail
import ast, itertools, platform
from importlib import metadata
from pathlib import Path

files = (file for folder in sys.argv[2:] for file in sorted(Path(folder).rglob("*.py")))
names = set()
for file in itertools.islice(files, int(sys.argv[1])):
    try:
        tree = ast.parse(file.read_bytes())
    except (SyntaxError, ValueError, OSError):
        continue
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names.update(alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            names.add(node.module.partition(".")[0])
found = {}
for package in metadata.distributions(path=[*sys.argv[2:], *sys.path]):
    modules = (package.read_text("top_level.txt") or package.metadata["Name"].replace("-", "_")).split()
    if names.intersection(modules):
        found.setdefault(package.metadata["Name"], package.version)  # a copy beside the program comes first
print(", ".join(["Python " + platform.python_version(), *sorted(map(" ".join, found.items()))]))
"""


def describe_versions(python: str, folders: Iterable[str]) -> str:
    """Return the versions of an interpreter and of the packages that the code in ``folders`` imports.

    An example is "Python 3.12.4, aiohttp 3.9.1". Return "" if the interpreter fails or times out.
    """
    command = [python, "-c", _SCRIPT, str(FILES_MAX), *folders]
    try:
        done = timeouts.run(command, timeouts.Deadline(ANSWER_S_MAX))
    except OSError:
        return ""
    return "" if done.returncode else done.stdout.strip()
