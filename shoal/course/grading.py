"""Grades one submission. Students and teachers run this same code, so both see the same grade."""

import asyncio
import tempfile
from collections.abc import Callable, Mapping
from contextlib import closing
from functools import partial
from pathlib import Path
from threading import Event

import msgspec

from shoal.course.answer_programs import prepare_programs
from shoal.course.checks import cluster_checks
from shoal.course.checks.certain_failures import CertainFailures
from shoal.course.checks.program_checks import StudentProgramChecker
from shoal.course.checks.student_program import jail_limits, require_jails
from shoal.course.checks.tries import with_tries
from shoal.course.grade import (
    ConditionOutcome,
    Grade,
    LabCheckResult,
    failed_condition_verdict,
    run_lab_checks,
)
from shoal.course.guest.boot import prepare_boot
from shoal.course.image.grading import grade_images
from shoal.course.job import GradingJob
from shoal.course.lab import Condition, Lab, LabError
from shoal.course.maelstrom.programs.compiled.builder import BuildError
from shoal.course.maelstrom.programs.compiled.languages import COMPILERS
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.course.script.guest_cluster import GuestLabCluster
from shoal.course.script.guest_messages import ScriptEnded
from shoal.course.script.simulated import AnswerScriptRunner
from shoal.course.students import ANSWERS, PROGRAMS, SCRIPT, has_commands, parse_key_value_lines
from shoal.course.submissions import write_files
from shoal.engines.guest.kernel.build import kernel_cache_entry
from shoal.engines.guest.kernel.source import KernelSource
from shoal.engines.guest.machine import GuestMachine
from shoal.engines.simulator.cluster.pacing import SimulationDriver
from shoal.node.errors import Failed, NodeError, TimedOut
from shoal.node.model.visible import escape_control_characters
from shoal.system.machine.architecture import why_no_guest_kernel

REAL_TIME = "This program runs in real time. So another run can give another grade."
LOST_POINTS = "the answer has lost points in the simulation"
OFFER = (
    "To do that here, add --build-kernel. It builds a guest kernel, once, in 15 to 20 CPU minutes "
    "on a slow machine."
)
NOT_BUILT = "Your program cannot be built."


class Grading(msgspec.Struct, frozen=True):
    """A grade with the output of answer.sh, and the facts that decide whether real programs must run."""

    grade: Grade
    output: bytes = b""
    gaps: tuple[str, ...] = ()
    """What the answer has used, and the simulation lacks."""
    has_lost: bool = False
    """Whether a condition on the cluster has not held, although answer.sh has commands."""


def grade(
    job: GradingJob,
    show: Callable[[bytes], None] = lambda text: None,
    progress: Callable[[str], None] = lambda text: None,
) -> Grade:
    """Grade a submission. Raises LabError if the lab cannot run on this machine.

    ``show`` is called with the output of answer.sh, or of the build and the tests. Unless the submission is a
    script, ``progress`` is called with a status line before the build and before each check.
    """
    if job.file.parse_with_seed(job.seeds[0]).needs_real_programs:
        return grade_in_guest(job, None, show, progress)
    grading = regrade_if_needed(job, grade_in_jails(job, progress))
    show(grading.output)
    return grading.grade


def grade_in_jails(job: GradingJob, progress: Callable[[str], None] = lambda text: None) -> Grading:
    """Grade a program, or grade answer.sh in a simulation. Raises LabError."""
    lab = job.file.parse_with_seed(job.seeds[0])
    try:
        if not job.trusts:
            require_jails()
        return (
            _grade_docker_commands(job, lab) if lab.cluster else Grading(_grade_program(job, lab, progress))
        )
    except TimedOut as error:
        return Grading(msgspec.structs.replace(job.make_grade_with_checks_skipped(str(error)), digest=""))
    except (StartError, Failed) as error:
        raise LabError(f"{job.file.name}: {error}") from None


def _grade_docker_commands(job: GradingJob, lab: Lab) -> Grading:
    initial = cluster_checks.initial_cluster_state(lab, job.seeds[0])
    with closing(SimulationDriver(initial, (), lambda *_: None, is_script=True)) as driver:
        script, remark = ScriptEnded(b"", []), ""
        if SCRIPT not in job.files:
            remark = f"The submission has no file {SCRIPT}."
            remark = "" if any(note.startswith(remark) for note in job.notes) else remark
        else:
            script = asyncio.run(AnswerScriptRunner(driver, job.files, job.folder).run(job.time_limit_s))
        simulation, answers = driver.simulation, parse_key_value_lines(job.files.get(ANSWERS, b""))
        certain = CertainFailures(lab, job.files.get(SCRIPT, b""), has_reached_end=script.has_reached_end)
        verdicts = []

        def examine(condition: Condition) -> ConditionOutcome:
            outcome = simulation.run_coroutine(
                cluster_checks.check_condition_on_cluster(condition, simulation.testbed, certain)
            )
            verdicts.append(outcome.verdict)
            return outcome

        check_marks = tuple(run_lab_checks(lab, answers, with_tries(examine, lab, job.seeds[0])))
        result = job.make_grade(lab, check_marks, *script.notes, remark=remark)
        gaps = tuple(gap.what for gap in simulation.testbed.gaps() if gap.may_cause_failure)
    return Grading(result, script.output, gaps, has_commands(job.files) and not all(verdicts))


def regrade_if_needed(job: GradingJob, first: Grading, stop: Event | None = None) -> Grading:
    """Grade answer.sh again with real programs, if the simulation may have been unfair to it.

    After a gap, the second run counts. Otherwise the better run counts, since students may work on either
    kind of cluster. Setting ``stop`` ends the second run early.
    """
    if not (first.gaps or (first.has_lost and job.confirms_failures)):
        return first
    because = first.gaps[0] if first.gaps else LOST_POINTS
    try:
        if not job.builds_kernel and _lacks_buildable_kernel():
            note = f"Your teacher's grader would try it again with real programs, because {because}. {OFFER}"
            return _with_note(first, note, is_remark=False, digest="")
        second = _grade_with_real_programs(job, stop)
    except NodeError as error:
        note = f"Real programs should grade this again, because {because}. They cannot run here: {error}."
        return _with_note(first, note, is_remark=True, digest="")
    note, real = f"Graded again with real programs, because {because}.", second.grade
    if first.gaps or first.grade.needs_review or real.points + real.points_undecided > first.grade.points:
        marks = _fill_undecided_marks(first, real)
        if left_open := [mark for mark, kept in zip(real.marks, marks, strict=True) if mark != kept]:
            reason = (left_open[0].seen or left_open[0].why).removesuffix(".")
            note += (
                f" The simulation counts for {len(left_open)} of the checks, which they leave open: {reason}."
            )
        # Not cached if undecided, because the teacher may install something, or raise a limit.
        digest = "" if real.needs_review else real.digest
        return _with_note(second, note, is_remark=True, real_programs=True, digest=digest, marks=marks)
    return _with_note(first, f"{note} They give no more points.", is_remark=False, real_programs=True)


def _lacks_buildable_kernel() -> bool:
    """Return whether the cache has no guest kernel, on a machine where a build could provide it."""
    if why_no_guest_kernel():
        return False
    return not kernel_cache_entry(KernelSource.from_environment()).folder.is_dir()


def _fill_undecided_marks(first: Grading, real: Grade) -> tuple[LabCheckResult, ...]:
    """Return the marks of the second run. Where it is undecided, keep what the simulation has proved.

    That is each pass, and each failure that has counted despite a gap.
    """
    return tuple(
        old if new.undecided and (old.state == "passed" or (first.gaps and not old.undecided)) else new
        for old, new in zip(first.grade.marks, real.marks, strict=True)
    )


def _with_note(grading: Grading, note: str, *, is_remark: bool, **changes: object) -> Grading:
    old, note = grading.grade, escape_control_characters(note)
    remarks = (note, *old.remarks) if is_remark else old.remarks
    return Grading(
        msgspec.structs.replace(old, notes=(note, *old.notes), remarks=remarks, **changes), grading.output
    )


def grade_in_guest(
    job: GradingJob,
    stop: Event | None,
    show: Callable[[bytes], None] = lambda text: None,
    progress: Callable[[str], None] = lambda text: None,
) -> Grade:
    """Grade the answer to a lab that no simulation can play. Raises LabError if it cannot run here."""
    try:
        if job.file.parse_with_seed(job.seeds[0]).submission:
            result = grade_images(job, stop, show, progress)
        else:
            grading = _grade_with_real_programs(job, stop)
            show(grading.output)
            result = grading.grade
    except NodeError as error:
        raise LabError(f"{job.file.name} needs real programs, which cannot run here: {error}") from None
    # Not cached if undecided, because the teacher may install something, or raise a limit.
    return msgspec.structs.replace(result, digest="") if result.needs_review else result


def _grade_with_real_programs(job: GradingJob, stop: Event | None) -> Grading:
    """Grade answer.sh in the guest kernel. Raises NodeError if this machine cannot start one."""
    lab = job.lab_in_guest(job.seeds[0])
    boot, setup = prepare_boot(job.file, lab, job.folder, job.files, trusts=job.trusts)
    with GuestMachine(boot, cancelled=stop) as machine:
        cluster = GuestLabCluster(machine, tuple(boot.shared))
        script = cluster.run_script(setup)
        answers = parse_key_value_lines(job.files.get(ANSWERS, b""))
        certain = CertainFailures(lab, job.files.get(SCRIPT, b""), has_reached_end=script.has_reached_end)
        examine = with_tries(partial(cluster.check_condition, certain=certain), lab, job.seeds[0])
        check_marks = tuple(run_lab_checks(lab, answers, examine))
    return Grading(job.make_grade(lab, check_marks, *script.notes), script.output)


def _grade_program(job: GradingJob, lab: Lab, progress: Callable[[str], None]) -> Grade:
    """Grade each program of a submission, until one has all points. The best counts."""
    names = [name for name in PROGRAMS if name in job.files]
    if not names:
        return job.make_grade_with_checks_skipped(
            f"the submission has none of the files {', '.join(PROGRAMS)}"
        )
    grades: dict[str, Grade] = {}
    with tempfile.TemporaryDirectory(prefix="shoal-submission-") as place:
        write_files(job.files, Path(place, "app"))
        Path(place, "built").mkdir()
        if Path(names[0]).suffix in COMPILERS:
            progress(f"building {names[0]}; the first build can take minutes")
        for name, program in prepare_programs(job.files, Path(place, "app"), Path(place, "built")):
            grades[name] = _grade_one_program(job, lab, program, progress)
            if grades[name].passed:
                break
    # A program that is undecided may be the better one.
    best = max(
        grades, key=lambda name: (grades[name].points + grades[name].points_undecided, grades[name].points)
    )
    if len(grades) == 1:
        return grades[best]
    note = f"Of the programs {', '.join(grades)}, {best} counts, as the best. Remove those that are outdated."
    return _with_note(Grading(grades[best]), note, is_remark=True).grade


def _grade_one_program(
    job: GradingJob, lab: Lab, program: ProgramInvocation | StartError, progress: Callable[[str], None]
) -> Grade:
    answers = parse_key_value_lines(job.files.get(ANSWERS, b""))
    if isinstance(program, BuildError):
        return job.make_grade(lab, _check_results_for_build_error(lab, answers, program.lines))
    if isinstance(program, StartError):
        # Other submissions need other compilers. This one is graded again once its compiler works.
        return msgspec.structs.replace(job.make_grade_with_checks_skipped(str(program)), digest="")
    labs = {job.seeds[0]: lab} | {seed: job.file.parse_with_seed(seed) for seed in job.seeds[1:]}
    checks = StudentProgramChecker(labs, program, jail_limits())
    check_marks = tuple(run_lab_checks(lab, answers, checks.check_condition, progress))
    notes = [] if program.language else [f"{REAL_TIME} {program.why_real}".strip()]
    result = job.make_grade(
        lab, check_marks, *notes, *checks.describe_searches(), remark=checks.differs or ""
    )
    # Not cached if the machine may have been too slow.
    return msgspec.structs.replace(result, digest="") if checks.has_discounted else result


def _check_results_for_build_error(
    lab: Lab, answers: Mapping[str, str], lines: str
) -> tuple[LabCheckResult, ...]:
    """Return the check results for a student's program that does not compile.

    The checks that run the program fail. To avoid repetition, the compiler's error output, ``lines``, appears
    only in the feedback for the first of these checks.
    """
    seen = iter([lines])
    return tuple(
        run_lab_checks(
            lab, answers, lambda _: ConditionOutcome(failed_condition_verdict(next(seen, "")), NOT_BUILT)
        )
    )
