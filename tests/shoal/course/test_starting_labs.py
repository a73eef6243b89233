"""Starting and checking a lab leaves a student's files and clusters as they are."""

import subprocess

import pytest

from shoal.course.checks.live_checks import without_harm
from shoal.course.grade import ConditionOutcome
from shoal.course.loading.load import built_in_labs, find, load
from shoal.course.students import derive_student_seed
from shoal.course.teacher.verify import solution_files
from shoal.course.workplace import StudentLabFolder
from shoal.judge.verdict import Verdict
from tests.shoal.course.handing_in import GRADE
from tests.shoal.course.small_lab import PROGRAM, write_lab
from tests.support.terminal import terminal
from tests.tools.machines import on


def test_her_notes_stay_and_a_new_text_sets_them_aside(tmp_path):
    place = StudentLabFolder(tmp_path / "work", write_lab(tmp_path), "Ada")
    place.write_starter_files(None)
    (place.source / "text.md").write_text("second")
    assert place.write_starter_files(None) == ""
    text, student = place.folder / "README.md", place.folder / "student.yaml"
    text.write_text("second, with my notes")
    student.write_text(f"# with Bob\n{student.read_text()}")
    assert (place.write_starter_files(None), text.read_text()) == ("", "second, with my notes")
    (place.source / "text.md").write_text("third")
    assert "your version is now README.md.edited" in place.write_starter_files(None)
    assert sorted(file.read_text() for file in place.folder.glob("README*")) == [
        "second, with my notes",
        "third",
    ]
    assert "# with Bob" in student.read_text()


@pytest.mark.slow
@pytest.mark.long
def test_a_cluster_with_her_work_stays(tmp_path, docker_cli):
    is_there = 'cd lab-02*; eval "$(shoal env node-1)"; docker network inspect mine'
    with terminal(tmp_path) as type_in:
        type_in("shoal lab start 1 --as Ada; shoal lab start 2 --as Ada")  # nothing was built for lab 1
        type_in('eval "$(shoal env node-1)"; docker network create mine')
        assert "keeps your work" in type_in("cd lab-02*; shoal lab start")
        assert "--live contradicts it" in type_in("cd lab-02*; ! shoal lab start --live")
        assert "has your work on another lab" in type_in("! shoal lab start 3 --as Ada --name default")
        assert not (tmp_path / "lab-03-ports").exists()
        try:
            assert 'gets the cluster "lab-03-ports"' in type_in("shoal lab start 3 --as Ada")
            assert ": 0 of " in type_in("cd lab-03*; ! shoal lab check")
        finally:
            type_in("shoal down --name lab-03-ports")
        type_in(is_there)


@pytest.mark.slow
@pytest.mark.release
def test_the_checks_restart_nothing_in_her_live_cluster(tmp_path, docker_cli):
    script = solution_files(find("2"), derive_student_seed("Ada", "02-bridge"))["answer.sh"].decode()
    (tmp_path / "right.sh").write_text(script)
    there = 'cd lab-02*; eval "$(shoal env node-1)"\n'
    starts = there + "docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q)"
    with terminal(tmp_path) as type_in:
        type_in("shoal lab start 2 --as Ada --live")
        type_in(there + script.replace("docker run", "docker run --rm"))
        before = type_in(starts)
        assert "4 of 5 points, undecided" in type_in(there + "! shoal lab check")
        assert "5 of 5 points" in type_in(there + "cp ../right.sh answer.sh; shoal lab check")
        assert type_in(starts) == before


@pytest.mark.parametrize("folder", [*built_in_labs()[:8], *built_in_labs()[18:]], ids=lambda path: path.name)
def test_a_live_check_spares_only_the_labs_that_stop_her_containers(folder):
    lab = load(folder).parse_with_seed(0)
    examine = without_harm(lambda _: ConditionOutcome(Verdict()), lab)
    is_whole = all(examine(condition).verdict for condition in lab.all_check_conditions())
    assert is_whole == (folder.name[:2] not in ("02", "04", "19"))


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("command", ["check", "run", "replay"])
def test_no_program_runs_without_a_jail(tmp_path, namespaces, command):
    place = StudentLabFolder(tmp_path / "work", write_lab(tmp_path), "Ada")
    place.write_starter_files(None)
    (place.folder / "main.py").write_bytes(f"open('{tmp_path}/ran', 'w')\n".encode() + PROGRAM)
    words = on("no-namespaces", GRADE[0], "lab", command)
    done = subprocess.run(words, cwd=place.folder, capture_output=True, text=True)
    assert (done.returncode, "does not allow jails" in done.stderr) == (1, True), done.stderr
    assert not (tmp_path / "ran").exists()
