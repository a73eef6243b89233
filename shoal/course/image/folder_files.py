"""Decides which files of a lab and of a submission lie in the folder in which the teacher's tests run."""

import posixpath
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from shoal.course.image.guarded_copies import language_of
from shoal.course.lab import Lab
from shoal.course.loading.load import LabFile
from shoal.node.model.gaps import Gap

BUILD_INPUTS = ("requirements.txt", ".dockerignore")
"""A lab may have these files for its own use, and most submissions need theirs."""
PYTEST_SETTINGS = ("pytest.toml", "pytest.ini", ".pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg")
"""The files in which pytest looks for its settings, in its order."""
_TEST_OR_TEXT = re.compile(r"test[_s.].*|.*_test\..*|conftest\.py|.*\.md|README.*|LICENSE.*")
"""Matches the names of the files that no program of a student needs."""


def lab_files_for_tests(lab: Lab, files: Collection[str]) -> tuple[str, ...]:
    """Return those of a lab's files that are copied over a submission. The tests may build it again."""
    assert lab.tests is not None, "only tests need the files"
    lists = [name for name in (lab.packages, lab.tests.packages) if isinstance(name, str)]
    dockerfiles = [image.dockerfile for image in lab.submitted_images]
    students = set(map(posixpath.normpath, (*BUILD_INPUTS, *lists, *dockerfiles)))
    return tuple(name for name in files if name not in students)


def secret_tests(lab: Lab, file: LabFile) -> tuple[str, ...]:
    """Return the lab's programs that are tests, by their names or its command, and that no student gets."""
    assert lab.tests is not None, "only tests have such files"
    files, handed_out = dict(file.files), {content for _, content in file.starter}
    words = _words_in([lab.tests.command.encode()])

    def is_test(path: PurePosixPath) -> bool:
        return bool({path.name, path.stem} & words) or any(map(_TEST_OR_TEXT.fullmatch, path.parts))

    return tuple(
        name
        for name in lab_files_for_tests(lab, files)
        if language_of(name, files[name]) and files[name] not in handed_out and is_test(PurePosixPath(name))
    )


def files_that_take_over(submitted: Collection[str], lab_files: Collection[str]) -> Iterator[str]:
    """Yield the submitted files that Python or pytest would run before the teacher's, or in their place."""
    modules = {PurePosixPath(name).with_suffix("") for name in lab_files if name.endswith(".py")}
    packages = {above for module in modules for above in module.parents}
    for name in submitted:
        path = PurePosixPath(name)
        stem = path.name.partition(".")[0]
        if not name.endswith((".py", ".pyc", ".so")):
            continue
        is_package_of_lab = stem == "__init__" and path.parent in (modules | packages)
        if stem == "conftest" or is_package_of_lab or path.parent / stem in (modules | packages):
            yield name


def gaps_of_replaced_files(lab: Lab, file: LabFile, submitted: Mapping[str, bytes]) -> Iterator[Gap]:
    """Yield a gap for each file of the student's own that the tests' folder lacks, because of the lab's."""
    files, starter = dict(file.files), dict(file.starter)
    of_lab = set(lab_files_for_tests(lab, files))
    folders = {str(above) for name in of_lab for above in PurePosixPath(name).parents}
    removed = set(files_that_take_over(submitted, of_lab)) - of_lab
    for name, content in submitted.items():
        path = PurePosixPath(name)
        is_displaced = (
            name in removed or name in folders or not of_lab.isdisjoint(map(str, (path, *path.parents)))
        )
        is_own = content.strip() and content not in (files.get(name), starter.get(name))
        is_for_tests = _TEST_OR_TEXT.fullmatch(path.name) or path.name in PYTEST_SETTINGS
        if is_displaced and is_own and not is_for_tests:
            what = f'a file of the lab has replaced the submitted "{name}"'
            yield Gap("lacking", what, "the teacher can give her file another name")


def gaps_of_withheld_context(
    withheld: Collection[str], submitted: Mapping[str, bytes], commands: Sequence[str]
) -> Iterator[Gap]:
    """Yield a gap if an image lacks a file of the lab that its programs or the tests' commands ask for."""
    programs = [
        content
        for name, content in submitted.items()
        if language_of(name, content) or "dockerfile" in name.lower()
    ]
    own_words = _words_in(programs)
    for path in map(PurePosixPath, sorted(withheld)):
        names = {path.name}
        if path.suffix == ".py":
            names.add(path.stem)
        is_needed = not (own_words.isdisjoint(names) or _TEST_OR_TEXT.fullmatch(path.name))
        if is_needed or is_run_by(commands, str(path)):
            what = f"an image of the submission does not get the lab's {path}"
            yield Gap("lacking", what, "the teacher can mount it, or copy it with docker cp")
            return


def is_run_by(commands: Sequence[str], name: str) -> bool:
    """Return whether the commands that the tests have given to containers ask for a file of the lab."""
    path = PurePosixPath(name)
    of_python = (path.stem, "pytest", "unittest") if path.suffix == ".py" else ()
    words = _words_in([command.encode() for command in commands])
    return not words.isdisjoint((path.name, path.parts[0], *of_python))


def _words_in(texts: Sequence[bytes]) -> set[str]:
    return {word.decode() for text in texts for word in re.findall(rb"[\w.-]+", text)}
