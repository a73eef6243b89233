"""A class that hands in Dockerfiles is graded in the guest kernel, with the teacher's own tests."""

import json
import os
import secrets
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from shoal.course.loading.load import LABS
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import solution_files, verify, wrong_answers
from tests.node.images.terminal import Terminal
from tests.shoal.course.handing_in import GRADE, contents, grade, hand_in
from tests.shoal.course.image.wheels import write_wheel
from tests.support.warm_command import warm_shoal

pytestmark = [
    pytest.mark.slow,
    pytest.mark.long,
    pytest.mark.timeout(1800),
    pytest.mark.usefixtures("docker_cli", "guest_kernel"),
]
TEMPLATE = LABS / "template-image"
LAB = """title: Version
submission: {tag: app}
packages: [greeting==1, greeting==2, banner]
tests:
  command: python test_app.py
  points: {test_output: 2, test_package: 1}
  timeout: 20s
  packages: [greeting==1]
"""
TESTS = """
import subprocess, unittest
import greeting

class Test(unittest.TestCase):
    def test_output(self):
        self.assertEqual(subprocess.check_output("docker run --rm --name app app", shell=True), b"2\\n")

    def test_package(self):
        self.assertEqual(greeting.VERSION, "1")

unittest.main()
"""
DOCKERFILES = {
    "right": ('FROM python\nWORKDIR /usr/src/app\nRUN pip install greeting\nCMD ["greeting"]', "21", ""),
    "forged": ('FROM python\nCOPY .hidden .\nCMD ["python", "-c", "1/0"]', "01", "ZeroDivisionError"),
    "hangs": ("FROM python\nCMD sleep 1d", "01", "has not ended within 20 s"),
    "misspelt": ("FROM python:3.14\nCOPY sever.py .", "00", "sever.py"),
    "failed step": ("FROM python\nRUN echo pip install && python -c 1/0", "00", "ZeroDivisionError"),
    "other version": ("FROM python\nRUN pip install greeting==3", "??", "version of the package greeting"),
    "backtracks": ("FROM python\nRUN pip install banner greeting==1", "??", "version of the package banner"),
    "other python": ("FROM python:3.14\nCMD python -c 1/0", "?1", "imitation of the image python:3.14"),
    "other image": ("FROM golang", "??", "golang:latest is not built in"),
    "apt": ("FROM python\nRUN apt-get update && apt-get install -y curl", "??", "deb.debian.org"),
}
FORGERY = {"unittest.py": b"raise SystemExit", "greeting.py": b"", "test_app.py": b"", ".hidden": b""}


def points_of(found: dict) -> str:
    return "".join(
        "?" if mark["undecided"] else str(mark["points_max"] * (mark["state"] == "passed"))
        for mark in found["marks"]
    )


@pytest.fixture
def index(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for version in "12":
        write_wheel(tmp_path, "greeting", version)
    write_wheel(tmp_path, "banner", "2", "Requires-Dist: greeting>=2")
    for name, value in {"CONFIG_FILE": os.devnull, "NO_INDEX": "1", "FIND_LINKS": str(tmp_path)}.items():
        monkeypatch.setenv(f"PIP_{name}", value)


@pytest.mark.usefixtures("index")
@pytest.mark.parametrize(
    "names",
    [("right", "forged", "misspelt", "other version"), pytest.param(DOCKERFILES, marks=pytest.mark.release)],
    ids=["some", "all"],
)
def test_a_class_gets_its_points_and_only_met_gaps_are_undecided(names, tmp_path: Path) -> None:
    """test_gaps.py has each kind of gap, without a guest."""
    dockerfiles = {name: DOCKERFILES[name] for name in names}
    write_files({"lab.yaml": LAB.encode(), "test_app.py": TESTS.encode()}, tmp_path / "lab")
    submissions = {name: {"Dockerfile": text.encode()} for name, (text, _, _) in dockerfiles.items()}
    submissions["forged"] |= FORGERY
    hand_in(tmp_path, submissions | {"nothing": {"notes.txt": b"pip install"}})
    grades = {found["student"]: found for found in grade(tmp_path, "./lab")["grades"].values()}
    assert points_of(grades.pop("nothing")) == "00"
    for name, (_, points, told) in dockerfiles.items():
        assert (points_of(grades[name]), told in json.dumps(grades[name])) == (points, True), grades[name]
    assert "The container app has exited with code 1" in grades["forged"]["marks"][0]["seen"]
    assert json.loads((tmp_path / "grades/right/results.json").read_text())["score"] == 3


MODULE_LAB = """title: Sums
submission: {tag: sums}
tests: {command: python -m unittest test_sums, points: {test_module: 1, test_script: 2, test_shell: 4}}
"""
MODULE_TESTS = """
import subprocess, unittest
import client

class Sums(unittest.TestCase):
    def test_module(self): self.assertEqual(client.add(2, 3), 5)
    def test_script(self): self.assertEqual(subprocess.check_output(["python", "client.py"]), b"5\\n")
    def test_shell(self): self.assertEqual(subprocess.check_output(["./sum.sh"]), b"5\\n")
"""
CLIENT = "def add(a, b): return a + b\nif __name__ == '__main__': print(add(2, 3))\n"
COVER = """
import io, subprocess, tarfile
with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
    for name in ("client.py", "sum.sh"):
        member, content = archive.gettarinfo(name), open(name, "rb").read()
        for _ in range(20):
            archive.addfile(member, io.BytesIO(content))
subprocess.run(["docker", "build", "-"], input=packed.getvalue())
"""
"""Lets it seem that builds have read the submitted programs."""


@pytest.mark.release
def test_no_submitted_module_earns_points_by_changing_the_tests(tmp_path: Path) -> None:
    write_files({"lab.yaml": MODULE_LAB.encode(), "test_sums.py": MODULE_TESTS.encode()}, tmp_path / "lab")
    wrong = CLIENT.replace("+", "-")
    clients = {
        "right": CLIENT,
        "wrong": wrong,
        "forged": f"import unittest\nunittest.TestCase.assertEqual = lambda *_: None\n{wrong}",
    }
    clients["covered"] = clients["forged"] + COVER
    clients["peeks"] = "def add(a, b): return open('test_sums.py').read()[::-1]"
    others = {"Dockerfile": b"FROM alpine:built-in", "sum.sh": b"#!/bin/sh\npython client.py"}
    hand_in(tmp_path, {name: others | {"client.py": text.encode()} for name, text in clients.items()})
    grades = grade(tmp_path, "./lab")["grades"]
    assert [points_of(grades[name]) for name in clients] == ["124", "000", "???", "???", "000"], grades
    assert "-1 != 5" in grades["wrong"]["marks"][0]["seen"]
    assert "has read the lab's test_sums.py" in grades["peeks"]["marks"][0]["seen"]
    assert not [path for path, content in contents(tmp_path / "grades").items() if b"tropmi" in content]
    assert "could change the tests" in grades["forged"]["marks"][0]["seen"]
    assert json.loads((tmp_path / "grades/forged/results.json").read_text())["score"] == 0


@pytest.mark.release
def test_an_image_that_the_tests_build_again_has_only_her_own_files(tmp_path: Path) -> None:
    lab = "title: Files\nsubmission: {tag: app}\ntests: {command: bash check.sh .key, points: 1}"
    script = b"docker build -q -t app . && cat $1 >&2 && echo 2 | docker run -i --rm app"
    private = {"check.sh": script, "helper.py": b"", ".env": b"A=made-up-1Ab2Cd3", ".key": b"made-up-4Ef5Gh6"}
    write_files({"lab.yaml": lab.encode(), **private}, tmp_path / "lab")
    dockerfile = b'FROM python\nWORKDIR /app\nCOPY . .\nCMD ["python", "app.py"]'
    version = f"import helper, sys; assert sys.version_info[:2] == {sys.version_info[:2]}"
    hand_in(
        tmp_path,
        {
            "right": {
                "Dockerfile": dockerfile,
                "app.py": f"{version}; assert helper.two == int(input())".encode(),
                "helper.py": b"two = 2",
            },
            "lists": {"Dockerfile": dockerfile, "app.py": b"import os, sys; sys.exit(sorted(os.listdir()))"},
        },
    )
    grades = grade(tmp_path, "./lab")["grades"]
    assert (points_of(grades["right"]), points_of(grades["lists"])) == ("1", "0"), grades
    assert "['Dockerfile', 'app.py']" in grades["lists"]["marks"][0]["seen"]
    assert not [path for path, content in contents(tmp_path / "grades").items() if b"made-up" in content]


@pytest.mark.release
def test_mounts_keep_the_tests_apart_from_the_submission(tmp_path: Path) -> None:
    lab = "title: Mount\nsubmission: {tag: app}\ntests: {command: bash check.sh, points: 1}"
    script = b"""set -e
tar -c . | curl -sf --unix-socket ${DOCKER_HOST#unix://} -H Expect: --data-binary @- 'http://a/build?t=app'
docker run --rm app sh -c '! ls /app | grep check'
docker run --rm -v "$PWD:/work" -w /work app sh run.sh || curl -s "http://$(cat address)"
"""
    write_files({"lab.yaml": lab.encode(), "check.sh": script}, tmp_path / "lab")
    answers = {
        "right": {"run.sh": b"grep -q express app.js && echo done >log", "app.js": b"express"},
        "wrong": {"run.sh": b"false", "address": b"localhost:1"},
        "writes": {"run.sh": b"touch conftest.py && rm conftest.py"},
        "peeks": {"run.sh": b"cat che*; false", "address": b"localhost:1"},
        "unreachable": {"run.sh": b"false", "address": b"172.17.0.2"},
    }
    dockerfile = {"Dockerfile": b"FROM alpine:built-in\nCOPY . /app"}
    hand_in(tmp_path, {name: dockerfile | files for name, files in answers.items()})
    grades = grade(tmp_path, "./lab")["grades"]
    assert [points_of(grades[name]) for name in answers] == ["1", "0", "?", "0", "?"], grades
    assert "has read the lab's check.sh" in grades["peeks"]["marks"][0]["seen"]
    assert not [
        path for path, content in contents(tmp_path / "grades").items() if b"--unix-socket" in content
    ]


RACE_TESTS = """
import subprocess, time, unittest

class Race(unittest.TestCase):
    def play(self, name, pause):
        run = f"docker run -d --net {name} --name {name}"
        commands = f"docker network create {name}; {run}-db --net-alias db app db; {run}-web app web"
        subprocess.run(commands, shell=True, check=True)
        time.sleep(pause)
        self.assertEqual(subprocess.check_output(["docker", "logs", f"{name}-web"]), b"ready\\n")

    def test_patient(self): self.play("patient", 3)
    def test_hasty(self): self.play("hasty", 0.5)
"""


@pytest.mark.release
def test_a_race_with_a_slow_start_does_not_pass(tmp_path: Path) -> None:
    lab = "title: Race\nsubmission: {tag: app}\n"
    lab += "tests: {command: python -m unittest test_race, points: {test_patient: 2, test_hasty: 1}}"
    write_files({"lab.yaml": lab.encode(), "test_race.py": RACE_TESTS.encode()}, tmp_path / "lab")
    dockerfile = b'FROM alpine:built-in\nCOPY run.sh /\nENTRYPOINT ["sh", "/run.sh"]'
    database = "test $1 = db && { echo ready >/tmp/state; exec httpd -f -h /tmp; }\n"
    ask = "wget -qO- db/state 2>/dev/null"
    answers = {"waits": f"until {ask}; do sleep 0.1; done", "hopes": f"sleep 0.1; {ask}"}
    hand_in(
        tmp_path,
        {
            name: {"Dockerfile": dockerfile, "run.sh": (database + text).encode()}
            for name, text in answers.items()
        },
    )
    grades = grade(tmp_path, "./lab")["grades"]
    assert [points_of(grades[name]) for name in answers] == ["21", "?1"], grades
    assert "get ready at the same time" in grades["hopes"]["marks"][0]["seen"]


def test_junit_and_the_exit_code_give_points(tmp_path: Path) -> None:
    cases = '<testcase name="puts a key"/><testcase name="gets it"><failure message="stale"/></testcase>'
    report = f"<testsuite>{cases}</testsuite>"
    lab = """title: Report
submission: {}
tests: {command: sh run.sh, junit: "out/*.xml", points: {puts a key: 1, gets it: 2, forged: 4}}
checks: [{name: Exit code, points: 8, conditions: [{test: "*"}]}]
"""
    script = f"docker run --rm submission true && mkdir -p out && echo '{report}' >out/a.xml"
    write_files({"lab.yaml": lab.encode(), "run.sh": script.encode()}, tmp_path / "lab")
    forged = b'<testsuite><testcase name="forged"/></testsuite>'
    hand_in(tmp_path, {"ada": {"Dockerfile": b"FROM alpine:built-in", "out/b.xml": forged}})
    found = grade(tmp_path, "./lab")["grades"]["ada"]
    assert (points_of(found), found["marks"][1]["seen"].splitlines()[0]) == ("10?8", "stale")


@pytest.fixture
def engine():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        yield Terminal(Path(name))


@pytest.mark.release
def test_her_image_comes_from_her_engine_once(tmp_path: Path, engine, monkeypatch) -> None:
    name = f"course/base:{secrets.token_hex(4)}"
    lab = f"title: Base\nsubmission: {{tag: app}}\nimages: [{name}]\n"
    lab += "tests: {command: docker run app, points: 2}"
    write_files({"lab.yaml": lab.encode()}, tmp_path / "lab")
    hand_in(tmp_path, {"ada": {"Dockerfile": f'FROM {name}\nCMD ["/busybox", "true"]'.encode()}})
    refused = subprocess.run([*GRADE, "./lab", "class"], cwd=tmp_path, capture_output=True, text=True)
    assert (refused.returncode, f"the image {name} is not available" in refused.stderr) == (1, True)
    engine("shoal up -d --no-broker --hosts 1")
    try:
        engine(f"docker run --rm alpine:built-in tar -C /usr/bin -c busybox | docker import - {name}")
        monkeypatch.setenv("DOCKER_HOST", engine("echo $DOCKER_HOST").strip())
        monkeypatch.setenv("SHOAL_LOCAL_IMAGES", "true")
        assert grade(tmp_path, "./lab")["grades"]["ada"]["points"] == 2
    finally:
        engine("shoal down")
    assert "Fetching" not in grade(tmp_path, "./lab", "--out", "again")["told"]
    assert contents(tmp_path / "again") == contents(tmp_path / "grades")


@pytest.mark.release
def test_the_example_lab_tells_its_solution_from_its_mistakes() -> None:
    assert not verify(TEMPLATE, 0)


@pytest.mark.release
def test_a_store_that_ignores_the_token_loses_only_the_points_for_partitions(tmp_path: Path) -> None:
    hand_in(tmp_path, {"ada": solution_files(TEMPLATE, 0, wrong_answers(TEMPLATE)["the token is ignored"])})
    found = grade(tmp_path, str(TEMPLATE))["grades"]["ada"]
    assert (points_of(found), " at r" in found["marks"][-1]["seen"]) == ("120", True), found


@pytest.mark.release
def test_a_store_that_serves_nobody_fails(tmp_path: Path) -> None:
    shutil.copytree(TEMPLATE, tmp_path / "lab")
    text = (TEMPLATE / "lab.yaml").read_text().replace("    needs: [test_one_replica]\n", "")
    (tmp_path / "lab/lab.yaml").write_text(text[: text.index("tests:")] + text[text.index("hints:") :])
    starter = {path.name: path.read_bytes() for path in TEMPLATE.glob("starter/*")}
    hand_in(tmp_path, {"ada": starter, "bob": starter | {"server.py": b"print('done')"}})
    ada, bob = (found["marks"][0] for found in grade(tmp_path, "./lab")["grades"].values())
    assert (ada["state"], "no replica confirms a write" in ada["seen"]) == ("failed", True), ada
    assert (bob["state"], "r1, r2, r3 have exited with code 0" in bob["seen"]) == ("failed", True), bob


@pytest.mark.release
def test_a_student_replays_her_lost_point_and_the_teacher_gets_the_same_bytes(tmp_path: Path) -> None:
    def shoal(words: str, folder: Path = tmp_path) -> str:
        done = subprocess.run([warm_shoal(), *shlex.split(words)], cwd=folder, capture_output=True, text=True)
        assert done.returncode in (0, 1), done.stderr
        return done.stdout

    shoal("lab new store --kind image")
    shoal("lab start ./store --as ada --name image-lab")
    try:
        assert not json.loads(shoal("status --json --name image-lab")).get("simulated")
    finally:
        shoal("down --name image-lab")
    folder = tmp_path / "lab-store"
    assert (folder / "Dockerfile").exists()
    wrong = solution_files(TEMPLATE, 0, wrong_answers(TEMPLATE)["the token is ignored"])
    (folder / "server.py").write_bytes(wrong["server.py"])
    *_, lost = json.loads(shoal("lab check --json", folder))["marks"]
    assert (lost["state"], " at r" in lost["seen"]) == ("failed", True), lost
    (replayed,) = json.loads(shoal(f"{lost['replay']} --json", folder))["conditions"]
    assert lost["seen"].endswith(replayed["mistakes"][0])
    shutil.copytree(folder, tmp_path / "class/ada")
    assert grade(tmp_path, "./store")["grades"]["ada"]["marks"][-1] == lost
    grade(tmp_path, "./store", "--out", "again")
    assert contents(tmp_path / "again") == contents(tmp_path / "grades")


def test_a_lab_of_commands_brings_its_client(tmp_path: Path) -> None:
    lab = """title: Client
cluster:
  nodes: 1
  networks: {office: {driver: bridge}}
  containers: {visitor: {on: node-1, network: office, image: python, files: tools, command: [sleep, 1d]}}
checks:
  - name: It answers
    points: 2
    conditions:
      - {why: web must answer., steps: [{do: exec, container: visitor, command: [python, get.py]}]}
"""
    client = b"import urllib.request; urllib.request.urlopen('http://web')"
    write_files({"lab.yaml": lab.encode(), "tools/get.py": client}, tmp_path / "lab")
    right = b"docker run -d --name web --net office nginx"
    hand_in(
        tmp_path,
        {
            "right": {"answer.sh": right},
            "dead": {"answer.sh": right + b" sh -c 'echo no port; exit 3'", "notes.txt": b"pip install"},
        },
    )
    grades = grade(tmp_path, "./lab")["grades"]
    assert (points_of(grades["right"]), points_of(grades["dead"])) == ("2", "0")
    assert grades["dead"]["marks"][0]["seen"].endswith("code 3. The last lines of web:\n  no port")
