"""Reads the files that a lab brings to the grader: its tests, its clients and its list of packages."""

from __future__ import annotations

import os
import posixpath
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from shoal.course.archives import is_ignored_in_build
from shoal.course.lab import Condition, Lab, LabError
from shoal.course.students import STUDENT
from shoal.node.text import decode_text
from shoal.scenario.files.paths import map_folder_paths
from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.problems import Problem

STARTER = "starter"
"""The folder of a lab whose files `shoal lab start` gives to a student."""
NOT_FOR_THE_GRADER = ("lab.yaml", "text.md", "wrong.yaml", "solution", STARTER)
FILES_MAX, BYTES_MAX = 5000, 256 << 20
"""A lab's files are held in memory, and go to each grading job. A larger folder is refused."""
_REQUIREMENT = re.compile(r"([A-Za-z0-9][\w.-]*)\s*(?:\[[\w\s,.-]*\])?\s*(?:[<>=!~][^@;]*)?(?:;.*)?")
"""A package with its extras, versions and markers, but no URL (PEP 508)."""


def read_lab_files(folder: Path, lab_yaml: Any) -> tuple[tuple[str, bytes], ...]:
    """Return the paths and contents of a lab's files, if its parsed lab.yaml can use any.

    Raises LabError, OSError.
    """
    has_own_files = isinstance(lab_yaml, dict) and ("submission" in lab_yaml or "packages" in lab_yaml)
    if not (has_own_files or _has_key(lab_yaml, "files")):
        return ()
    return tuple(read_folder(folder, NOT_FOR_THE_GRADER).items())


def read_folder(folder: Path, left_out: tuple[str, ...] = ()) -> dict[str, bytes]:
    """Read a teacher's folder, without the top-level names ``left_out``. Raises LabError, OSError."""
    files: dict[str, bytes] = {}
    room = BYTES_MAX
    for path in _paths_below(folder, left_out):
        room -= path.stat().st_size
        if room < 0 or len(files) == FILES_MAX:
            raise LabError(
                f"{folder} has more than {FILES_MAX} files or {BYTES_MAX >> 20} MiB: "
                "move out what the lab does not need, such as submissions and grades"
            )
        files[str(path.relative_to(folder))] = path.read_bytes()
    return files


def _paths_below(folder: Path, left_out: tuple[str, ...] = ()) -> Iterator[Path]:
    for path in sorted(folder.iterdir()):
        if path.name in left_out or is_ignored_in_build(path.name):
            continue
        if not path.is_dir():
            yield path
        elif not any((path / mark).exists() for mark in (STUDENT, "pyvenv.cfg")):
            yield from _paths_below(path)


def _has_key(value: Any, key: str) -> bool:
    if isinstance(value, dict):
        return key in value or _has_key(list(value.values()), key)
    return isinstance(value, list) and any(_has_key(element, key) for element in value)


def requirements_of(packages: str | tuple[str, ...], files: Mapping[str, bytes]) -> tuple[str, ...]:
    """Return the requirements in a key `packages`, which is a list, or names one of the lab's ``files``."""
    if not isinstance(packages, str):
        return packages
    text = decode_text(files[posixpath.normpath(packages)], strict=False).replace("\\\n", " ")
    # pip-compile adds hashes. They hold for one Python, and the grader fetches packages for several.
    lines = (re.sub(r"(^|\s)#.*|\s--hash=\S+", "", line).strip() for line in text.splitlines())
    return tuple(filter(None, lines))


def project_name_of(text: str) -> str:
    """Return the normalized name of the package in a requirement (PEP 503).

    >>> project_name_of("Flask_SocketIO[dev] >= 5")
    'flask-socketio'
    """
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", text)[0]).lower()


def find_missing_file_errors(lab: Lab, files: Mapping[str, bytes]) -> Iterator[Problem]:
    """Yield a problem for each file or folder that a lab names and lacks, and for each invalid package."""
    of_tests = lab.tests.packages if lab.tests and lab.tests.packages else ()
    for key, packages in ((("packages",), lab.packages), (("tests", "packages"), of_tests)):
        if isinstance(packages, str) and posixpath.normpath(packages) not in files:
            yield (
                key,
                f'the lab\'s folder has no file "{packages}": name a requirements file, or write a list',
            )
            continue
        for line in requirements_of(packages, files):
            if not _REQUIREMENT.fullmatch(line):
                yield key, f'"{line}" is no package: write only names and versions, as in flask==3.0.3'
    for program in lab.all_programs():
        name = posixpath.normpath(program.files)
        is_present = name == "." or any(path.startswith(f"{name}/") for path in files)
        if not (is_present or os.path.isabs(name)):
            yield ("cluster",), f'the lab\'s folder has no files in "{program.files}": name a folder in it'


def with_lab_folder(lab: Lab, folder: Path) -> Lab:
    """Return the lab with the paths in `files` made absolute, for a copy of the lab's files in ``folder``."""

    def located(scenario: Scenario) -> Scenario:
        return map_folder_paths(scenario, lambda path: os.path.normpath(folder / path))

    def with_located_steps(condition: Condition) -> Condition:
        return replace(condition, steps=located(Scenario(title="", timeline=condition.steps)).timeline)

    checks = (
        replace(check, conditions=tuple(map(with_located_steps, check.conditions))) for check in lab.checks
    )
    return replace(lab, cluster=lab.cluster and located(lab.cluster), checks=tuple(checks))
