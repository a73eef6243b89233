"""Grades a whole class. Each grade is written as soon as it is ready, so an interrupted run loses none."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path
from queue import SimpleQueue
from threading import Event

import msgspec

from shoal.course.answer_comparison import canonical_form
from shoal.course.archives import UnreadableSubmission
from shoal.course.earlier_work import migrate_old_submission
from shoal.course.grade import Grade
from shoal.course.guest.boot import fetch_supplies
from shoal.course.job import TIME_LIMIT_S, GradingJob
from shoal.course.loading.load import LabFile
from shoal.course.students import STUDENT, parse_student_file
from shoal.course.submissions import StudentWork, read_student_work
from shoal.course.teacher.exports import Submission
from shoal.course.teacher.grades_folder import GradesFolder
from shoal.course.teacher.grading_processes import grade_in_subprocess
from shoal.course.teacher.student_seeds import SeedChooser, grade_with_possible_seeds
from shoal.engines.search.pools.process_pool import assign_cpus
from shoal.system.versions import stored_formats

REMOTE_JOBS = 128
"""How many submissions are in flight to remote machines at a time, by default."""
COPIED_FACTS_MIN = 2
"""How many wrong answers must fit another student to suggest copying. One can be a coincidence."""


def describe_skipped_file(stray: str) -> str:
    """Explain to the teacher why ``stray``, a file downloaded from the learning platform, is not graded."""
    if "_assignsubmission_" in stray or stray.endswith(("_text.html", "_link.html")):
        return f"{stray} is skipped: it was typed into the platform, and is no uploaded file."
    return f"{stray} is skipped: its name does not identify a student."


def _describe_undecided_checks(grade: Grade) -> Sequence[str]:
    """Name each undecided check with what was seen, unless the whole submission has one reason."""
    marks = [mark for mark in grade.marks if mark.undecided]
    if not any(mark.seen for mark in marks):
        return grade.verdict.undecided
    names: dict[str, list[str]] = {}
    for mark in marks:
        # The logs that follow the first line are on the student's page.
        names.setdefault((mark.seen or mark.why).partition("\n")[0], []).append(f'"{mark.name}"')
    return [f"Undecided: {', '.join(checks)}: {seen.removesuffix('.')}." for seen, checks in names.items()]


def _platform_ids(submissions: Mapping[str, Submission]) -> dict[str, str]:
    return {name: submission.platform_id for name, submission in submissions.items()}


SUPERSEDED = (
    "the grade stays that of a submission that you have graded after this one. "
    "To grade this one again, delete the student's folder among the grades."
)


@dataclass(frozen=True, slots=True)
class ClassGrader:
    """Grades the submissions of a class. The fields are the options of `shoal grade`."""

    file: LabFile
    out: Path
    course: str = ""
    more_seeds: tuple[int, ...] = ()
    any_name: bool = False
    trusts: bool = False
    time_limit_s: float = TIME_LIMIT_S

    def grade_all(
        self, submissions: Mapping[str, Submission], jobs: int = 0, machines: Executor | None = None
    ) -> Iterator[tuple[str, Grade, bool]]:
        """Grade all submissions, and yield (folder name, grade, is_new) as each finishes.

        ``is_new`` is False if a stored grade was still valid and was reused. ``jobs`` submissions are graded
        in parallel; by default, one per CPU. Raises LabError, OSError.
        """
        processors = assign_cpus(jobs or (REMOTE_JOBS if machines else 0))
        free: SimpleQueue[int] = SimpleQueue()
        for processor in processors:
            free.put(processor)
        stop, folder = Event(), GradesFolder(self.out, self.file)

        def run(job: GradingJob) -> Grade:
            processor = free.get()
            try:
                if machines:
                    return machines.submit(grade_in_subprocess, job).result()
                return grade_in_subprocess(job, processor, stop)
            finally:
                free.put(processor)

        def grade_submission(name: str) -> tuple[str, Grade, bool]:
            job, refusal = self._prepare_job(submissions[name], submissions.values())
            kept, source = folder.read_grade(name), sorted(submissions[name].paths.values())
            if refusal:
                grade = msgspec.structs.replace(
                    job.make_grade_with_checks_skipped(str(refusal)), digest="refused"
                )
            elif kept is not None and folder.is_superseded(name, source, job.files):
                return name, msgspec.structs.replace(kept, remarks=(*kept.remarks, SUPERSEDED)), False
            elif kept is not None and kept.digest == job.cache_key:
                folder.record_submission(name, source, job.files)
                return name, kept, False
            else:
                grade = grade_with_possible_seeds(job, run)
            folder.write_grade(name, grade)
            if not refusal:
                folder.record_submission(name, source, job.files)
            return name, grade, True

        folder.check_usable()
        fetch_supplies(self.file)  # a missing image ends the command before any grade is written
        folder.prepare(_platform_ids(submissions))
        threads = ThreadPoolExecutor(len(processors))
        try:
            for done in as_completed([threads.submit(grade_submission, name) for name in submissions]):
                yield done.result()
        finally:
            stop.set()  # a judge process that was just starting may have missed Ctrl-C
            threads.shutdown(wait=False, cancel_futures=True)

    def _prepare_job(
        self, submission: Submission, everyone: Iterable[Submission] = ()
    ) -> tuple[GradingJob, Exception | None]:
        """Read a student's submission, and return (grading job, error).

        The error is None unless the submission is unreadable.
        """
        work, begun, refusal = self._read_work(submission)
        others = (other for other in everyone if other.paths != submission.paths)  # a group shares its paths
        chooser = SeedChooser(self.file, self.course, self.any_name, lambda other: self._read_work(other)[1])
        choice = chooser.choose(submission, begun, work.files, others)
        seeds = (choice.seed, *self.more_seeds)
        work = migrate_old_submission(work, self.file, seeds[0])
        remarks = work.remarks if refusal else (*work.remarks, *choice.remarks)
        job = GradingJob(
            self.file,
            submission.student,
            seeds,
            work.files,
            remarks,
            self.trusts,
            self.time_limit_s,
            confirms_failures=True,
            omitted=work.omitted if self.file.parse_with_seed(0).submission else (),
            supplies=fetch_supplies(self.file).digest,
            unconfirmed_seed=choice.unconfirmed_seed,
            has_unknown_seed=choice.is_unknown,
        )
        return job, refusal

    def _read_work(self, submission: Submission) -> tuple[StudentWork, dict[str, str], Exception | None]:
        """Return a submission's files, its student.yaml, and the error if it is unreadable."""
        try:
            work = read_student_work(submission.paths, self.file.name, self.file.parse_with_seed(0))
            return work, parse_student_file(work.files.get(STUDENT, b""), STUDENT), None
        except (UnreadableSubmission, stored_formats.UnknownFormat) as error:
            return StudentWork({}), {}, error

    def write_class_summary(
        self, grades: Mapping[str, Grade], submissions: Mapping[str, Submission], strays: Sequence[str] = ()
    ) -> list[str]:
        """Write the class's HTML overview and CSV table. Return the remarks for the teacher to review.

        ``strays`` names the downloaded files that could not be matched to any student.
        """
        ordered = dict(sorted(grades.items()))
        remarks = [*self._remarks_for_teacher(ordered, submissions), *map(describe_skipped_file, strays)]
        return GradesFolder(self.out, self.file).write_summary(ordered, _platform_ids(submissions), remarks)

    def _remarks_for_teacher(
        self, named: Mapping[str, Grade], submissions: Mapping[str, Submission]
    ) -> Iterator[str]:
        grades = list(named.values())
        right = {
            grade.seed: self._correct_answers_for_seed(grade.seed) if grade.answers else set()
            for grade in grades
        }
        for name, grade in named.items():
            if replaced := submissions[name].replaced:
                yield f"{grade.student}: a later upload is graded in place of {', '.join(replaced)}."
            again = "" if grade.digest else " The next run tries again."
            yield from (f"{grade.student}: {reason}{again}" for reason in _describe_undecided_checks(grade))
            yield from (f"{grade.student}: {remark}" for remark in grade.remarks)
            wrong = {(key, canonical_form(answer)) for key, answer in grade.answers.items()} - right[
                grade.seed
            ]
            other = max(grades, key=lambda other: len(wrong & right[other.seed]))
            if len(copied := sorted(key for key, _ in wrong & right[other.seed])) >= COPIED_FACTS_MIN:
                yield f"{grade.student}: the answers for {', '.join(copied)} are those of {other.student}."
            for folder, other in named.items():  # the members of a group have the same paths
                if other.seed == grade.seed and submissions[folder].paths != submissions[name].paths:
                    yield f"{grade.student}: {other.student} has the same seed, so the same answers fit."

    def _correct_answers_for_seed(self, seed: int) -> set[tuple[str, str]]:
        return {
            (fact, canonical_form(answer))
            for fact, answer in self.file.parse_with_seed(seed).correct_answers.items()
        }
