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
    first_seed = job.seeds[0]
    answers = parse_key_value_lines(job.files.get(ANSWERS, b""))
    results: dict[str, LabCheckResult] = {}
    with open_image_grader(job, stop, show) as grader:
        for seed in job.seeds:
            lab = job.lab_in_guest(seed)
            assert lab.cluster is not None, "the loader gives a submission a host"
            if seed != first_seed:  # the written answers are for the student's own values
                answers = lab.correct_answers
            examine = with_tries(partial(grader.check_condition, lab.cluster), lab, seed)
            for result in run_lab_checks(lab, answers, examine, progress):
                if result.name in results:
                    results[result.name] = _result_that_counts(results[result.name], result)
                elif seed == first_seed:  # only the student's own seed decides which checks there are
                    results[result.name] = result
    return job.make_grade(job.lab_in_guest(first_seed), tuple(results.values()))


def _result_that_counts(earlier: LabCheckResult, later: LabCheckResult) -> LabCheckResult:
    """Choose between two seeds' results of a check. Anything replaces a pass, and a failure a doubt."""
    if earlier.state == "passed":
        return later
    if earlier.undecided and later.state == "failed":
        return later
    return earlier
