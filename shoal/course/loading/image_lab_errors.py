"""Finds the mistakes in a lab's keys `submission`, `images`, `packages` and `tests`."""

from collections.abc import Iterator
from pathlib import PurePosixPath

from shoal.course.lab import Lab
from shoal.node.errors import InvalidParameter
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.validation.problems import Problem


def find_image_lab_errors(lab: Lab) -> Iterator[Problem]:
    """Yield (path in the file, message) for each mistake."""
    if lab.runs:
        for key in ("submission", "images", "packages", "tests"):
            if getattr(lab, key):
                yield (key,), f'a lab with runs is answered with a program, and has no "{key}"'
    if lab.tests is not None:
        if not lab.submission:
            yield ("tests",), "tests need an image to test: add submission: {tag: NAME}"
        if not any(condition.test for condition in lab.all_check_conditions()):
            yield ("tests",), "no test gives points: add points: {NAME_OF_A_TEST: 1}"
        if lab.tests.timeout <= 0:
            yield ("tests", "timeout"), "timeout must be more than 0s"
        if _leads_out(lab.tests.junit):
            yield ("tests", "junit"), "name the files from the folder in which the command starts"
    for image in lab.submitted_images:
        if _leads_out(image.dockerfile) or _leads_out(image.context):
            yield ("submission",), "name the Dockerfile and its context from the submission's folder"
        if not PurePosixPath(image.dockerfile).name:
            yield ("submission",), f'"{image.dockerfile}" is no file: write dockerfile: Dockerfile'
    tags = [image.tag for image in lab.submitted_images]
    known = set()
    for key, names in (("submission", tags), ("images", lab.images)):
        for name in names:
            try:
                known.add(str(reference := parse_image_reference(name)))
            except InvalidParameter as error:
                yield (key,), f'"{name}" is no name of an image: {error}'
                return
            if reference.digest:
                yield (key,), f'only a registry can check the digest of "{name}": name the image by a tag'
    if len(set(tags)) < len(tags):
        yield ("submission",), "each image needs a tag of its own"
    yield from _find_unknown_images(lab, known)


def _find_unknown_images(lab: Lab, known: set[str]) -> Iterator[Problem]:
    """Yield a problem for each image of the lab's own containers that the grader would lack."""
    if lab.cluster is None:
        return
    # A script builds images under any name, before the checks start their containers.
    programs = lab.all_programs() if lab.submission else (program for _, program in all_programs(lab.cluster))
    for program in programs:
        if catalogue.find_built_in_image(program.image) is None:
            try:
                is_known = str(parse_image_reference(program.image)) in known
            except InvalidParameter:
                is_known = False
            if not is_known:
                choices = 'to "images", or use the tag of the submission' if lab.submission else 'to "images"'
                yield ("cluster",), f'the grader has no image "{program.image}": add it {choices}'


def _leads_out(path: str) -> bool:
    return PurePosixPath(path).is_absolute() or ".." in PurePosixPath(path).parts
