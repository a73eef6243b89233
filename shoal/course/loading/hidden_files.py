"""Decides which of a lab's hidden files are passed on. They often hold a teacher's tokens.

A path is hidden if one of its parts begins with a dot. It is passed on only if lab.yaml names it.
"""

import posixpath
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any

from shoal.node.model.gaps import Gap

KEY = "hidden_files"
IGNORE_LISTS = (".dockerignore", ".gitignore")
"""They have only patterns of file names. Students get those of starter/, and the grader needs none."""
_KEYS_WITH_PATHS = (KEY, "files", "packages", "round_trips")
"""Texts for students, such as the hint "Keep .env out of your image", name no file of the lab."""
_IMPLICIT_READERS = {".env": "dotenv|compose", ".pytest.ini": "pytest", ".pytest.toml": "pytest"}
"""The tools that read a hidden file without being told its name."""


def named_paths(lab_yaml: Any) -> frozenset[str]:
    """Return the paths that a parsed lab.yaml names, counted from the lab's folder.

    >>> sorted(named_paths({"hints": [".env"], "tests": {"command": "run --env-file=$PWD/.ci/.env"}}))
    ['--env-file', '.ci/.env', 'run']
    """
    paths = list(_values_of_path_keys(lab_yaml))
    match lab_yaml:
        case {"tests": {"command": str(command)}}:
            relative = re.sub(r"""\$(?:PWD|\{PWD\}|\(pwd\))"?/""", "", command)
            paths += re.findall(r"[\w./~$-]+", relative)
    return frozenset(map(posixpath.normpath, paths))


def _values_of_path_keys(value: Any, key: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from _values_of_path_keys(inner, name)
    elif isinstance(value, list):
        for inner in value:
            yield from _values_of_path_keys(inner, key)
    elif isinstance(value, str) and key in _KEYS_WITH_PATHS:
        yield value


def is_hidden(path: PurePosixPath) -> bool:
    """Return whether a file, or a folder above it, has a name that begins with a dot."""
    return any(part.startswith(".") and part != ".." for part in path.parts)


def is_withheld(path: PurePosixPath, named: Collection[str]) -> bool:
    """Return whether a path is hidden and not named. A named folder brings all but its own hidden files.

    >>> [is_withheld(PurePosixPath(path), [".ci"]) for path in ("a/b", ".ci/run", ".ci/.env", "a/.ci")]
    [False, False, True, True]
    """
    for above in (path, *path.parents):
        if str(above) in named:
            return is_hidden(path.relative_to(above))
    return is_hidden(path)


def gaps_of_withheld_files(withheld: Iterable[str], texts: Mapping[str, bytes]) -> Iterator[Gap]:
    """Yield a gap for each hidden file that the grader lacks, although the lab's own files mention it."""
    for path in withheld:
        name = posixpath.basename(path)
        if name in IGNORE_LISTS:
            continue
        pattern = rf"(?<![\w.)\]]){re.escape(name)}(?![\w.-])"
        if name in _IMPLICIT_READERS:
            pattern += f"|{_IMPLICIT_READERS[name]}"
        if any(re.search(pattern.encode(), text) for file, text in texts.items() if not file.endswith(".md")):
            yield Gap(
                "lacking",
                f"the tests may need the lab's hidden file {path}, which the grader does not get",
                f'the teacher can add it to "{KEY}" in lab.yaml, or move it out of the lab\'s folder',
            )
