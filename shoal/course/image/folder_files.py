"""Decides which files of a lab and of a submission lie in the folder in which the teacher's tests run."""

from __future__ import annotations

import posixpath
from collections.abc import Collection, Iterator
from pathlib import PurePosixPath

from shoal.course.lab import Lab

BUILD_INPUTS = ("requirements.txt", ".dockerignore")
"""A lab may have these files for its own use, and most submissions need theirs."""


def lab_files_for_tests(lab: Lab, files: Collection[str]) -> tuple[str, ...]:
    """Return those of a lab's files that are copied over a submission. The tests may build it again."""
    assert lab.tests is not None, "only tests need the files"
    lists = [name for name in (lab.packages, lab.tests.packages) if isinstance(name, str)]
    dockerfiles = [image.dockerfile for image in lab.submitted_images]
    students = set(map(posixpath.normpath, (*BUILD_INPUTS, *lists, *dockerfiles)))
    return tuple(name for name in files if name not in students)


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
