"""Generated secrets pass through every front end, and reach none of its outputs."""

import base64
import io
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import pytest

from tests.shoal.system.masking.canaries import (
    FORMS,
    PRINTS,
    UNSUSPICIOUS_FORMS,
    as_variables,
    generate,
    leaks,
)
from tests.support.session import need_command
from tests.support.warm_command import with_warm_shoal

pytestmark = pytest.mark.slow

REPORTS = "--report", "out/run.html", "--junit", "out/run.xml"
ALL_FILES = *REPORTS, "--keep", "out/kept"
NODE = """
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    print(PRINTED, file=sys.stderr)
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"], "echo": PRINTED}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"""
SCRIPT = """
import pathlib, shoal

def test_leak(swarm):
    printed = pathlib.Path("printed").read_text()
    box = swarm.run("box", command=["sh", "-c", 'echo "$0"; sleep 99', printed])
    swarm.sleep(1)
    print(swarm.story())
    swarm.do("exec", container="box", command=["false", printed])

if __name__ == "__main__":
    with shoal.simulated(nodes=1) as swarm:
        test_leak(swarm)
"""


class User:
    """A user with secrets in her environment, who publishes the terminal's output and the folder out/."""

    def __init__(self, folder, seed):
        self.folder, self.seed, self.secrets = folder, seed, generate(seed)
        self.environment = (
            with_warm_shoal(os.environ) | as_variables(self.secrets) | {"SHOAL_HOME": str(folder / "home")}
        )
        (folder / "out").mkdir()

    @property
    def printed(self):
        return "\n".join(" ".join(show(secret.value) for show in PRINTS) for secret in self.secrets)

    def write(self, name, content):
        (self.folder / name).write_text(content if isinstance(content, str) else json.dumps(content))

    def start(self, *words):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        return subprocess.Popen(words, cwd=self.folder, env=self.environment, **pipes)

    def run(self, *words, codes=(1,)):
        with self.start(*words) as process:
            output, errors = process.communicate()
        assert process.returncode in codes, output + errors
        assert leaks(output + errors, self.secrets) == []
        return output if "--json" in words else output + errors

    def published(self):
        """Check that each published file is valid and has no secret. Return the names of the masked files."""
        masked = set()
        for file in filter(Path.is_file, (self.folder / "out").rglob("*")):
            text = file.read_text()
            if file.suffix == ".html" and (data := re.search(r'id="journal">(.*?)</script>', text)):
                text = json.dumps(json.loads(data[1]))
            elif file.suffix == ".xml":
                ElementTree.fromstring(text)
            elif file.suffix == ".json":
                json.loads(text)
            assert leaks(text, self.secrets) == [], file
            if "secret:" in text or "*" * 12 in text:
                masked.add(file.name)
        return masked

    def write_project(self, **keys):
        """Write a Compose project that gets further secrets in each way, and prints all."""
        forms = FORMS | UNSUSPICIOUS_FORMS
        of_shell, of_dot_env, of_env_file, of_files = (
            generate(self.seed, forms, prefix) for prefix in ("A_", "B_", "C_", "D_")
        )
        self.secrets += of_shell + of_dot_env + of_env_file + of_files
        self.environment |= as_variables(of_shell)
        for name, secrets in ((".env", of_dot_env), ("web.env", of_env_file)):
            self.write(name, "".join(f"{secret.name}='{secret.value}'\n" for secret in secrets))
        for secret in of_files:
            self.write(secret.name, secret.value + "\n")
        self.write("printed", self.printed)
        service = {
            "image": "busybox",
            "command": ["sh", "-c", "cat /printed; echo ok >/tmp/index.html; exec httpd -f -h /tmp"],
            "volumes": ["./printed:/printed:ro"],
            "environment": [*as_variables(of_shell), "POSTGRES_PASSWORD=postgres"],
            "env_file": "web.env",
            "secrets": list(as_variables(of_files)),
        }
        files = {secret.name: {"file": secret.name} for secret in of_files}
        self.write("compose.yaml", {"services": {"postgres": service | keys}, "secrets": files})


@pytest.fixture
def user():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        yield User(Path(name), seed=0)


@pytest.fixture
def real_programs(crun, namespaces):
    need_command("busybox", "busybox-static")


def requests_with(secrets, container, server):
    """Return steps that send each secret in a request, at places around the end of a recorded packet."""
    urls = (
        f"http://{server}/{'-' * 9 * number}?{PRINTS[3](secret.value)}"
        for number, secret in enumerate(secrets)
    )
    step = {"at": "1s", "do": "exec", "container": container, "may_fail": True}
    return [step | {"command": ["wget", "-qO-", url]} for url in urls]


def masked_packets(report):
    """Count the packets of a report that have a masked secret, as scapy reads them."""
    from scapy.utils import RawPcapNgReader

    blocks = re.findall(r'"(?:pcapng|block)":"([^"]+)"', report.read_text())
    packets = list(RawPcapNgReader(io.BytesIO(b"".join(map(base64.b64decode, blocks)))))
    assert len(packets) == len(blocks) - 1
    return sum(b"******" in data for data, _ in packets)


@pytest.mark.long
def test_sim_and_its_shrunk_scenario(user):
    failing = {"at": "2s", "do": "exec", "container": "box", "command": ["echo", user.printed], "code": 1}
    command = ["sh", "-c", 'echo "$0"; sleep 99', user.printed]
    scenario = {
        "title": "leak",
        "about": user.printed,
        "nodes": 2,
        "networks": {"app": {}},
        "containers": {
            "web": {"on": "node-1", "image": "nginx", "network": "app"},
            "box": {"on": "node-2", "network": "app", "command": command},
        },
        "timeline": [*requests_with(user.secrets, "box", "web"), failing],
    }
    user.write("leak.yaml", scenario)
    result = json.loads(user.run("shoal", "sim", "leak.yaml", "--json", "--trace", "out/trace", *ALL_FILES))
    assert "<secret:DB_PASSWORD>" in result["failures"][0]["name"]
    assert masked_packets(user.folder / "out/run.html") > 5
    user.write("leak.yaml", scenario | {"timeline": [failing]})
    user.run("shoal", "sim", "leak.yaml", "--seeds", "1", "--reconvergence", "--report", "out/times.html")
    user.run("shoal", "sim", "leak.yaml", "--shrink")
    (user.folder / "leak.smaller.yaml").rename(user.folder / "out/smaller.yaml")
    assert user.published() >= {
        "run.html",
        "run.xml",
        "verdict.json",
        "box.log",
        "times.html",
        "smaller.yaml",
    }
    again = json.loads(user.run("shoal", "sim", "out/smaller.yaml", "--json"))
    assert again["failures"][0]["text"] == result["failures"][0]["text"]
    del user.environment["GITHUB_PAT"]
    assert "set GITHUB_PAT in the environment" in user.run("shoal", "sim", "out/smaller.yaml", codes=(2,))


@pytest.mark.long
def test_maelstrom(user, jails):
    user.write("node.py", f"PRINTED = {user.printed!r}{NODE}")
    test = [
        "shoal",
        "maelstrom",
        "test",
        "-w",
        "echo",
        "--bin",
        "node.py",
        "--node-count=1",
        "--time-limit=1",
    ]
    assert "<secret:" in user.run(*test, "--log-stderr", "--log-net-send", "--logs", "out/logs", *ALL_FILES)
    result = json.loads(user.run(*test, "--json", "--", user.environment["GITHUB_PAT"]))
    assert result["again"].endswith('-- "$GITHUB_PAT"')
    assert user.published() >= {"run.html", "run.xml", "verdict.json", "history.jsonl", "n0.log"}


@pytest.mark.long
def test_a_script_and_pytest(user):
    user.write("printed", user.printed)
    user.write("test_leak.py", SCRIPT)
    assert "<secret:" in user.run(sys.executable, "test_leak.py")
    assert "<secret:" in user.run(sys.executable, "-m", "pytest", "-vv", "--junit-xml", "out/tests.xml")
    assert user.published() == {"tests.xml"}
    assert "def test" not in ElementTree.parse(user.folder / "out/tests.xml").find(".//failure").get(
        "message"
    )


@pytest.mark.parametrize("file", [".env", "web.env"])
@pytest.mark.parametrize(
    "line", ['PASSWORD="{}', "PASSWORD='{}\nNEXT=1", "PASSWORD=a$b{}", "PASSWORD=${{{}", "A B!={}", "{}!"]
)
@pytest.mark.long
def test_a_typo_in_an_env_file(user, file, line):
    user.write("web.env", "")
    user.write(file, line.format(user.environment.pop("DB_PASSWORD")))
    user.write("compose.yaml", {"services": {"web": {"image": "busybox", "env_file": "web.env"}}})
    user.write("s.yaml", {"compose": "."})
    user.run("shoal", "scenario", "check", "s.yaml", codes=(0, 2))
    if "$" not in line:
        assert "line 1" in user.run("shoal", "play", "s.yaml", codes=(2,)).replace("line 2", "line 1")


@pytest.mark.parametrize("value", ["a${{{}", "*{}", "a$b{}"])
@pytest.mark.long
def test_a_typo_in_a_password_of_a_compose_file(user, value):
    written = value.format(user.environment.pop("DB_PASSWORD"))
    user.write("compose.yaml", f"services:\n web:\n  image: busybox\n  environment:\n   PASSWORD: {written}")
    assert "<secret" in user.run("shoal", "try", "--service", "absent", "--", "true", codes=(2,))


@pytest.mark.parametrize(
    "setting", ["registry_mirror=ftp://me:{}@x", "registry_mirror=me:{}@x", "container_environment=TOKEN={}"]
)
def test_a_wrong_setting(user, setting):
    written = setting.format(user.environment.pop("DB_PASSWORD"))
    assert "<secret>" in user.run("shoal", "up", "--set", written, codes=(1, 2))


@pytest.mark.parametrize(
    ("keys", "content"),
    [
        ({"command": "redis-server --requirepass CANARY"}, ""),
        ({"healthcheck": {"test": "psql postgres://app:CANARY@db/shop"}}, ""),
        ({"volumes": ["./conf/app.conf:/app.conf"]}, "port 6379\nrequirepass CANARY\n"),
        ({"volumes": ["./conf:/conf"]}, '{"db": {"password": "CANARY"}}'),
        ({"command": "mysql -uroot -pCANARY"}, ""),
        ({"command": "curl -s -u admin:CANARY db"}, ""),
        ({"volumes": ["./conf:/conf"]}, "<db><password>CANARY</password></db>"),
        ({"volumes": ["./conf:/conf"]}, "db:\n  pass: CANARY\n"),
        ({"volumes": ["./conf:/conf"]}, "db:\n  password: >-\n    CANARY\n  port: 1\n"),
        ({"volumes": ["./conf:/conf"]}, "secret_key_base: CANARY\n"),
        ({"volumes": ["./conf:/conf"]}, "user app on >CANARY ~* +@all\n"),
        ({"volumes": ["./conf:/conf"]}, "db:5432:app:app:CANARY\n"),
        ({"volumes": ["./conf:/conf"]}, "machine db login app password CANARY\n"),
        ({"volumes": [".:/app"]}, "CREATE USER app WITH PASSWORD 'CANARY';"),
    ],
)
@pytest.mark.long
def test_secrets_in_commands_and_mounted_files(user, keys, content):
    canary = user.environment.pop("DB_PASSWORD")
    (user.folder / "conf").mkdir()
    user.write("conf/app.conf", content.replace("CANARY", canary))
    project = json.dumps({"services": {"web": {"image": "busybox", **keys}}})
    user.write("compose.yaml", project.replace("CANARY", canary))
    user.write("s.yaml", {"title": canary, "compose": "."})
    assert "s.yaml: <secret:web/" in user.run("shoal", "scenario", "check", "s.yaml", codes=(0,))


@pytest.mark.long
def test_a_secret_that_is_typed_into_the_command(user):
    canary = user.environment.pop("DB_PASSWORD")
    user.write("compose.yaml", {"services": {"web": {"image": "busybox"}}})
    printed = user.run("shoal", "try", "--", f"./absent --token {canary}", codes=(2,))
    assert "<secret:COMMAND_TOKEN>" in printed


@pytest.mark.long
def test_references_come_from_the_whole_project_and_fit_any_key(user):
    user.write(".env", "SUBNET=172.28.0.0/16")
    user.write("tests.env", f"TOKEN={user.environment.pop('DB_PASSWORD')}")
    inactive = {"image": "busybox", "profiles": ["test"], "env_file": "tests.env"}
    user.write("compose.yaml", {"services": {"web": {"image": "busybox"}, "tests": inactive}})
    networks = {"app": {"subnet": "<secret:SUBNET>"}}
    user.write("s.yaml", {"title": user.secrets[0].value, "compose": ".", "networks": networks})
    assert "s.yaml: <secret:tests/TOKEN>" in user.run("shoal", "scenario", "check", "s.yaml", codes=(0,))


@pytest.mark.long
@pytest.mark.parametrize("command", ["play", "sim"])
def test_a_compose_project_live_and_in_the_guest(user, real_programs, command, request):
    if command == "sim":
        request.getfixturevalue("guest_kernel")
    user.write_project()
    timeline = [
        {"at": "0s", "do": "delay", "delay": "1ms", "for": "3s"},  # the fast path is not recorded
        *requests_with(user.secrets[::9], "client", "postgres"),
        {"at": "2s", "do": "exec", "container": "postgres", "command": ["sh", "-c", "env; exit 1"]},
    ]
    place = {"postgres": "node-2"}
    user.write("leak.yaml", {"title": "t", "nodes": 2, "compose": ".", "place": place, "timeline": timeline})
    output = user.run("shoal", command, "leak.yaml", *ALL_FILES, codes=(1, 3))  # 3 on a busy machine
    assert 'A_LICENCE="$A_LICENCE"' in output
    assert "docker exec postgres sh" in output
    assert user.published() >= {"run.html", "run.xml", "verdict.json", "verdict.txt", "postgres.log"}
    if command == "sim":  # a live run records packets only if the machine keeps up
        assert masked_packets(user.folder / "out/run.html")


@pytest.mark.long
def test_try_with_tests_that_print_secrets(user, real_programs):
    user.write_project()
    tests = "sh", "-c", "cat printed; exit 1", user.environment["A_LICENCE"]
    output = user.run("shoal", "try", "--settle", "1s", "--json", *REPORTS, "--", *tests, codes=(3,))
    assert json.loads(output)["command"][-1] == "<secret:A_LICENCE>"
    assert user.published() == {"run.html", "run.xml"}


@pytest.mark.ignores_load
@pytest.mark.experiments("postgres: kill")
@pytest.mark.release
def test_a_scenario_that_try_has_saved_runs_with_the_secrets(user, real_programs, curl):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    user.write_project(ports=[f"{port}:80"])
    tests = (
        "sh",
        "-c",
        f'printf %s "$0" >received; curl -fsS --noproxy "*" -m 1 localhost:{port}',
        user.printed,
    )
    options = "--settle", "3s", "--fail-on", "fails", "--scenarios", "out"  # so the kill is saved
    output = user.run("shoal", "try", *options, *REPORTS, "--", *tests)
    assert user.published() >= {"run.html", "postgres-kill.yaml"}
    (user.folder / "received").unlink()
    user.run("sh", "-c", re.search("Play it again: (.*)", output)[1])
    assert (user.folder / "received").read_text() == user.printed
