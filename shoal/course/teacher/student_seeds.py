"""Finds the seed that a student has worked with, and leaves undecided what depends on a doubtful one."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

import msgspec

from shoal.course.answer_comparison import is_same_value
from shoal.course.grade import UNDECIDED, Grade, LabCheckResult
from shoal.course.job import GradingJob
from shoal.course.loading.load import LabFile
from shoal.course.students import ANSWERS, STUDENT, derive_student_seed, is_same_name, parse_key_value_lines
from shoal.course.teacher.exports import Submission
from shoal.course.teacher.student_names import Claim, is_form_of, judge_claim, shorter_forms

UNCONFIRMED = f"It passes only with the values for {STUDENT}, which may be those of another student or course"
UNKNOWN = f"Without {STUDENT}, the values that the answer was written for are unknown: hand in that file, too"


@dataclass(frozen=True, slots=True)
class SeedChoice:
    """The seed for a submission, with remarks. GradingJob explains the other fields."""

    seed: int
    remarks: tuple[str, ...] = ()
    unconfirmed_seed: int | None = None
    is_unknown: bool = False


@dataclass(frozen=True, slots=True)
class SeedChooser:
    """Chooses the seeds of a class. ``read_student_file`` returns the keys of a submission's student.yaml."""

    file: LabFile
    course: str
    any_name: bool
    read_student_file: Callable[[Submission], Mapping[str, str]]

    def choose(
        self,
        submission: Submission,
        begun: Mapping[str, str],
        files: Mapping[str, bytes],
        others: Iterable[Submission],
    ) -> SeedChoice:
        """Choose the seed of a submission, whose student.yaml has the keys ``begun``."""
        if "student" not in begun:
            return self._choose_without_name(submission, files)
        name, student, remarks = begun["student"], submission.student, []
        claim = Claim.OWN
        if submission.members and not self.any_name:
            has_other_owner = any(self._is_owner(other, name) for other in others)
            claim = judge_claim(name, submission.members, has_other_owner=has_other_owner)
        if claim is Claim.ANOTHERS:
            remark = (
                f'The lab was started as "{name}", who has a submission, too. It is graded with the values '
                f'for "{student}". For a group, the teacher can add --any-name.'
            )
            return SeedChoice(self._seed_of(student), (remark,))
        if claim is Claim.UNCLEAR:
            remarks.append(
                f'The lab was started as "{name}", and handed in as "{student}". '
                "If the name is right, the teacher can add --any-name."
            )
        course = begun.get("course", self.course)
        if course != self.course:
            remarks.append(f'The lab was started for the course "{course}", not for "{self.course}".')
        seed = self._seed_of(name if claim is Claim.OWN else student)
        started = derive_student_seed(name, PurePosixPath(begun.get("lab") or self.file.name).name, course)
        return SeedChoice(seed, tuple(remarks), None if started == seed else started)

    def _is_owner(self, other: Submission, name: str) -> bool:
        """Return whether another submission has this name, or has a form of it and was started with it."""
        if any(is_same_name(name, member) for member in other.members):
            return True
        if not any(is_form_of(name, member) for member in other.members):
            return False
        return is_same_name(name, self.read_student_file(other).get("student", ""))

    def _choose_without_name(self, submission: Submission, files: Mapping[str, bytes]) -> SeedChoice:
        """Choose the member, and the form of her name, whose values fit the written answers."""
        answers = parse_key_value_lines(files.get(ANSWERS, b""))
        forms = (form for member in submission.members for form in shorter_forms(member))
        name = next((form for form in forms if self._fits(form, answers)), submission.student)
        lab = self.file.parse_with_seed(0)
        if len(submission.members) == 1 or (lab.submission and not lab.vary):
            return SeedChoice(self._seed_of(name))
        remark = f'No {STUDENT} tells the name. It is graded with the values for "{name}".'
        is_personal = bool(lab.vary) and (bool(lab.facts) or lab.answer_kind == "commands")
        is_unknown = is_personal and not self._fits(name, answers)
        return SeedChoice(self._seed_of(name), (remark,), is_unknown=is_unknown)

    def _fits(self, name: str, answers: Mapping[str, str]) -> bool:
        right = self.file.parse_with_seed(self._seed_of(name)).correct_answers
        known = {fact: value for fact, value in right.items() if value}
        return bool(known) and all(is_same_value(answers.get(fact, ""), known[fact]) for fact in known)

    def _seed_of(self, name: str) -> int:
        return derive_student_seed(name, self.file.name, self.course)


def grade_with_possible_seeds(job: GradingJob, run: Callable[[GradingJob], Grade]) -> Grade:
    """Grade a job with ``run``. A check that passes only with a doubtful seed is undecided."""
    own = run(job)
    if own.passed:
        return own
    if job.has_unknown_seed:
        marks = tuple(mark if mark.state == "passed" else _left_open(mark, UNKNOWN) for mark in own.marks)
        return msgspec.structs.replace(own, marks=marks)
    if job.unconfirmed_seed is None:
        return own
    started = run(replace(job, seeds=(job.unconfirmed_seed, *job.seeds[1:])))
    passed = {mark.name for mark in own.marks if mark.state == "passed"}
    marks = tuple(_confirmed(mark, is_passed_with_own_seed=mark.name in passed) for mark in started.marks)
    return msgspec.structs.replace(started, marks=marks, digest=own.digest if started.digest else "")


def _confirmed(mark: LabCheckResult, *, is_passed_with_own_seed: bool) -> LabCheckResult:
    if is_passed_with_own_seed:
        return LabCheckResult(mark.name, mark.points_max, "passed")
    return _left_open(mark, UNCONFIRMED) if mark.state == "passed" else mark


def _left_open(mark: LabCheckResult, reason: str) -> LabCheckResult:
    return LabCheckResult(mark.name, mark.points_max, "not checked", UNDECIDED, f"{reason}.", undecided=True)
