"""The Docker commands of the user's tests lead to the project that `shoal try` has started."""

import json
import os
import shutil
import socket
import socketserver
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from tests.support.warm_command import warm_shoal

pytestmark = pytest.mark.usefixtures("crun", "lab_home")
ONLY_BASELINE = ("--budget", "1s", "--settle", "1s")
OF_STORE = ("--service", "store", "--outage", "2s", "--settle", "3s")
HIDDEN_ERROR = pytest.mark.experiments("web -> store: answer 503 to POST *")
WITH_BUG = pytest.param(
    "hides-errors", [("false-success", "web")], marks=[pytest.mark.ignores_load, HIDDEN_ERROR]
)
TEST = "python /app/app.py test"
RUNNER = """
services:
  runner:
    image: python:built-in
    command: python /app/app.py TEST web:8000
    volumes: [".:/app:ro"]
    depends_on: [web]
"""
ALWAYS_ROOM = """
from unittest import mock
from shoal.cli.main import main
from shoal.trial.live import hosting
from shoal.trial.stage import further_copies
hosting.LiveHosting.has_room, further_copies.WORTH_FACTOR = mock.AsyncMock(return_value=True), 0
main()
"""
DOES_NOT_START = """
services:
  job: {image: "alpine:built-in", command: "false"}
  web: {image: "nginx:built-in", depends_on: {job: {condition: service_completed_successfully}}}
"""


class HerEngine(socketserver.StreamRequestHandler):
    def handle(self):
        self.server.paths += self.rfile.readline().decode().split()[1:2]


class Project:
    """The folder of a user whose own engine must get no work."""

    def __init__(self, folder, engine):
        self.folder, self.engine, self.program = folder, engine, (warm_shoal(),)
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        (folder / ".env").write_text(f"PORT={self.port}\n")

    def shoal(self, *words):
        variables = {"DOCKER_HOST": f"unix://{self.engine.server_address}", "SHOAL_LOCAL_IMAGES": "false"}
        variables["HER_ENGINE"] = variables["DOCKER_HOST"]
        done = subprocess.run(
            (*self.program, *words),
            cwd=self.folder,
            env=os.environ | variables,
            capture_output=True,
            text=True,
            check=False,
        )
        # Compose asks for these two when Shoal has it read the project.
        assert all(path.endswith(("/_ping", "/info")) for path in self.engine.paths)
        return done

    def try_script(self, script, *options):
        """Return the result of `shoal try`, after checking that the script has passed without a fault."""
        (self.folder / "test.sh").write_text(f"set -ex\n{script}")
        done = self.shoal("try", "--json", *(options or ONLY_BASELINE), "--", "sh", "test.sh")
        assert done.stdout, done.stderr
        result = json.loads(done.stdout)
        assert result["graph"]["links"], f"{done.stderr}\n{result['stopped']}\n{result['output']}"
        return result


@pytest.fixture
def project(tmp_path):
    folder = shutil.copytree(Path(__file__).with_name("scripted"), tmp_path / "notes")
    with socketserver.UnixStreamServer(str(tmp_path / "her.sock"), HerEngine) as engine:
        engine.paths = []
        threading.Thread(target=engine.serve_forever).start()
        yield Project(folder, engine)
        engine.shutdown()


def links(result):
    return {(link["caller"], link["callee"]) for link in result["graph"]["links"]}


def errors(result):
    return [(found["kind"], found["service"]) for found in result["findings"] if found["severity"] == "error"]


@pytest.mark.long
def test_the_usual_commands_of_compose_do_what_a_script_expects(project):
    script = f"""
        compose="docker compose -p ci"
        $compose up -d --build --wait
        test "$($compose ps --services | sort | xargs)" = "store web"
        test "$(docker ps --format '{{{{.Names}}}}' | sort | xargs)" = "ci-store-1 ci-web-1"
        $compose port web 8000 | grep ':{project.port}$'
        $compose exec -T web {TEST} localhost:8000
        $compose logs web | grep 'POST /notes'
        echo $$ >sent; $compose cp sent web:/tmp/sent
        test "$(docker exec ci-web-1 cat /tmp/sent)" = $$
        test "$(echo piped | docker-compose -p ci exec -T web cat)" = piped
        test "$($compose exec -T web sh -c 'exit 7' || echo $?)" = 7
        $compose run --rm web {TEST} ci-web-1.ci_default:8000
        test "$($compose run --rm web sh -c 'exit 8' || echo $?)" = 8
        $compose run --rm web sh -c 'cd /.shoal-try && : >>log && ! touch sitecustomize.py && ! rm log'
        $compose down --volumes --remove-orphans -t 0
        test -z "$($compose ps --all --quiet)"
    """
    assert links(project.try_script(script)) == {("(tests)", "web"), ("web", "store")}


@pytest.mark.long
@pytest.mark.parametrize(
    "verb",
    [
        pytest.param("exec -T", marks=pytest.mark.alone),
        pytest.param("run --rm", marks=[pytest.mark.release, pytest.mark.ignores_load, HIDDEN_ERROR]),
    ],
)
def test_a_bug_is_found_and_played_again_although_the_script_ends_with_down(project, verb):
    script = f"""
        export BUG=hides-errors
        trap 'docker compose down -v' EXIT
        docker compose up -d
        docker compose {verb} web {TEST} web:8000
    """
    result = project.try_script(script, *OF_STORE)
    assert errors(result) == [("false-success", "web")]
    saved = next(found["scenario"] for found in result["findings"] if found["severity"] == "error")
    assert project.shoal("play", "--allow-local", saved).returncode == 1


@pytest.mark.release
def test_an_exec_alone_gives_the_project_its_name(project):
    script = f"docker compose -p ci exec -T web {TEST} ci-web-1:8000"
    assert ("web", "store") in links(project.try_script(script))


@pytest.mark.release
def test_a_script_can_use_the_container_names_of_compose_1(project, monkeypatch):
    monkeypatch.setenv("COMPOSE_COMPATIBILITY", "true")
    script = f"docker compose up -d\ndocker exec notes_web_1 {TEST} localhost:8000"
    assert links(project.try_script(script)) == {("(tests)", "web"), ("web", "store")}


@pytest.mark.long
def test_the_files_profiles_and_variables_of_the_script_define_the_project(project):
    extra = "services: {cache: {image: 'nginx:built-in', restart: always, profiles: [ci]}}"
    (project.folder / "ci.yaml").write_text(extra)
    (project.folder / "ci.env").write_text(f"PORT={project.port}\nGREETING=hi\n")
    script = f"""
        compose="docker compose -f compose.yaml -f ci.yaml --env-file ci.env --profile ci"
        $compose up -d
        test "$($compose exec -T web sh -c 'echo $GREETING')" = hi
        $compose exec -T web {TEST} localhost:8000
    """
    assert sorted(project.try_script(script)["graph"]["services"]) == ["cache", "store", "web"]


@pytest.mark.release
@pytest.mark.parametrize(
    "default",
    ["", "services: {web: {ports: ['${UNSET}:']}}", DOES_NOT_START],
    ids=["missing", "invalid", "broken"],
)
def test_a_project_that_only_the_script_knows_is_found(project, default):
    (project.folder / "compose.yaml").rename(project.folder / "ci.yaml")
    if default:
        (project.folder / "compose.yaml").write_text(default)
    script = f"docker compose -f ci.yaml up -d\n{sys.executable} app.py test localhost:{project.port}"
    assert links(project.try_script(script)) == {("(tests)", "web"), ("web", "store")}


@pytest.mark.release
@pytest.mark.ignores_load
@pytest.mark.experiments("store: kill", *HIDDEN_ERROR.args)
@pytest.mark.parametrize("up", ["up --exit-code-from runner", "up -d; exit $(docker wait notes-runner-1)"])
def test_a_service_that_runs_the_tests_runs_each_time_and_gives_its_exit_code(project, up):
    (project.folder / "compose.override.yaml").write_text(RUNNER.replace("TEST", "test"))
    script = f"export BUG=hides-errors\ndocker compose {up}"
    result = project.try_script(script, *OF_STORE)
    assert (errors(result), sorted(result["graph"]["services"])) == (
        [("false-success", "web")],
        ["store", "web"],
    )


@pytest.mark.parametrize(("bug", "expected"), [("", []), WITH_BUG])
@pytest.mark.release
def test_tests_that_pass_only_once_get_fresh_data(project, bug, expected):
    (project.folder / ".env").write_text(f"PORT={project.port}\nBUG={bug}\n")
    script = f"""
        trap 'docker compose down -v' EXIT
        docker compose up -d
        docker compose run web {TEST}-once web:8000
    """
    result = project.try_script(script, *OF_STORE)
    assert (errors(result), result["stopped"]) == (expected, "")
    assert "undecided" not in [row["effect"] for row in result["rows"]]
    assert any("only on fresh data" in gap["because"] for gap in result["not_tested"])


@pytest.mark.long
def test_the_tests_can_start_containers_of_their_own(project):
    (project.folder / "sdk.py").write_text(
        "import docker\n"
        "client = docker.from_env()\n"
        "client.containers.run('nginx:built-in', name='left-over', detach=True)\n"
        "[web] = client.containers.list(filters={'label': 'com.docker.compose.service=web'})\n"
        "assert web.exec_run('sh -c \"echo $GREETING\"').output == b'hello\\n'\n"
    )
    load = f"--rm -v $PWD:/app:ro python:built-in {TEST}"
    script = f"""
        {sys.executable} sdk.py
        docker run --network notes_default {load} web:8000
        docker run --network container:notes-web-1 {load} 127.0.0.1:8000
        members='{{{{range .Containers}}}}{{{{println .Name}}}}{{{{end}}}}'
        members=$(docker network inspect -f "$members" notes_default | sort | xargs)
        test "$members" = "notes-store-1 notes-web-1"
        docker run --network host --ipc host {load} localhost:{project.port}
        printf 'FROM alpine:built-in\\nRUN echo built >/proof' | docker build -t tool -
        test "$(docker run --rm tool cat /proof)" = built
    """
    assert links(project.try_script(script)) == {("(tests)", "web"), ("web", "store")}


@pytest.mark.long
def test_what_would_undo_an_experiment_is_refused_with_its_reason(project):
    script = f"""
        docker compose exec -T web {TEST} localhost:8000
        docker compose pause store 2>&1 | grep 'Shoal refuses to pause store'
        docker -l info -H "$HER_ENGINE" ps 2>&1 | grep 'Shoal refuses docker -H'
        DOCKER_HOST=$HER_ENGINE docker ps | grep notes-web-1
        test "$(docker network ls --filter type=builtin | grep -c notes_default)" = 0
        docker ps --filter colour=red 2>&1 | grep -i 'invalid filter'
        docker swarm leave 2>&1 | grep 'Shoal refuses to serve POST /swarm'
    """
    result = project.try_script(script)
    assert sum("Shoal has refused" in note for note in result["notes"]) == 3
    assert "Shoal has refused to pause store" in str(result["undecided"])


@pytest.mark.release
@pytest.mark.ignores_load
@pytest.mark.experiments("store: kill")
def test_tests_behind_a_wait_for_health_meet_an_outage(project):
    check = "services: {store: {healthcheck: {test: 'true', interval: 1s}}}"
    (project.folder / "compose.override.yaml").write_text(check)
    script = f"export BUG=gives-up\ndocker compose up --wait\ndocker compose run web {TEST} web:8000"
    result = project.try_script(script, *OF_STORE)
    assert next(row["effect"] for row in result["rows"] if row["fault"] == "kill") == "stays broken"


@pytest.mark.long
@pytest.mark.experiments("store: kill")
@pytest.mark.parametrize(
    ("bug", "effect"),
    [
        pytest.param("gives-up", "stays broken", marks=pytest.mark.ignores_load),
        pytest.param("", "fails meanwhile", marks=pytest.mark.release),
    ],
)
def test_tests_behind_a_probe_in_the_store_meet_its_outage(project, bug, effect):
    (project.folder / ".env").write_text(f"PORT={project.port}\nBUG={bug}\n")
    script = f"""
        until docker compose exec -T store true; do sleep 0.2; done
        {sys.executable} app.py test localhost:{project.port}
    """
    result = project.try_script(script, *OF_STORE)
    assert next(row["effect"] for row in result["rows"] if row["fault"] == "kill") == effect


@pytest.mark.release
def test_further_copies_serve_a_script_and_write_only_to_their_own_folders(project):
    compose = project.folder / "compose.yaml"
    compose.write_text(compose.read_text().replace(":/app:ro", ":/app"))
    script = f"""
        echo $$ >from-tests
        test "$(docker compose exec -T web cat /app/from-tests)" = $$
        docker compose run --rm web sh -c "echo $DOCKER_HOST >>/app/engines; {TEST} web:8000"
        test "$(tail -n 1 engines)" = "$DOCKER_HOST"
    """
    project.program = (sys.executable, "-c", ALWAYS_ROOM)
    result = project.try_script(script, *OF_STORE, "--copies", "2")
    assert (result["copies"], errors(result), result["undecided"]) == (2, [], [])
    assert not list(Path(os.environ["SHOAL_HOME"]).glob("*.mounts"))
    assert len(set((project.folder / "engines").read_text().split())) == 1


@pytest.mark.long
@pytest.mark.experiments("store: kill", *HIDDEN_ERROR.args)
def test_errors_in_the_log_of_an_earlier_experiment_do_not_fail_later_runs(project):
    script = f"""
        docker compose run web {TEST} web:8000
        docker compose logs web >log
        grep -q 'POST /notes' log
        test "$(grep -c '" 503' log)" = 0
    """
    result = project.try_script(script, *OF_STORE, "--budget", "50s")
    assert (errors(result), result["unexplained"], bool(result["rows"])) == ([], [], True)


@pytest.mark.long
def test_a_service_can_need_what_the_script_prepares(project):
    (project.folder / "compose.override.yaml").write_text(
        "services:\n  web:\n    restart: 'no'\n    healthcheck: {test: 'true', interval: 1s}\n"
        "    command: sh -c 'test -e /app/schema && exec python /app/app.py web'"
    )
    script = f"touch schema\ndocker compose up --wait\ndocker compose run web {TEST} web:8000"
    assert links(project.try_script(script)) == {("(tests)", "web"), ("web", "store")}


@pytest.mark.parametrize(
    "way",
    [
        "image: 'alpine:built-in', volumes: ['./made:/made:ro']",
        "build: ., image: made",
    ],
    ids=["mount", "build"],
)
@pytest.mark.release
def test_the_project_runs_with_the_files_that_the_script_prepares(project, way):
    (project.folder / "Dockerfile").write_text("FROM alpine:built-in\nCOPY made /made")
    (project.folder / "made").write_text("stale")
    os.utime(project.folder / "made", (0, 0))
    keys = f"{way}, restart: always, command: sh -c 'cp /made /read; sleep 999'"
    (project.folder / "compose.override.yaml").write_text(f"services: {{reader: {{{keys}}}}}")
    script = f"""
        echo fresh >made
        docker compose up -d --build
        test "$(docker compose exec -T reader cat /read)" = fresh
        docker compose exec -T web {TEST} localhost:8000
    """
    assert ("(tests)", "web") in links(project.try_script(script))


@pytest.mark.release
@pytest.mark.experiments("web: *one*")
def test_tests_in_the_second_replica_outlast_the_kill_of_one_replica(project):
    (project.folder / "compose.override.yaml").write_text("services: {web: {scale: 2, ports: !reset []}}")
    script = f"docker compose exec -T --index 2 web {TEST} localhost:8000"
    result = project.try_script(script, "--service", "web", "--outage", "2s", "--settle", "3s")
    assert next(row["effect"] for row in result["rows"] if "one" in row["fault"]) == "unaffected"
