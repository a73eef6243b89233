"""Reads the files that a lab brings to the grader: its tests, its clients and its list of packages."""

import os
import posixpath
import re
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple

from msgspec.structs import replace

from shoal.course.archives import is_ignored_in_build
from shoal.course.lab import Condition, Lab, LabError
from shoal.course.loading.hidden_files import IGNORE_LISTS, KEY, is_withheld, named_paths
from shoal.course.students import STUDENT
from shoal.node.text import decode_text
from shoal.scenario.files.paths import map_folder_paths
from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.problems import Problem

STARTER = "starter"
"""The folder of a lab whose files `shoal lab start` gives to a student."""
ANSWERS = ("wrong.yaml", "solution")
NOT_FOR_THE_GRADER = ("lab.yaml", "text.md", *ANSWERS, STARTER)
FILES_MAX, BYTES_MAX = 5000, 256 << 20
"""A lab's files are held in memory, and go to each grading job. A larger folder is refused."""
_REQUIREMENT = re.compile(r"([A-Za-z0-9][\w.-]*)\s*(?:\[[\w\s,.-]*\])?\s*(?:[<>=!~][^@;]*)?(?:;.*)?")
"""A package with its extras, versions and markers, but no URL (PEP 508)."""


class FolderContents(NamedTuple):
    """What a lab passes on from a teacher's folder."""

    files: dict[str, bytes]
    withheld: list[str]
    """The hidden files and folders that lab.yaml does not name, and the links to them."""


def read_lab_files(folder: Path, lab_yaml: Any) -> FolderContents:
    """Return a lab's files for the grader, if its parsed lab.yaml can use any. Raises LabError, OSError."""
    has_own_files = isinstance(lab_yaml, dict) and ("submission" in lab_yaml or "packages" in lab_yaml)
    if not (has_own_files or _has_key(lab_yaml, "files")):
        return FolderContents({}, [])
    return _LabFolder(folder, named_paths(lab_yaml), NOT_FOR_THE_GRADER).read("")


def read_starter_files(folder: Path, hidden_files: Collection[str]) -> dict[str, bytes]:
    """Return the files of a lab's starter/ that a student gets. Raises LabError, OSError."""
    if not (folder / STARTER).is_dir():
        return {}
    lists = (f"{STARTER}/{name}" for name in IGNORE_LISTS)
    named = {*map(posixpath.normpath, hidden_files), *lists}
    return _LabFolder(folder, named, ANSWERS).read(STARTER).files


def read_solution_files(folder: Path) -> dict[str, bytes]:
    """Return all files of a lab's solution/, which only its teacher grades. Raises LabError, OSError."""
    return _LabFolder(folder, None, ()).read("solution").files


class _LabFolder:
    """Reads a lab's folder, without the top-level names ``left_out``, and without links to its answers.

    Of the hidden paths, it reads those that are ``named``; all of them if that is None.
    """

    def __init__(self, folder: Path, named: Collection[str] | None, left_out: Collection[str]) -> None:
        self._folder, self._named, self._left_out = folder.resolve(), named, left_out
        self._answers = [name for name in ANSWERS if name in left_out]
        self._withheld: list[str] = []

    def read(self, subfolder: str) -> FolderContents:
        top, files, room = self._folder / subfolder, dict[str, bytes](), BYTES_MAX
        for path in self._paths_below(top, (top.resolve(),)):
            room -= path.stat().st_size
            if room < 0 or len(files) == FILES_MAX:
                raise LabError(
                    f"{top} has more than {FILES_MAX} files or {BYTES_MAX >> 20} MiB: "
                    "move out what the lab does not need, such as submissions and grades"
                )
            files[str(path.relative_to(top))] = path.read_bytes()
        return FolderContents(files, self._withheld)

    def _paths_below(self, folder: Path, entered: tuple[Path, ...]) -> Iterator[Path]:
        for path in sorted(folder.iterdir()):
            target = Path(os.path.realpath(path))
            names = [PurePosixPath(os.path.relpath(each, self._folder)) for each in (path, target)]
            if is_ignored_in_build(path.name) or target in entered:  # a link can lead in a circle
                continue
            if str(names[0]) in self._left_out or any(map(names[1].is_relative_to, self._answers)):
                continue
            if self._is_withheld(*names, is_link=path.is_symlink()):
                self._withheld.append(str(names[0]))
            elif not path.is_dir():
                yield path
            elif not any((path / mark).exists() for mark in (STUDENT, "pyvenv.cfg")):
                yield from self._paths_below(path, (*entered, target))

    def _is_withheld(self, name: PurePosixPath, target: PurePosixPath, *, is_link: bool) -> bool:
        if self._named is None or any(PurePosixPath(path).is_relative_to(name) for path in self._named):
            return False  # it is named, or leads to a path that is
        return is_withheld(name, self._named) or (is_link and is_withheld(target, self._named))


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
    for name in map(posixpath.normpath, lab.hidden_files):
        is_present = any(path == name or path.startswith(f"{name}/") for path in files)
        if not (is_present or name.startswith(f"{STARTER}/")):
            yield (KEY,), f'the lab\'s folder has no file "{name}" for the grader: name it from that folder'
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
