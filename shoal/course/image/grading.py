"""Grades a submission with a Dockerfile, for one seed after another."""

from collections.abc import Callable
from contextlib import closing
from functools import partial
from threading import Event

from shoal.course.checks.tries import with_tries
from shoal.course.grade import Grade, LabCheckResult, run_lab_checks
from shoal.course.image.grader import ImageGrader
from shoal.course.job import GradingJob
from shoal.course.students import ANSWERS, parse_key_value_lines


def open_image_grader(
    job: GradingJob, stop: Event | None = None, show: Callable[[bytes], None] = lambda text: None
) -> closing[ImageGrader]:
    """Return the grader of a submission with a Dockerfile, for a `with` statement."""
    return closing(ImageGrader(job, stop, show))


def grade_images(
    job: GradingJob, stop: Event | None, show: Callable[[bytes], None], progress: Callable[[str], None]
) -> Grade:
    """Grade a Dockerfile. A check keeps its result of the first seed with which it fails."""
    answers, marks = parse_key_value_lines(job.files.get(ANSWERS, b"")), dict[str, LabCheckResult]()
    with open_image_grader(job, stop, show) as grader:
        for seed in job.seeds:
            lab = job.lab_in_guest(seed)
            assert lab.cluster is not None, "the loader gives a submission a host"
            if seed != job.seeds[0]:  # the written answers are for the student's own values
                answers = lab.correct_answers
            examine = with_tries(partial(grader.check_condition, lab.cluster), lab, seed)
            for mark in run_lab_checks(lab, answers, examine, progress):
                kept = marks.setdefault(mark.name, mark) if seed == job.seeds[0] else marks.get(mark.name)
                if kept and (kept.state == "passed" or (kept.undecided and mark.state == "failed")):
                    marks[mark.name] = mark
    return job.make_grade(job.lab_in_guest(job.seeds[0]), tuple(marks.values()))
