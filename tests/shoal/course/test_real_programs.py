"""An answer that the simulation cannot judge is graded with real programs, or is marked for review."""

import csv
import dataclasses
import json
from pathlib import Path

import pytest

from shoal.course.grade import Grade
from shoal.course.grading import Grading, GradingJob, grade, regrade_if_needed
from shoal.course.loading.load import built_in_labs, find, load
from shoal.course.submissions import read_student_work, write_files
from shoal.course.teacher import formats, pages
from shoal.course.teacher.verify import solution_files
from shoal.docker.compose.program import compose_binary
from shoal.node.errors import Unavailable
from tests.support.choice import by_suite

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("docker_cli")]
CLUSTER_LABS = [folder.name for folder in built_in_labs() if (folder / "solution/answer.sh").exists()]
ALONE = "docker run -d --name <<alone>> --network none"
NO_STUB = "docker run --rm alpine uptime"
ANSWERS = {
    "compose with a build": (
        "4",
        {
            "answer.sh": "set -euo pipefail\ndocker compose up -d --build --wait",
            ".env": "ALIAS=<<alias>>",
            "client/Dockerfile": 'FROM alpine:3.20\nRUN touch /built\nCMD ["watch", "-n1", "sh", "/get.sh"]',
            "get.sh": "wget -qO /page <<alias>>",
            "compose.yaml": """
x-web: &web
  image: nginx:alpine
  restart: unless-stopped
  mem_limit: 64m
  cpus: 0.5
  healthcheck: {test: curl -f localhost, interval: 5s}
  networks: {default: {aliases: ["${ALIAS}"]}}
services:
  one: {<<: *web, container_name: <<one>>}
  two: {<<: *web, container_name: <<two>>}
  client: {build: client, image: mine, init: true, container_name: <<client>>, volumes: [./get.sh:/get.sh]}
networks: {default: {name: <<net>>, external: true}}
""",
        },
    ),
    "a stack": (
        "6",
        {
            "answer.sh": "docker stack deploy -c stack.yaml lab\n"
            "docker run -dit --name <<client>> --net <<net>> alpine",
            "stack.yaml": """
services:
  <<service>>:
    image: nginx
    ports: ["<<port>>:80"]
    healthcheck: {test: curl -f localhost, interval: 5s}
    deploy: {replicas: <<replicas>>, update_config: {order: start-first}}
networks: {default: {name: <<net>>, attachable: true}}
""",
        },
    ),
    "other images and tools": (
        "1",
        {
            "answer.sh": f"""set -euo pipefail
[[ $BASH_SOURCE == "$0" ]]
docker run --rm python:3-slim python -c 'import ssl, http.server'
docker run --rm redis:7 redis-cli --version
docker run --rm --net container:<<box>> --cap-add NET_ADMIN nicolaka/netshoot ip route add 1.0.0.0/8 dev eth0
docker run --rm --privileged ubuntu bash -c 'awk 1 /etc/hosts'
read -r name < <(docker inspect <<box>> | jq -r '.[0].Name' | awk 1 | tee "$(mktemp)")
echo "$name" >/dev/stdout
docker run -d -p 8080:80 traefik/whoami
sh -c 'shoal wait 1500ms'
curl -fsS 127.0.0.2:8080
docker run --rm -v "$(mktemp -d)":/private -v "$PWD":/here alpine touch /private/a "/here/$(whoami)"
test -e student
{ALONE} alpine sleep 1d"""
        },
    ),
    "a terminal, which leaves no record of a gap": (
        "1",
        {"answer.sh": f"docker exec -it <<box>> sh && {ALONE} alpine sleep infinity"},
    ),
}


def job(lab: str, texts: dict[str, str], time_limit_s: float = 60) -> GradingJob:
    """Return a teacher's job for the lab's solution, in which ``texts`` replace files."""
    file = load(find(lab))
    files = solution_files(find(lab), 0)
    files |= {name: file.fill_placeholders(text, 0).encode() for name, text in texts.items()}
    return GradingJob(file, "ada", (0,), files, (), True, time_limit_s, confirms_failures=True)


def table(found: Grade) -> dict[str, str]:
    return next(csv.DictReader(formats.as_csv({"ada": found}, {"ada": ""}).splitlines()))


def exports(found: Grade) -> list[str]:
    writers = (formats.as_json, formats.as_gradescope_json, formats.as_junit_xml, pages.student_page)
    return [*(write(found) for write in writers), table(found)["remarks"]]


@pytest.fixture
def no_guest(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise Unavailable("sudo apt install flex")

    monkeypatch.setattr("shoal.course.grading.prepare_boot", refuse)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("lab", by_suite(CLUSTER_LABS, long=["05-overlay"]))
def test_each_solution_has_all_points_with_real_programs(lab: str, guest_kernel: None) -> None:
    solution = job(lab, {})
    found = regrade_if_needed(solution, Grading(solution.make_grade_with_checks_skipped(""), gaps=("a gap",)))
    assert found.grade.passed, found


@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", by_suite(ANSWERS, long=["compose with a build"]))
def test_an_unusual_right_answer_has_all_points(name: str, guest_kernel: None) -> None:
    found = grade(job(*ANSWERS[name]), print)
    assert found.passed, formats.as_json(found)
    assert all("Graded again with real programs" in text for text in exports(found))


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("extra", "word"),
    [
        (f"{NO_STUB}; dokcer ps", "failed"),
        pytest.param("docker run httpd", "undecided", marks=pytest.mark.release),
    ],
)
def test_only_a_gap_of_the_real_run_leaves_a_failure_open(extra: str, word: str, guest_kernel: None) -> None:
    found = grade(job("1", {"answer.sh": f"docker run -d --name <<alone>> alpine sleep 1d; {extra}"}))
    assert (found.verdict.word, found.real_programs, found.points) == (word, True, 3)


def test_without_real_programs_each_export_asks_for_a_review(no_guest: None) -> None:
    found, right = grade(job("1", {"answer.sh": f"{ALONE} alpine watch true"})), grade(job("1", {}))
    for text in exports(found):
        assert "sudo apt install flex" in text
        assert "Needs review: 1 of 4" in text or json.loads(text)["needs_review"]
    assert [table(found)[name] for name in ("points", "The driver", found.marks[3].name)] == ["", "1", ""]
    assert not {"score", "status"} & json.loads(formats.as_gradescope_json(found))["tests"][3].keys()
    page = pages.class_page({"ada": found, "bob": right}, [])
    assert ("The median is 4." in page, "<td></td><td>needs review" in page) == (True, True)
    assert found.digest == "", "the next run tries again"


@pytest.mark.parametrize(
    ("script", "word", "told"),
    [
        ("docker compose up -d", "undecided", "has no docker-compose"),
        ("PATH=/none jq", "undecided", "has no jq"),
        (f"echo FROM alpine | docker build -t mine -; {ALONE} -t mine", "undecided", "cannot build"),
        (f"{ALONE} httpd", "undecided", "httpd:latest is not built in"),
        ("docker run httpd", "failed", "httpd:latest is not built in"),
        ("/bin/sleep 99", "undecided", "1 real seconds"),
        ("dokcer ps", "failed", "lost points in the simulation"),
    ],
)
def test_without_real_programs_a_recorded_gap_decides(
    script: str, word: str, told: str, no_guest: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    def find_none() -> None:
        raise compose_binary.ComposeNotFound

    monkeypatch.setattr(compose_binary, "compose_executable", find_none)
    found = grade(job("1", {"answer.sh": script}, 1 if "sleep" in script else 60))
    assert (found.verdict.word, told in found.remarks[0]) == (word, True), found


def test_a_lost_point_starts_no_kernel_build_unasked(
    no_guest: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SHOAL_KERNEL_SOURCE", str(tmp_path))
    unfinished = job("1", {"answer.sh": "docker network create first-try"})
    found = grade(dataclasses.replace(unfinished, builds_kernel=False))
    assert (found.verdict.word, found.remarks) == ("failed", ())
    assert "add --build-kernel" in found.notes[0]
    assert "sudo apt install flex" in grade(unfinished).notes[0], "the teacher's grader tries it"


@pytest.mark.long
def test_a_check_that_needs_an_undecided_one_is_undecided(no_guest: None) -> None:
    found = grade(job("8", {"answer.sh": NO_STUB}))
    assert table(found)["Nothing else is harmed"] == ""


def test_the_hidden_files_of_docker_are_handed_in(tmp_path: Path) -> None:
    kept = {"answer.sh", ".env", ".env.lab", "web/.dockerignore"}
    write_files(dict.fromkeys((*kept, ".git/config", "._.env"), b"x"), tmp_path / "ada")
    assert read_student_work({"": tmp_path / "ada"}).files.keys() == kept
