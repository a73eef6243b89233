"""A student's working folder for a lab, and the lab's cluster."""

import asyncio
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.record import LAB_OF_CLUSTER, RECORDING, cluster_directory_path, require_running_cluster
from shoal.cluster.record import load as load_cluster
from shoal.cluster.stored_data import find_resumable_cluster
from shoal.cluster.stored_options import contradiction
from shoal.course.answer_programs import prepare_programs
from shoal.course.archives import UnreadableSubmission
from shoal.course.checks.cluster_checks import check_condition_on_cluster, initial_cluster_state
from shoal.course.checks.live_checks import with_marks_of_script, without_harm
from shoal.course.checks.student_program import require_jails
from shoal.course.checks.tries import with_tries
from shoal.course.earlier_work import migrate_old_submission
from shoal.course.generated_files import replace_content, write_generated_files
from shoal.course.grade import Examine, Grade, run_lab_checks
from shoal.course.grading import grade
from shoal.course.job import GradingJob
from shoal.course.lab import Lab, LabError
from shoal.course.lab_clusters import is_cluster_of_seed, may_have_work
from shoal.course.loading.lab_files import STARTER, read_starter_files, with_lab_folder
from shoal.course.loading.load import LABS, LabFile, find, load, read_text
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.course.students import (
    ANSWERS,
    LANGUAGES,
    STUDENT,
    derive_student_seed,
    has_commands,
    parse_key_value_lines,
    parse_student_file,
)
from shoal.course.submissions import STARTERS, read_student_work, write_files
from shoal.engines.live.images.supply import ImageSupplier, hosts_of_cluster
from shoal.engines.live.images.wanted import WantedImage
from shoal.engines.live.testbed import LiveTestbed
from shoal.engines.simulator.cluster import lifecycle as launch
from shoal.engines.simulator.cluster import recording
from shoal.engines.simulator.cluster.replay import replay
from shoal.node.text import decode_text
from shoal.runs.sequence import set_up_and_execute_steps
from shoal.scenario.schema.topology import node_settings_of
from shoal.system.advice.suggestions import DEFAULT_CLUSTER, suggested_command
from shoal.system.machine import durable_files
from shoal.system.versions.stored_formats import MARK, WORKPLACE, UnknownFormat
from shoal.testbed.interface import StepFailed, Unsupported

TEXT = "README.md"


@dataclass(frozen=True, slots=True)
class StudentLabFolder:
    """The folder in which a student works on a lab. ``source`` is the folder that defines the lab.

    Its methods can raise LabError, ClusterError and OSError.
    """

    folder: Path
    source: Path
    student: str
    course: str = ""

    @classmethod
    def from_folder(cls, folder: Path) -> StudentLabFolder:
        """Read a folder that `shoal lab start` has made."""
        if not (folder / STUDENT).is_file():
            raise LabError(
                f"this is not the folder of a lab: go there with cd, or type "
                f'"{suggested_command("lab list")}"'
            )
        try:
            stored = parse_student_file((folder / STUDENT).read_bytes(), folder / STUDENT)
        except UnknownFormat as error:
            raise LabError(str(error)) from None
        lab = stored.get("lab", "")
        try:
            source = find(lab)
        except LabError:
            raise LabError(
                f'there is no lab "{lab}": if it has moved, correct `lab` in {folder / STUDENT}'
            ) from None
        return cls(folder, source, stored.get("student", ""), stored.get("course", ""))

    @property
    def student_seed(self) -> int:
        """The student's seed for this lab."""
        return derive_student_seed(self.student, self.source.name, self.course)

    @property
    def lab_file(self) -> LabFile:
        """The lab's lab.yaml, before values are substituted."""
        return load(self.source)

    @property
    def parsed_lab(self) -> Lab:
        """The parsed lab, with its placeholders replaced by this student's random values."""
        return self.lab_file.parse_with_seed(self.student_seed)

    def write_starter_files(self, language: str | None, cluster: str = DEFAULT_CLUSTER) -> str:
        """Write the lab's README and starter code into the student's folder, without overwriting their work.

        ``language`` defaults to Python. Return a warning for the student, or "".
        """
        lab, name = self.parsed_lab, self.source.name if self.source.parent == LABS else self.source
        if (self.folder / STUDENT).exists() and StudentLabFolder.from_folder(
            self.folder
        ).student_seed != self.student_seed:
            raise LabError(f"{self.folder} has the work of another name, course or lab: move it away first")
        text = self.lab_file.fill_placeholders(read_text(self.source / "text.md"), self.student_seed)
        self.folder.mkdir(exist_ok=True)
        self._write_student_file(str(name), cluster)
        kept_texts = write_generated_files(self.folder, {TEXT: text.encode()})
        if lab.submission:
            self._copy_starter_folder(lab)
        starters = (STARTERS / ("commands" if lab.cluster else language or LANGUAGES[0])).glob("*.*")
        files = {} if lab.submission else {path.name: read_text(path) for path in starters}
        if lab.facts:
            files[ANSWERS] = "\n".join(f"# {question}\n{key}: \n" for key, question in lab.facts.items())
        kept = sorted(path.name for path in self.folder.glob("[Mm]ain*"))
        if lab.submission or not kept:
            for name, text in files.items():
                if not os.path.lexists(self.folder / name):
                    (self.folder / name).write_text(text, "utf-8")
        if language and lab.cluster:
            answer = "a Dockerfile" if lab.submission else "docker commands"
            return f"this lab is answered with {answer}, so --language has no effect"
        if language and kept and not files.keys() & kept:
            return f"there is no {language} starter beside {kept[0]}: move that file away, and start again"
        if kept_texts:
            return f"{TEXT} has the lab's text anew, and your version is now {kept_texts[0].name}"
        return ""

    def _write_student_file(self, lab: str, cluster: str) -> None:
        """Write student.yaml. Keep the lines that the student has added."""
        path = self.folder / STUDENT
        keys = {"lab": lab, "student": self.student, "course": self.course, "cluster": cluster}
        old = decode_text(path.read_bytes(), strict=False).splitlines() if path.exists() else []
        hers = [line for line in old if line.partition(":")[0].strip() not in (*keys, MARK)]
        if cluster == DEFAULT_CLUSTER:
            del keys["cluster"]
        lines = [*(f"{key}: {value}" for key, value in keys.items()), WORKPLACE.version_line.strip(), *hers]
        replace_content(path, "".join(f"{line}\n" for line in lines).encode())

    @property
    def recorded_cluster(self) -> str | None:
        """The cluster that the folder's student.yaml names, if it names one."""
        path = self.folder / STUDENT
        return parse_key_value_lines(path.read_bytes()).get("cluster") if path.is_file() else None

    def _copy_starter_folder(self, lab: Lab) -> None:
        """Copy those of the teacher's starter files that the student's folder lacks."""
        for name in read_starter_files(self.source, lab.hidden_files):
            if not os.path.lexists(self.folder / name):
                (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(self.source / STARTER / name, self.folder / name)

    def create_grading_job(self, *seeds: int, builds_kernel: bool = True) -> GradingJob:
        """Create a GradingJob for the work in this folder. If no seeds are given, use the student's seed."""
        try:
            work = read_student_work({"": self.folder}, self.source.name, self.parsed_lab)
        except UnreadableSubmission as error:
            raise LabError(f"this folder cannot be graded, because {error}") from None
        work = migrate_old_submission(work, self.lab_file, self.student_seed)
        return GradingJob(
            self.lab_file,
            self.student,
            seeds or (self.student_seed,),
            work.files,
            work.remarks,
            confirms_failures=True,
            builds_kernel=builds_kernel,
            omitted=work.omitted if self.parsed_lab.submission else (),
        )

    @contextmanager
    def prepare_program(self) -> Iterator[ProgramInvocation | None]:
        """Yield the first of the student's programs that can be built, or None if she has none.

        If grading has to rename, re-encode or add a file, the program lies in a temporary copy of the
        folder. Raises StartError.
        """
        require_jails()
        files, folder = self.create_grading_job().files, self.folder
        on_disk = {path: folder / path for path in files}
        with tempfile.TemporaryDirectory(prefix="shoal-submission-") as place:
            if not all(file.is_file() and file.read_bytes() == files[path] for path, file in on_disk.items()):
                write_files(files, folder := Path(place, "app"))
            errors = []
            for _, program in prepare_programs(files, folder):
                if not isinstance(program, StartError):
                    yield program
                    return
                errors.append(program)
            if errors:
                raise errors[0]
            yield None

    # -- the cluster ------------------------------------------------------------------------------

    def keeps_running_cluster(self, name: str, *, is_live: bool) -> bool:
        """Return whether this lab's cluster runs, and may have work in it. Raises ClusterError."""
        cluster = load_cluster(name) if is_cluster_of_seed(name, self.student_seed) else None
        if cluster is None or cluster.is_stopped or not may_have_work(name):
            return False
        if is_live and cluster.is_simulated:
            raise contradiction(name, "has your work, and is simulated", "--live")
        return True

    def resume_cluster(self, name: str, *, is_live: bool) -> bool:
        """Resume this lab's cluster if it is stopped, and return whether it was. Raises ClusterError."""
        stopped = find_resumable_cluster(name) if is_cluster_of_seed(name, self.student_seed) else None
        if stopped is None:
            return False
        if stopped.is_simulated and is_live:
            raise contradiction(name, "has your work, and is simulated", "--live")
        lifecycle.resume(ClusterOptions(name), (), lambda _: None)
        return True

    def start_cluster(self, name: str, *, is_live: bool, log: Callable[[str], None] = lambda _: None) -> None:
        """Start the lab's cluster. It replaces only the cluster of a lab in which nothing was built."""
        lab = with_lab_folder(self.parsed_lab, self.source)
        label = cluster_directory_path(name) / LAB_OF_CLUSTER
        assert lab.cluster is not None, "only labs of docker commands have a cluster"
        if label.exists() and not may_have_work(name):
            lifecycle.delete(name)
        if is_live or lab.needs_real_programs:
            lifecycle.start(
                ClusterOptions(name, lab.cluster.nodes, settings=node_settings_of(lab.cluster)),
                lambda _: None,
            )
            try:
                _take_local_images(name, lab, log)
                if not lab.submission:  # those containers need the image that the student is yet to write
                    asyncio.run(_prepare_live_cluster(name, lab))
            except StepFailed as error:
                lifecycle.delete(name)
                raise LabError(f"{self.source.name}: {error}") from None
        else:
            launch.start(name, initial_cluster_state(lab, self.student_seed))
        durable_files.replace_file(label, str(self.student_seed).encode())

    def grade_student_cluster(self, name: str) -> Grade:
        """Grade the cluster that the student has set up by hand.

        A simulated cluster is first copied by replaying it, so that the checks do not change the original.
        On a live cluster, answer.sh decides the checks that could destroy her work.
        """
        lab, job = with_lab_folder(self.parsed_lab, self.source), self.create_grading_job(builds_kernel=False)
        if not is_cluster_of_seed(name, self.student_seed):
            raise LabError(
                f'the cluster of this lab does not run: "{suggested_command("lab start", name)}" starts it'
            )
        cluster, answers = require_running_cluster(name), parse_key_value_lines(job.files.get(ANSWERS, b""))

        def grade_with(examine: Examine) -> Grade:
            marks = run_lab_checks(lab, answers, with_tries(examine, lab, self.student_seed))
            return job.make_grade(lab, tuple(marks))

        if cluster.is_simulated:
            lifecycle.send_supervisor_command(
                cluster, command="wait"
            )  # brings the recording up to the current time
            with closing(replay(*recording.read(cluster.directory / RECORDING))) as copy:
                return grade_with(
                    lambda condition: copy.run_coroutine(check_condition_on_cluster(condition, copy.testbed))
                )
        with asyncio.Runner() as runner:
            testbed = runner.run(_live_testbed(name))
            try:
                found = grade_with(
                    without_harm(
                        lambda condition: runner.run(check_condition_on_cluster(condition, testbed)), lab
                    )
                )
            finally:
                runner.run(testbed.__aexit__(None, None, None))
        if not (found.needs_review and has_commands(job.files)):
            return found
        with suppress(LabError):  # this machine cannot run the script, as `shoal lab run` explains
            marks = with_marks_of_script(found.marks, grade(job).marks)
            names = ", ".join(f'"{mark.name}"' for mark in found.marks if mark.undecided)
            note = f"answer.sh has run in a new cluster, to decide what yours leaves open: {names}."
            found = replace(found, marks=marks, notes=(*found.notes, note))
        return found


def _take_local_images(name: str, lab: Lab, log: Callable[[str], None]) -> None:
    """Copy those of the lab's images to its cluster that the student's own engine has."""
    # As the images of a later step, the others are pulled only when they are used.
    wanted = [WantedImage(image, pull_policy="never", prefers_original=True, step=0) for image in lab.images]
    try:
        ImageSupplier(wanted, hosts_of_cluster(name), log, local_images=True).prepare()
    except Unsupported as error:
        log(f"Warning: {error}.")


async def _live_testbed(name: str) -> LiveTestbed:
    return LiveTestbed(name, observes=False, follows=False, is_new=True)


async def _prepare_live_cluster(name: str, lab: Lab) -> None:
    assert lab.cluster is not None
    async with LiveTestbed(name, observes=False, keeps=True, follows=False) as testbed:
        await set_up_and_execute_steps(lab.cluster, testbed)
