"""`shoal try` with real programs: the example shop, a proxy, and a worker that loses a job."""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pytest

from tests.support.choice import for_releases
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import warm_shoal

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("crun")]

SHOP = Path(__file__).parents[2] / "examples/buggy-shop"
TRY = "try", "--json", "--settle", "6s", "--outage", "4s"
PROJECT = """
services:
  web: {image: "nginx:built-in", restart: always}
  proxy:
    image: nginx:built-in
    restart: always
    depends_on: [web]
    volumes: ["./conf:/etc/nginx/conf.d:ro"]
"""
QUEUE = """
services:
  queue: {image: "redis:built-in", restart: always, ports: ["PORT:6379"]}
  worker:
    image: redis:built-in
    restart: always
    command:
      - sh
      - -c
      - while sleep 0.1; do [ "$$(redis-cli -h queue TAKE)" ] && sleep 1 && redis-cli -h queue FINISH; done
"""
ALL_JOBS_GET_DONE = """
ask() { redis-cli -p PORT "$@"; }
wanted=$(ask incr wanted) && ask rpush jobs some-job || exit
for _ in $(seq 50); do [ "$(ask llen done)" -ge "$wanted" ] && exit; sleep 0.1; done; exit 1
"""


class User:
    def __init__(self, folder):
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.folder, self.port = folder, free.getsockname()[1]
        self.tests = "curl", "-sSf", "--noproxy", "*", "-m", "3", f"localhost:{self.port}"
        (folder / "conf").mkdir()
        (folder / "conf/default.conf").write_text(
            "server { listen 80; location / { proxy_pass http://web; } }"
        )
        (folder / "compose.yaml").write_text(PROJECT)
        (folder / "compose.override.yaml").write_text(f"services: {{proxy: {{ports: ['{self.port}:80']}}}}")

    def start(self, *words):
        environment = os.environ | {"SHOAL_HOME": str(self.folder / "home")}
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        return subprocess.Popen([warm_shoal(), *words], cwd=self.folder, env=environment, **pipes)

    def run(self, *words):
        with self.start(*words) as process:
            output = "".join(process.communicate())
        return process.returncode, output

    def rows(self, *words):
        """Return the rows of `shoal try` by fault."""
        with self.start(*TRY, *words) as process:
            output, progress = process.communicate()
        assert output, progress
        return {row["fault"]: row for row in json.loads(output)["rows"]}

    def result_until(self, last, *words):
        """Interrupt `shoal try` after an experiment, and return its result."""
        with self.start(*TRY, *words) as process:
            progress = []
            while not progress or f"] {last}: " not in progress[-1]:
                progress.append(process.stderr.readline())
                assert progress[-1], "".join(progress) + process.stdout.read()
            time.sleep(0.2)
            process.send_signal(signal.SIGTERM)
            result = json.loads(process.communicate(timeout=TIMEOUT_S)[0])
        assert (process.returncode, result["stopped"]) == (130, "it was interrupted")
        assert result["left_out"]
        assert list((self.folder / "home").glob("*play*/")) == []
        return result


@pytest.fixture
def user():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        yield User(Path(name))


@pytest.mark.release
@pytest.mark.alone
@pytest.mark.timeout(1500)
def test_the_four_bugs_of_the_shop_are_found(user, monkeypatch):
    (user.folder / "compose.override.yaml").unlink()
    shutil.copytree(SHOP, user.folder, dirs_exist_ok=True)
    monkeypatch.setenv("SHOP_PORT", str(user.port))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    options = "--json", "--settle", "12s", "--outage", "6s", "--accept", "stale-address:proxy:web"
    with user.start("try", *options, "--", sys.executable, "-m", "pytest", "tests") as process:
        output, progress = process.communicate()
    assert process.returncode == 1, progress
    result = json.loads(output)
    assert (result["verdict"], result["stopped"], result["left_out"]) == ("failed", "", [])
    findings = {
        found["broad_id"]: found for found in result["findings"] if found["kind"] != "dropped-at-shutdown"
    }
    assert {name: (found["severity"], found["fails_run"]) for name, found in findings.items()} == {
        "unsafe-retry:web:redis:EVAL": ("error", True),
        "stays-broken:worker:redis": ("error", True),
        "stale-address:proxy:web": ("error", False),
        "no-timeout:web:redis": ("warning", False),
        "no-timeout:proxy:web": ("warning", False),  # nginx waits for longer than this --outage
    }, progress
    assert (findings["unsafe-retry:web:redis:EVAL"]["id"].partition("@")[2][:4], result["unexplained"]) == (
        "POST",
        [],
    )
    calls = {call["kind"]: call for call in result["calls"]}
    assert (calls["EVAL"]["retries"], calls["INCR"]["is_optional"]) == (2, True)
    assert list((user.folder / "home").glob("*play*/")) == []
    monkeypatch.setenv("RETRY", "fixed")
    code, output = user.run("play", findings["unsafe-retry:web:redis:EVAL"]["scenario"], "--allow-local")
    assert code == 0, output


@pytest.mark.release
@pytest.mark.ignores_load
@pytest.mark.experiments("web: kill", "web: new address")
def test_a_bad_row_is_found_and_played_again(user):
    words = "--junit", "try.xml", "--report", "try.html", "--", *user.tests
    rows = user.rows(*words)
    bad = rows["new address"]
    assert (rows["kill"]["effect"], rows["kill"]["is_bad"]) == ("fails meanwhile", False)
    assert (bad["effect"], "502" in bad["output"]) == ("stays broken", True)
    assert "Connection refused" in str(bad["new_lines"])
    assert 'failures="1"' in (user.folder / "try.xml").read_text()
    assert "stays broken" in (user.folder / "try.html").read_text()
    assert user.run("play", bad["scenario"])[0] == 2
    code, output = user.run("play", bad["scenario"], "--allow-local")
    assert (code, "proxy does not follow web to a new address" in output) == (1, True), output


@pytest.mark.experiments("worker: kill", "worker: kill during a job")
@pytest.mark.parametrize(
    ("take", "finish", "effect"),
    [
        pytest.param("lpop jobs", "rpush done job", "stays broken", marks=pytest.mark.ignores_load),
        ("lindex jobs 0", "lmove jobs done left right", "unaffected"),
    ],
)
@pytest.mark.release
def test_a_worker_is_killed_in_the_middle_of_a_job(user, take, finish, effect):
    need_command("redis-cli", "redis-tools")
    (user.folder / "compose.override.yaml").unlink()
    project = QUEUE.replace("PORT", str(user.port)).replace("TAKE", take).replace("FINISH", finish)
    (user.folder / "compose.yaml").write_text(project)
    tests = "sh", "-c", ALL_JOBS_GET_DONE.replace("PORT", str(user.port))
    rows = user.rows("--service", "worker", "--", *tests)
    assert (rows["kill"]["effect"], rows["kill during a job"]["effect"]) == ("fails meanwhile", effect)


@pytest.mark.release
@pytest.mark.ignores_load
@pytest.mark.experiments("web: kill", "web: new address")
def test_a_failover_does_not_hide_a_backend_that_is_lost(user):
    (user.folder / "conf/default.conf").write_text(
        "upstream both { server web max_fails=0; server spare backup; }"
        "server { listen 80; location / { proxy_pass http://both; proxy_connect_timeout 300ms; } }"
    )
    spare = 'services:\n  spare: {image: "nginx:built-in", restart: always}'
    (user.folder / "compose.yaml").write_text(
        PROJECT.replace("services:", spare).replace("[web]", "[web, spare]")
    )
    rows = user.rows("--service", "web", "--", *user.tests)
    assert (rows["kill"]["silent_callers"], rows["new address"]["silent_callers"]) == ([], ["proxy"])


@pytest.mark.parametrize(
    "words", [(), *for_releases([("--in", "proxy", "--", "timeout", "2", "wget", "-qO-", "web")])]
)
def test_probes_and_tests_in_a_service(user, words):
    rows = user.result_until("web: kill", *words)["rows"]
    assert {row["fault"]: row["effect"] for row in rows}["kill"] == "fails meanwhile"


@pytest.mark.ignores_load
@pytest.mark.parametrize(
    ("line", "reason"),
    [pytest.param("mkdir once", "are flaky", marks=pytest.mark.release), ("false", "fail without a fault")],
)
def test_tests_that_fail_by_themselves_stop_it(user, line, reason):
    code, output = user.run("try", "--settle", "1s", "--", "sh", "-c", line)
    assert (code, f"UNDECIDED: the tests {reason}" in output) == (3, True)


def test_wrong_input_is_refused_before_anything_starts(user):
    with socket.create_server(("127.0.0.1", user.port)):
        for words, error in {
            "-- true": "another program of this machine has it",
            "--service db": 'no service "db"',
            "compose.yaml curl": "write -- before",
            "--report compose.yaml": "would overwrite compose.yaml",
            "--accept web": "is no id of a finding",
            "--outage 0s": "--outage is longer",
            "-- no-such-program": 'has no program "no-such-program": install it',
        }.items():
            code, output = user.run("try", *words.split())
            assert (code, error in output) == (2, True), output
