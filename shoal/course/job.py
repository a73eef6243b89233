"""Defines GradingJob: a lab and a submission, with all else that decides its grade."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass

import msgspec

from shoal.course.grade import Grade, LabCheckResult, results_with_all_checks_skipped
from shoal.course.guest.messages import LAB_FOLDER
from shoal.course.lab import Lab
from shoal.course.loading.lab_files import with_lab_folder
from shoal.course.loading.load import LabFile
from shoal.course.students import ANSWERS, parse_key_value_lines
from shoal.node.model.visible import escape_control_characters
from shoal.system.machine import timeouts
from shoal.system.versions.code_digest import code_digest

TIME_LIMIT_S = 60.0
"""In real seconds, because virtual time does not pass while a script computes for ever."""


@dataclass(frozen=True, slots=True)
class GradingJob:
    """All inputs that determine a grade. It can be pickled and sent to another machine."""

    file: LabFile
    student: str
    seeds: tuple[int, ...]
    """The student's own seed, then further seeds with which a program must also pass."""
    files: Mapping[str, bytes]
    notes: tuple[str, ...] = ()
    """Notes that both the student and the teacher see."""
    trusts: bool = False
    """Whether to run the submission even on a machine that cannot create jails."""
    time_limit_s: float = TIME_LIMIT_S
    """The timeout of answer.sh, in real seconds."""
    confirms_failures: bool = False
    """Whether real programs must confirm each point that answer.sh loses. A stub can differ unnoticed."""
    builds_kernel: bool = True
    """Whether a second run with real programs is worth building the guest kernel."""
    omitted: tuple[str, ...] = ()
    """The submitted files that are not among ``files``, because they are links or exceed the limits."""
    supplies: str = ""
    """A hash of the lab's images and packages, so that they are part of the cache key."""
    unconfirmed_seed: int | None = None
    """The seed with which the lab was started, if that may be another student's."""
    has_unknown_seed: bool = False
    """Whether nothing tells the seed with which the personal answers were written."""

    @property
    def folder(self) -> str:
        """The name of the student's folder, after which Compose names a project."""
        return f"lab-{self.file.name}"

    @property
    def cache_key(self) -> str:
        """A hash of this job, Shoal's code and the timeout factor, which is the cache key of the grade."""
        inputs = code_digest(), timeouts.timeout_scale_factor(), self
        return hashlib.sha256(msgspec.json.encode(inputs)).hexdigest()

    def make_grade(
        self, lab: Lab, check_marks: tuple[LabCheckResult, ...], *notes: str, remark: str = ""
    ) -> Grade:
        """Build the submission's Grade from the results of its checks.

        ``notes`` are shown to the student. ``remark`` is shown to both the student and the teacher.
        """
        remarks = tuple(map(escape_control_characters, filter(None, (*self.notes, remark))))
        answers = parse_key_value_lines(self.files.get(ANSWERS, b""))
        return Grade(
            lab=lab.title,
            student=self.student,
            seed=self.seeds[0],
            marks=check_marks,
            notes=(*remarks, *map(escape_control_characters, notes)),
            remarks=remarks,
            answers={key: escape_control_characters(answers.get(key, "")) for key in lab.facts},
            digest=self.cache_key,
        )

    def make_grade_with_checks_skipped(self, because: str) -> Grade:
        """Return the job's Grade with every check marked "not checked", for the given reason."""
        lab = self.file.parse_with_seed(self.seeds[0])
        return self.make_grade(lab, results_with_all_checks_skipped(lab, because))

    def lab_in_guest(self, seed: int) -> Lab:
        """Return the lab for a seed, with the paths that its files have in the guest."""
        return with_lab_folder(self.file.parse_with_seed(seed), LAB_FOLDER)
