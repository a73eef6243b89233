"""A command lab takes any spelling, blames nobody for a missing stub, and hides its answers."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from shoal.cli.grades import print_grade
from shoal.course import formats, pages
from shoal.course.classroom import Classroom
from shoal.course.exports import Submission
from shoal.course.grade import HINT, Grade, Mark, fits
from shoal.course.grading import Job, grade
from shoal.course.lab import Condition
from shoal.course.leaks import leaks
from shoal.course.load import LABS, LabFile, find, load
from shoal.course.verify import WrongAnswer, answer_of, verify

ROUTE = "ip route add 10.<<site>>.0.0/16 via"


def graded(lab: str, *changes: tuple[str, str]) -> Grade:
    files = answer_of(find(lab), 0, WrongAnswer(replace=changes, loses=(), says=""))
    return grade(Job(load(find(lab)), "Ada", (0,), files, trusts=True))


@pytest.mark.parametrize(
    ("wanted", "same", "other"),
    [
        ("fd00:1:a::/64", "FD00:0001:000A:0:0:0:0:0/64", "fd00:1:a::/63"),
        ("ff02::1:ff10:20", "[ff02:0::1:ff10:0020]", "ff02::1:ff10:2000"),
        ("1:2:3:4:5:6:7:8", "0001:2:3:4:5:6:7:08", "1:2:3:4:5:6:7:9"),
        ("10.1.0.0/22", "10.001.0.0/255.255.252.0", "10.1.0.1/22"),
        ("02:42:0a:00:00:01", "2-42-A-0-0-1", "02:42:0a:00:00:10"),
        ("02:42:0a:00:00:01", "0242.0a00.0001", "0242.0a00.0002"),
        ("shop", "/Shop", "shop2"),
        ("tasks.shop", "tasks.shop.", "tasks"),
    ],
)
def test_values_are_compared_in_any_spelling(wanted: str, same: str, other: str) -> None:
    assert [fits(Condition(equals=wanted), given) for given in (same, other)] == [True, False]
    assert [fits(Condition(is_not=wanted), given) for given in (same, other)] == [False, True]


@pytest.mark.parametrize(
    ("part", "has", "lacks"),
    [
        ("10.0.0.1", ["db:10.0.0.1"], "10.0.0.12 110.0.0.1"),
        ("10.0.0.1", "10.0.0.1/24", "10.0.0.100/24"),
        ("10.0.0.0/2", "10.0.0.0/192.0.0.0", "10.0.0.0/24"),
        ("fd00::1", ["web:fd00:0::0001"], "fd00::1:2"),
        ("10.0.", "10.0.3.4", "10.1.3.4"),
        ("fd00::", "fd00::7", "fd01::7"),
    ],
)
def test_contains_takes_whole_addresses(part: str, has: object, lacks: object) -> None:
    assert [fits(Condition(contains=part), given) for given in (has, lacks)] == [True, False]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "old", "new"),
    [
        (
            "1",
            "--network none alpine sleep infinity",
            "alpine sleep 1d; docker network disconnect bridge <<alone>>",
        ),
        ("3", "-p <<port>>:80", "-p 127.0.0.1:81:80 -p <<port>>:80"),
        ("3", "80 nginx", "80 nginx; docker run -d --restart always alpine false; docker run alpine netstat"),
        ("4", "done'", "done'; docker run -d --restart always alpine sh -c 'sleep 2; exit 1'"),
        ("19", ROUTE, "route add -net 10.<<site>>.0.0 netmask 255.255.0.0 gw"),
        ("20", ":1:a::/64", ":0001:000A::/64"),
    ],
)
def test_an_unusual_right_answer_keeps_its_points(lab: str, old: str, new: str, docker_cli: str) -> None:
    assert [mark.reason() for mark in graded(lab, (old, new)).marks if not mark.points] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "old", "new", "named"),
    [
        ("19", ROUTE, f"nice {ROUTE}", "no stub of nice"),
        ("4", "wget -qO", "wget -U me -qO", "wget does not know -U"),
        ("1", "alpine", "python", "no stub of the image python"),
    ],
)
def test_the_teacher_sees_what_the_simulator_lacks(
    lab: str, old: str, new: str, named: str, tmp_path: Path, docker_cli: str
) -> None:
    found = graded(lab, (old, new))
    assert (found.verdict.word, found.marks[0].state) == ("undecided", "passed")
    Classroom(load(find(lab)), tmp_path).sum_up({"Ada": found}, {"Ada": Submission("Ada", {})})
    page = (tmp_path / "index.html").read_text()
    assert named in page
    assert ">?</a>" in page
    assert "--guest" not in page


@pytest.mark.slow
def test_a_mistake_costs_only_the_check_that_it_breaks(docker_cli: str) -> None:
    found = graded("19", ("16.0/23 via", "16.0/23 gw"))
    assert [(mark.name, mark.state) for mark in found.marks if not mark.points] == [
        ("All three reach each other", "failed")
    ]


def test_each_front_end_marks_the_hint(capsys: pytest.CaptureFixture[str]) -> None:
    mark = Mark("A check", 1, "failed", "A rule.", hint="A guess.")
    found = Grade(lab="Mine", student="Ada", seed=0, marks=(mark,))
    print_grade(found, as_json=False)
    written = [write(found) for write in (pages.student_page, formats.junit, formats.gradescope)]
    for text in (capsys.readouterr().out, *written):
        assert f"{HINT} A guess." in text.replace("</em>", "")
    assert '"hint": "A guess."' in formats.as_json(found)


SECRET = """
title: Mine
vary: {pin: 100000-999999}
cluster:
  nodes: 1
  containers:
    box: {on: node-1, command: [sh, -c, "sleep 2; read pin </pin; COMMAND; sleep 1d"]}
  timeline: [{do: exec, container: box, command: [sh, -c, "echo <<pin>> >/pin"]}]
facts: {pin: The PIN}
checks: [{name: PIN, points: 1, conditions: [{why: Another., fact: pin, is: <<pin>>}]}]
"""


@pytest.mark.parametrize("pin", ["<<pin>>", "4711"])
@pytest.mark.parametrize(
    ("command", "shown_by"),
    [
        ("true <<pin>>", ["docker inspect box"]),
        ("echo pin=$pin", ["docker logs box"]),
        ("sleep $pin", ["docker top box"]),
        ("echo 1$pin", []),
    ],
)
def test_an_answer_that_docker_shows_is_found(pin: str, command: str, shown_by: list[str]) -> None:
    file = LabFile("mine", SECRET.replace("COMMAND", command).replace("<<pin>>", pin))
    assert [problem.split('"')[1] for problem in leaks(file, 0)] == shown_by


@pytest.mark.slow
def test_verify_refuses_a_shown_answer_that_is_not_readable(tmp_path: Path, docker_cli: str) -> None:
    mine = shutil.copytree(LABS / "template", tmp_path / "mine")
    (mine / "lab.yaml").write_text(load(mine).text.replace("readable: [subnet]", ""))
    (problem,) = verify(mine, 0)
    assert '"docker network inspect office" shows the answer for "subnet"' in problem
