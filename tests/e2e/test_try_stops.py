"""Under `shoal try`, the tests see of their own stops, starts and removals what Docker would show."""

import json
import sys

import pytest

from tests.e2e.test_try_docker import OF_STORE, WITH_BUG, errors, project  # noqa: F401 - the fixture

pytestmark = [pytest.mark.usefixtures("crun", "lab_home"), pytest.mark.long]
KEEPER = """
services:
  store: {volumes: ["data:/named", "/anonymous"], stop_signal: SIGKILL}
  web: {volumes: ["data:/named"], stop_grace_period: 0s}
volumes: {data: {}}
"""
WRITES_AT_ITS_END = """
services:
  store: {stop_signal: SIGKILL}
  web: {stop_signal: SIGKILL}
  last:
    image: alpine:built-in
    command: [sh, -c, "trap 'touch /out/$$(cat /tmp/name); exit' TERM; sleep 999 & wait"]
    volumes: ["./out:/out"]
"""
ASK = "curl -fsS -m 3 --retry 20 --retry-delay 1 --retry-all-errors localhost:PORT/notes"
CHECKS = """
ask() { curl -fsS -m 3 --retry 20 --retry-delay 1 --retry-all-errors "$@" localhost:PORT/notes; }
write() {
    ask -d "note-$$" >/dev/null
    docker compose exec -T store touch /named/$$ /anonymous/$$ /tmp/$$
}
look() {
    ask >notes
    kept=$(docker compose exec -T store ls -d /named/$$ /anonymous/$$ /tmp/$$ | xargs -r dirname)
    echo "$1:" $(grep -q "note-$$" notes && echo memory) $kept >>seen
}
is_closed() { curl -s -m 3 localhost:PORT/notes >/dev/null || echo "$1: closed" >>seen; }
"""


@pytest.fixture
def seen(project):  # noqa: F811
    """Run a script without a fault, and return the lines that each of its runs has noted."""

    def run(script):
        (project.folder / "compose.override.yaml").write_text(KEEPER)
        whole = f"{CHECKS.replace('PORT', str(project.port))}echo >>seen\n{script}"
        result = project.try_script(whole, "--budget", "1s", "--settle", "20s")
        assert [reason for reason in result["undecided"] if "budget" not in reason] == []
        first, *others = (project.folder / "seen").read_text().strip().split("\n\n")
        assert set(others) == {first}
        return first.splitlines()

    return run


@pytest.mark.timeout(600)
@pytest.mark.release
def test_each_command_keeps_and_loses_what_it_does_on_docker(seen):
    commands = {
        "up -d": "memory /anonymous /named /tmp",
        "stop store; docker compose start store": "/anonymous /named /tmp",
        "kill; docker compose up -d": "/anonymous /named /tmp",
        "restart store": "/anonymous /named /tmp",
        "up -d --force-recreate": "/anonymous /named",
        "down; docker compose up -d": "/named",
        "down -v; docker compose up -d": "",
    }
    script = "\n".join(f"write; docker compose {line}; look '{line}'" for line in commands)
    assert seen(script) == [f"{line}: {kept}".strip() for line, kept in commands.items()]


def test_a_stop_shows_at_the_port_and_in_the_exit_code_and_ends_with_its_run(seen):
    script = """
        ask; docker compose stop; docker inspect -f '{{.State.ExitCode}}' notes-store-1 >>seen
        docker compose start; ask; docker compose down; is_closed down
    """
    assert seen(script) == ["137", "down: closed"]


def test_a_down_at_the_end_happens_once_and_later_only_ends_what_execs_have_left(project):  # noqa: F811
    (project.folder / "compose.override.yaml").write_text(KEEPER)
    script = f"""
        docker compose down -v; docker compose up -d; {ASK.replace("PORT", str(project.port))}
        docker inspect -f '{{{{.State.StartedAt}}}}' notes-web-1 >>seen
        docker top notes-web-1 | grep 'sleep 77' >>seen || true
        docker compose exec -T web sh -c 'sleep 77 >/dev/null 2>&1 &'
        docker compose down -v
    """
    project.try_script(script, "--budget", "1s", "--settle", "20s")
    first, *later = (project.folder / "seen").read_text().splitlines()
    assert (len(set(later)), first in later) == (1, False)


@pytest.mark.parametrize(
    ("check", "reason"),
    [("test ! -e out/$$", "the tests fail without a fault"), ("test -e out/$$", "the tests pass only if")],
)
def test_tests_whose_result_depends_on_their_last_stop_never_pass(project, check, reason):  # noqa: F811
    (project.folder / "out").mkdir()
    (project.folder / "compose.override.yaml").write_text(WRITES_AT_ITS_END)
    (project.folder / "test.sh").write_text(f"""set -e
        {ASK.replace("PORT", str(project.port))}
        docker compose exec -T last sh -c "echo $$ >/tmp/name"
        docker compose stop
        sleep 1; {check}
    """)
    done = project.shoal("try", "--json", "--budget", "1s", "--settle", "1s", "--", "sh", "test.sh")
    assert json.loads(done.stdout)["stopped"].startswith(reason)


@pytest.mark.parametrize(("bug", "expected"), [pytest.param("", [], marks=pytest.mark.release), WITH_BUG])
def test_tests_that_restart_a_service_get_their_verdict(project, bug, expected):  # noqa: F811
    (project.folder / ".env").write_text(f"PORT={project.port}\nBUG={bug}\n")
    script = f"""
        {sys.executable} app.py test localhost:{project.port}
        docker compose restart -t 0 store
        curl -fsS -m 3 --retry 20 --retry-delay 1 localhost:{project.port}/notes
    """
    result = project.try_script(script, *OF_STORE)
    assert errors(result) == expected
    assert bug or result["undecided"] == []


@pytest.mark.experiments("store: kill")
def test_a_restart_that_repairs_a_broken_service_in_each_run_is_no_pass(project):  # noqa: F811
    script = f"""
        export BUG=gives-up
        trap 'docker compose kill web' EXIT
        docker compose up -d
        {sys.executable} app.py test localhost:{project.port}
    """
    result = project.try_script(script, *OF_STORE)
    assert "your tests restart web before they show that it has recovered" in str(result["undecided"])
