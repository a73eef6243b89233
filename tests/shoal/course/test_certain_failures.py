"""A gap in the grader hides no failure that it cannot have caused, and takes no point that was earned."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from shoal.course.checks.certain_failures import CertainFailures
from shoal.course.grade import LabCheckResult, failed_condition_verdict
from shoal.course.grading import Grading, grade, grade_in_jails, regrade_if_needed
from shoal.course.lab import Condition, DockerInspectFieldSelector
from shoal.course.loading.load import find, load
from shoal.course.teacher.classroom import ClassGrader
from shoal.course.teacher.exports import find_submissions
from tests.shoal.course.test_real_programs import ALONE, NO_STUB, job, table

SOLUTION = (find("2") / "solution/answer.sh").read_text()
HALF = "".join(line for line in SOLUTION.splitlines(keepends=True) if "<<back>>" not in line)
CURL = "docker exec <<left>> curl localhost\n"


@pytest.mark.slow
@pytest.mark.usefixtures("docker_cli")
@pytest.mark.parametrize(
    ("script", "points"),
    [
        (HALF.replace("alpine sleep infinity", "nginx") + CURL, "0000"),
        (SOLUTION.replace("/24", "/25").replace("<<right>>", "<<right>> -p 80") + NO_STUB, "0011"),
        (f"set -e\n{NO_STUB}\n{SOLUTION}", "????"),
        (SOLUTION.replace("alpine sleep infinity", "alpine watch true"), "1???"),
    ],
    ids=["missing objects", "wrong options", "stopped at the gap", "containers end at the gap"],
)
def test_a_gap_leaves_open_only_what_it_can_have_caused(script: str, points: str, tmp_path: Path) -> None:
    found = grade_in_jails(answer := job("2", {"answer.sh": script}))
    assert found.gaps
    assert "".join(mark.shown_points for mark in found.grade.marks) == points
    (tmp_path / "ada").mkdir()
    grader = ClassGrader(answer.file, tmp_path)
    remarks = "\n".join(grader.write_class_summary({"ada": found.grade}, find_submissions(tmp_path)[0]))
    assert all(mark.name in remarks and mark.seen in remarks for mark in found.grade.marks if mark.undecided)


@pytest.mark.slow
@pytest.mark.usefixtures("docker_cli")
@pytest.mark.parametrize(("version", "is_undecided"), [((26, 1), True), ((28, 2), False)])
def test_a_flag_that_is_newer_than_the_graders_docker_costs_no_point(version, is_undecided, monkeypatch):
    monkeypatch.setattr("shoal.course.client_versions.read_program_version", lambda *_: version)
    script = "docker network create --ipv4=false --ipv6 other\n"
    mark = grade_in_jails(job("2", {"answer.sh": script})).grade.marks[0]
    assert mark.undecided == is_undecided
    assert ("needs docker 28 or newer" in mark.seen) == is_undecided


@pytest.mark.parametrize(
    ("script", "is_certain"),
    [
        ("#!/bin/bash\nset -eu # it's safer\ndocker rm -f web 2>/dev/null || true", True),
        ('eval "$(shoal env node-2)"\nN=db\ndocker run --name "$N" \\\n alpine sh -c \'a && $b\'', True),
        ("docker exec db curl -v web | grep Welcome; echo done", True),
        ("docker run --rm --name=web httpd", False),
        ("N=w; docker container create --name ${N}e'b' httpd", False),
        ("docker exec db uptime && docker network create web", False),
        ("docker exec db uptime || docker network create web", False),
        ("if docker exec db uptime; then docker network create web; fi", False),
        ('docker run --name "$(docker exec db basename web)" nginx', False),
        ("docker run --name $UNKNOWN nginx", False),
        ("docker exec db uptime | sh", False),
        ("docker run -dv /run:/run docker", False),
        ("docker run --name db httpd; docker rename db web", False),
        ("docker run --name db httpd; docker network rm web", False),
        ("docker compose up -d", False),
        ("./other.sh", False),
    ],
)
def test_a_container_is_certainly_missing_only_after_fixed_commands(script: str, is_certain: bool) -> None:
    certain = CertainFailures(load(find("2")).parse_with_seed(0), script.encode(), has_reached_end=True)
    condition = Condition(inspect=DockerInspectFieldSelector(container="web", field="State.Running"))
    assert certain.includes(condition, failed_condition_verdict("No such container")) == is_certain


@pytest.mark.parametrize(
    ("first", "gaps", "second", "counted"),
    [
        ("11", ("a gap",), "??", "11"),
        ("0?", ("a gap",), "??", "0?"),
        ("11", ("a gap",), "10", "10"),
        ("10", (), "??", "1?"),
        ("10", (), "01", "10"),
        ("10", (), "11", "11"),
    ],
)
def test_which_run_counts(
    first: str, gaps: tuple[str, ...], second: str, counted: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer, states = job("1", {}), {"1": "passed", "0": "failed", "?": "not checked"}

    def run(points: str) -> Grading:
        marks = tuple(LabCheckResult("check", 1, states[sign], undecided=sign == "?") for sign in points)
        return Grading(replace(answer.make_grade_with_checks_skipped(""), marks=marks), b"", gaps, True)

    monkeypatch.setattr("shoal.course.grading._grade_with_real_programs", lambda *_: run(second))
    found = regrade_if_needed(answer, run(first)).grade
    assert "".join(mark.shown_points for mark in found.marks) == counted


@pytest.mark.slow
@pytest.mark.usefixtures("docker_cli")
def test_a_script_may_use_its_terminal() -> None:
    assert grade_in_jails(job("1", {"answer.sh": f"set -e; clear; {ALONE} alpine sleep 999"})).grade.passed


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.usefixtures("docker_cli", "guest_kernel")
def test_a_package_that_cannot_be_installed_costs_no_point_and_hides_no_wrong_subnet() -> None:
    script = SOLUTION.replace("sleep infinity", "sh -c 'apk add curl && sleep 1d'").replace("/24", "/25")
    found = grade(job("2", {"answer.sh": script}))
    assert "".join(mark.shown_points for mark in found.marks) == "0???"
    assert "has asked for dl-cdn.alpinelinux.org" in found.marks[1].seen
    assert "The simulation counts" not in table(found)["remarks"]


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.usefixtures("docker_cli", "guest_kernel")
def test_an_outdated_docker_costs_no_point_with_real_programs_either(monkeypatch):
    monkeypatch.setattr("shoal.course.client_versions.read_program_version", lambda *_: (26, 1))
    found = grade(job("2", {"answer.sh": "docker network create --ipv4=false --ipv6 other\n"}))
    assert found.real_programs
    assert found.marks[0].undecided
    assert "needs docker 28 or newer" in found.marks[0].seen
