"""No check of durability passes after a power failure that could lose nothing."""

import json
import subprocess
import sys

import pytest

import shoal

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("fuse", "further_ids", "crun")]

KILL = {"at": "1s", "do": "kill", "node": "node-2", "for": "500ms"}
WRITE = "import os, sys; f = open(sys.argv[1], 'w'); f.write('7' * 9000); f.flush()"


@pytest.fixture
def play(tmp_path):
    def run(services, engine="play", **scenario):
        (tmp_path / "compose.yaml").write_text(json.dumps({"services": services, "volumes": {"kept": {}}}))
        head = {"title": "t", "compose": "compose.yaml", "nodes": 2, "place": {"db": "node-2"}}
        (tmp_path / "s.yaml").write_text(json.dumps(head | scenario))
        command = [sys.executable, "-m", "shoal", engine, "s.yaml", "--json"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    return run


def play_redis(play, sync, volumes, engine="play", **scenario):
    command = f"redis-server --dir /srv --appendonly yes --appendfsync {sync} --save '' --protected-mode no"
    server = {"image": "redis:built-in", "command": command, "volumes": volumes, "restart": "always"}
    return play(
        {"db": server},
        engine,
        traffic=[{"system": "redis", "model": "set", "from": "client", "to": "db", "settle": "10s"}],
        timeline=[{"at": "0s", "do": "wait", "until": "write"}, KILL],
        **scenario,
    )


@pytest.mark.parametrize(
    ("sync", "verdict", "engine"),
    [
        ("no", "failed", "play"),
        ("no", "failed", "sim"),
        ("always", "passed", "play"),
        pytest.param("always", "passed", "sim", marks=pytest.mark.release),
    ],
)
def test_a_volume_loses_unsynced_data_without_the_key_data(play, sync, verdict, engine, request):
    if engine == "sim":
        request.getfixturevalue("guest_kernel")
    result = play_redis(play, sync, ["kept:/srv"], engine)
    assert result["verdict"] == verdict, result["failures"]


@pytest.mark.parametrize(
    "volumes", [pytest.param([], marks=pytest.mark.release), ["./mine:/srv"]], ids=["own layer", "bind mount"]
)
def test_a_workload_whose_files_are_out_of_reach_is_undecided(play, volumes, tmp_path):
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine").chmod(0o777)
    result = play_redis(play, "no", volumes)
    assert result["verdict"] == result["workloads"][0]["verdict"] == "undecided"
    assert "could lose nothing of /srv/appendonlydir/" in result["undecided"][0]
    assert result["undecided"][0].endswith("name the folder in `data`")


@pytest.mark.parametrize(
    ("file", "data", "verdict"),
    [
        ("/tmp/n", {}, "undecided"),
        ("/tmp/n", {"db": []}, "passed"),
        pytest.param("/var/log/n", {}, "undecided", marks=pytest.mark.release),
    ],
)
def test_a_command_that_reads_a_file_back_is_a_check_of_durability(play, file, data, verdict):
    server = {"image": "python:built-in", "command": "sleep infinity", "restart": "always", "init": True}
    write = {"at": "0s", "do": "exec", "container": "db", "command": ["python3", "-c", WRITE, file]}
    read = {"at": "2s", "do": "exec", "container": "db", "command": ["test", "-s", file], "within": "60s"}
    result = play({"db": server}, data=data, timeline=[write | {"blocks": True}, KILL, read])
    assert result["verdict"] == verdict, result["failures"]


def test_a_script_is_undecided_if_data_names_only_one_of_two_folders():
    server = "import time; f = open('/tmp/snapshot', 'w'); print('ready', flush=True); time.sleep(999)"

    def script():
        with shoal.live(nodes=1) as swarm:
            db = swarm.run("db", "python", "-c", server, image="python", data="/data")
            db.wait_for_log("ready")
            db.execute("python", "-c", WRITE, "/data/log")
            swarm.do("kill", container="db", power=True)
            db.start()
            swarm.wait_until(lambda: [line.text for line in db.logs] == ["ready", "ready"])

    with pytest.raises(shoal.Undecided, match="could lose nothing of /tmp/snapshot in db"):
        script()


KEEPER = """
import os, sys, time
def write(path, mode, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, mode) as file:
        file.write(text), file.flush(), os.fsync(file.fileno())
write("/srv/wal", "a", "x")
write("/opt/app.conf", "w", "port 1"), open("/opt/app.conf").read()
log = open("/var/log/app.log", "a", buffering=1)
print("started", file=log)
if sys.argv[1:]:
    for path in filter(os.path.exists, ["/var/log/kafka/0.log", "/opt/term"]):
        open(path).read()
    if not os.path.exists("/opt/term"):
        while not os.path.exists("/srv/go"):
            time.sleep(0.02)
        write("/opt/term", "w", "7")
    os.makedirs("/var/log/kafka", exist_ok=True)
    segment = open("/var/log/kafka/0.log", "a", buffering=1)
    print("record", file=segment)
write("/srv/starts", "a", "x")
time.sleep(999)
"""


@pytest.mark.parametrize("engine", ["play", pytest.param("sim", marks=pytest.mark.release)])
def test_a_file_that_the_server_reads_back_counts_wherever_it_lies(play, engine, request):
    if engine == "sim":
        request.getfixturevalue("guest_kernel")
    server = {"image": "python:built-in", "restart": "always", "init": True}
    services = {
        "db": server | {"command": ["python3", "-c", KEEPER, "keeps state"], "volumes": ["kept:/srv"]},
        "right": server | {"command": ["python3", "-c", KEEPER], "volumes": ["/srv"]},
    }

    def starts(at, name, expected):
        command = ["sh", "-c", f"touch /srv/go; grep {expected} /srv/starts"]
        return {"at": at, "do": "exec", "container": name, "command": command, "within": "60s"}

    timeline = [
        *(starts("0s", name, "x") | {"blocks": True} for name in services),
        KILL,
        *(starts("2s", name, "xx") for name in services),
    ]
    result = play(services, engine, place=dict.fromkeys(services, "node-2"), timeline=timeline)
    (reason,) = result["undecided"]
    assert "could lose nothing of /opt/term" in reason
    assert "/var/log/kafka/0.log in db," in reason
