"""Real stores get true verdicts: from their Compose file alone, and from the three lines of a scenario."""

import json
import subprocess

import pytest

from tests.support.warm_command import warm_shoal
from tests.tools.real_bugs.table import CLUSTERS

pytestmark = pytest.mark.timeout(1500)

OPEN = "--protected-mode no --repl-diskless-sync-delay 0"
DURABLE = "--appendonly yes --appendfsync always"
SENTINEL = (
    "printf 'sentinel %s\\n' 'resolve-hostnames yes' 'monitor m r1 7001 2' 'down-after-milliseconds m 2000' "
    "'failover-timeout m 4000' >/tmp/s.conf; exec redis-sentinel /tmp/s.conf"
)
SENTINELS = {
    "r1": {"image": "redis", "command": f"redis-server {OPEN} --port 7001"},
    "r2": {"image": "redis", "command": f"redis-server {OPEN} --port 7002 --replicaof r1 7001"},
    "watcher": {
        "image": "redis",
        "command": ["sh", "-c", SENTINEL],
        "deploy": {"replicas": 3},
        "depends_on": ["r2"],
    },
}
ROUND_ROBIN = """
import asyncio, itertools
servers = itertools.cycle(["copy", "main"])
async def copy(reader, writer):
    while data := await reader.read(65536):
        writer.write(data)
    writer.close()
async def serve(reader, writer):
    far_reader, far_writer = await asyncio.open_connection(next(servers), 6379)
    await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer), return_exceptions=True)
async def main():
    await (await asyncio.start_server(serve, "0.0.0.0", 5000)).serve_forever()
asyncio.run(main())
"""


@pytest.fixture
def shoal(tmp_path, further_ids, crun):
    def run(*words, services=None, volumes=(), **scenario):
        if services:
            project = {"services": services, "volumes": {name: {} for name in volumes}}
            (tmp_path / "compose.yaml").write_text(json.dumps(project))
        if scenario:
            head = {"title": "t", "compose": "compose.yaml", "nodes": 1}
            (tmp_path / "s.yaml").write_text(json.dumps(head | scenario))
        done = subprocess.run([warm_shoal(), *words], cwd=tmp_path, capture_output=True, text=True)
        assert "Traceback" not in done.stderr, done.stderr
        return done

    return run


def result_of(done):
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def sets_from(*members, **options):
    return [{"system": "redis", "model": "set", "from": members, **options}]


@pytest.mark.long
@pytest.mark.ignores_load
def test_a_server_beside_its_volume_survives_a_stop_but_not_a_new_container(shoal):
    server = {"image": "redis", "command": "redis-server --port 7001 --dir /tmp --save '3600 1'"}
    timeline = [
        {"at": "0s", "do": "wait", "until": "write"},
        {"at": "0s", "do": "stop", "container": "db"},
        {"at": "0s", "do": "start", "container": "db"},
        {"at": "0s", "do": "exec", "container": "db", "command": ["ls", "/tmp/dump.rdb"]},
        {"at": "0s", "do": "restart", "container": "db", "new_container": True},
        {"at": "0s", "do": "wait", "until": "write"},
    ]
    services = {"db": server | {"volumes": ["kept:/data"]}}
    scenario = {"traffic": sets_from("db", settle="1s"), "timeline": timeline}
    result = result_of(shoal("play", "s.yaml", "--json", services=services, volumes=["kept"], **scenario))
    assert not [step["problem"] for step in result["steps"] if step["problem"]]
    assert result["summary"][0].startswith("After db was replaced")
    assert result["summary"][1] == "The data of db lie in /tmp, outside every named volume: mount one there."


@pytest.mark.long
def test_a_server_outside_its_data_folder_does_not_pass(shoal, fuse):
    services = {"db": {"image": "redis", "command": f"redis-server --dir /tmp {DURABLE}"}}
    scenario = {"data": {"db": "/data"}, "traffic": sets_from("db"), "lasts": "300ms"}
    result = result_of(shoal("play", "s.yaml", "--json", services=services, **scenario))
    assert result["verdict"] == "undecided"
    assert "db keeps its data in /tmp, outside its `data` folders" in result["undecided"][0]


@pytest.mark.long
def test_a_named_volume_outlasts_a_new_container(shoal, fuse):
    services = {"db": {"image": "redis", "command": f"redis-server {DURABLE}", "volumes": ["kept:/data"]}}
    scenario = {
        "data": {"db": "/data"},
        "traffic": sets_from("db"),
        "chaos": [{"containers": ["db"], "until": "4s"}],
    }
    result = result_of(
        shoal("play", "s.yaml", "--json", "--seed", "1", services=services, volumes=["kept"], **scenario)
    )
    assert result["verdict"] == "passed", result["failures"]
    assert result["coverage"]["replacements"]


@pytest.mark.release
@pytest.mark.parametrize("engine", ["play", "sim"])
def test_one_command_finds_the_loss_of_a_sentinel_set_up(shoal, engine, tmp_path, fuse, request):
    if engine == "sim":
        request.getfixturevalue("guest_kernel")
    edited = tmp_path / "compose.shoal.yaml"
    edited.write_text("# mine\n")
    done = shoal(engine, "compose.yaml", services=SENTINELS)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "Found redis in r1 and r2, with watcher, watcher-2 and watcher-3 as coordinators." in done.stderr
    sentence, remedy, *_ = done.stdout.splitlines()
    assert sentence.startswith("After r1 was cut off for ")
    assert "r2 became master, and " in sentence
    assert "min-replicas-to-write" in remedy
    assert edited.read_text() == "# mine\n"
    assert f"{engine} compose.shoal-2.yaml --seed 1" in done.stdout
    assert shoal("scenario", "check", "compose.shoal-2.yaml").returncode == 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("lasts", "code"),
    [({"for": ["1s", "2s"]}, 3), pytest.param({}, 0, marks=pytest.mark.release)],
    ids=["brief", "settle"],
)
def test_a_store_without_a_failover_passes_only_after_a_long_absence_of_its_primary(shoal, lasts, code):
    services = {name: SENTINELS[name] for name in ("r1", "r2")}
    chaos = {"containers": ["r1", "r2"], "without": ["kill", "restart"], "until": "5s", **lasts}
    scenario = {"traffic": sets_from("r1", "r2"), "chaos": [chaos], "settle": "8s"}
    done = shoal("play", "s.yaml", "--seeds", "1-1", services=services, **scenario)
    assert done.returncode == code, done.stdout
    assert ("never changed, so no failover was tested" in done.stdout) == bool(code)


@pytest.mark.release
def test_an_unknown_program_that_talks_with_several_members_gets_faults(shoal, fuse):
    def asking(*ports):
        script = "; ".join(f"redis-cli -h r{port - 7000} -p {port} ping" for port in ports)
        return {"image": "redis", "command": ["sh", "-c", f"while :; do {script}; sleep 1; done"]}

    services = {name: SENTINELS[name] for name in ("r1", "r2")}
    services |= {"manager": asking(7001, 7002), "app": asking(7001)}
    done = shoal("play", "compose.yaml", "--seed", "2", services=services)
    assert "coordinators: [manager]" in done.stderr


@pytest.mark.long
def test_a_set_reaches_every_shard(shoal):
    members = ["c1", "c2", "c3"]
    server = {"image": "redis", "command": f"redis-server {OPEN} --cluster-enabled yes --save ''"}
    create = ["redis-cli", "--cluster-yes", "--cluster", "create", *(f"{name}:6379" for name in members)]
    scenario = {
        "setup": [{"containers": ["c1"], "command": create}],
        "traffic": sets_from(*members, settle="5s", reads=0.2),
        "lasts": "3s",
    }
    result = result_of(shoal("play", "s.yaml", "--json", services=dict.fromkeys(members, server), **scenario))
    assert result["verdict"] == "passed", result["failures"]
    assert "data were seen in c1, c2 and c3, in 3 shards" in result["workloads"][0]["notes"]


@pytest.mark.long
def test_a_client_behind_a_proxy_writes_only_to_the_primary(shoal, tmp_path):
    (tmp_path / "redis.conf").write_text(
        "requirepass marmalade7\nmasterauth marmalade7\nreplica-read-only no\n"
    )
    server = {"image": "redis", "volumes": ["./redis.conf:/redis.conf:ro"]}
    services = {
        "main": server | {"command": f"redis-server /redis.conf {OPEN}"},
        "copy": server | {"command": f"redis-server /redis.conf {OPEN} --replicaof main 6379"},
        "lb": {"image": "python", "command": ["python3", "-c", ROUND_ROBIN], "depends_on": ["main", "copy"]},
    }
    traffic = [*sets_from("client", to="lb"), *sets_from("main", "copy")]
    done = shoal("play", "s.yaml", "--json", services=services, traffic=traffic, lasts="3s")
    assert result_of(done)["verdict"] == "passed", result_of(done)["failures"]
    assert all(workload["confirmed"] for workload in result_of(done)["workloads"])
    assert "marmalade" not in done.stdout + done.stderr


@pytest.mark.long
def test_a_stream_that_is_gone_has_lost_all_its_writes(shoal):
    server = {
        "image": "host",
        "volumes": [f"{CLUSTERS['nats'].folder()}:/srv:ro"],
        "command": "/srv/nats-server -js",
    }
    timeline = [
        {"at": "0s", "do": "wait", "until": "write"},
        {"at": "1s", "do": "restart", "container": "db", "new_container": True},
    ]
    traffic = [{"system": "nats", "model": "set", "from": "db", "settle": "3s"}]
    done = shoal("play", "s.yaml", "--json", services={"db": server}, traffic=traffic, timeline=timeline)
    (workload,) = result_of(done)["workloads"]
    assert workload["lost"] == workload["confirmed"] > 0


@pytest.mark.release
def test_a_failed_set_up_ends_the_search_with_the_log_of_the_server(shoal):
    services = {"db": {"image": "redis", "command": ["sh", "-c", "sleep 1; redis-server --no-such-option"]}}
    setup = [{"containers": ["db"], "command": ["redis-cli", "ping"], "within": "3s"}]
    done = shoal(
        "play", "s.yaml", "--seeds", "3", services=services, setup=setup, chaos=[{"containers": ["db"]}]
    )
    assert "2 were not played; the system did not start" in done.stdout
    assert "no-such-option" in done.stdout.partition("What containers printed last:")[2]
    assert "--accept" not in done.stdout


@pytest.mark.release
def test_a_project_without_a_store_is_sent_to_shoal_try(shoal, tmp_path):
    done = shoal(
        "play",
        "compose.yaml",
        services={"redis": {"image": "python", "command": "python3 -m http.server 6379"}},
    )
    assert done.returncode == 2
    assert "try compose.yaml" in done.stderr
    assert [file.name for file in tmp_path.iterdir()] == ["compose.yaml"]


@pytest.mark.release
def test_a_store_that_needs_restarts_passes_only_with_the_saved_scenario(shoal, fuse):
    # Its second start fails, as that of a server whose peer is not up yet.
    starts = f"echo >>/data/starts; [ $$(wc -l </data/starts) = 2 ] && exit 3; exec redis-server {DURABLE}"
    services = {
        "app": {"image": "alpine", "command": ["sh", "-c", "exit 1"]},
        "db": {
            "image": "redis",
            "command": ["sh", "-c", starts],
            "volumes": ["kept:/data"],
            "healthcheck": {"test": "exit 1", "interval": "1s", "retries": 1},
        },
    }
    done = shoal("play", "compose.yaml", "--seeds", "2-2", services=services, volumes=["kept"])
    assert done.returncode == 3, done.stdout + done.stderr
    assert "restart_on_failure: [db]" in done.stderr
    assert "give it `restart: on-failure`" in done.stdout
    done = shoal("play", "compose.shoal.yaml", "--seeds", "2-2")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Without a `restart:` policy, db would have stayed down: db exited with code 3" in done.stdout


@pytest.mark.long
def test_a_store_without_a_volume_does_not_pass(shoal, fuse):
    services = {"db": {"image": "redis", "command": f"redis-server {DURABLE}"}}
    done = shoal("play", "compose.yaml", "--seeds", "2-2", services=services)
    assert done.returncode in (1, 3), done.stdout + done.stderr
    assert "outside every named volume" in done.stdout


@pytest.mark.long
def test_a_cluster_with_a_member_that_does_not_start_does_not_pass(shoal):
    broken = {"image": "redis", "command": "redis-server --replicaof r1 7001 --no-such-option"}
    done = shoal("play", "compose.yaml", services={"r1": SENTINELS["r1"], "r2": broken})
    assert done.returncode in (1, 3), done.stdout + done.stderr
    assert "no-such-option" in done.stdout


@pytest.mark.long
def test_a_proxy_may_end_the_connection_at_a_command_that_it_does_not_know(shoal):
    proxy = ROUND_ROBIN.replace('"copy", ', "").replace(
        "        writer.write(data)",
        "        if b'ROLE' in data or b'CLUSTER' in data: break\n        writer.write(data)",
    )
    services = {
        "main": {"image": "redis", "command": f"redis-server {OPEN}"},
        "lb": {"image": "python", "command": ["python3", "-c", proxy], "depends_on": ["main"]},
    }
    done = shoal(
        "play", "s.yaml", "--json", services=services, traffic=sets_from("client", to="lb"), lasts="1s"
    )
    assert result_of(done)["verdict"] == "passed", done.stdout


@pytest.mark.long
@pytest.mark.parametrize("engine", ["play", "sim"])
def test_a_survey_writes_nothing_into_a_real_folder(shoal, engine, tmp_path, request):
    if engine == "sim":
        request.getfixturevalue("guest_kernel")
    (mine := tmp_path / "mine").mkdir(mode=0o777)
    # The label keeps the real folder.
    server = {
        "image": "redis",
        "command": f"redis-server --dir /mine {DURABLE}",
        "volumes": ["./mine:/mine"],
        "labels": {"shoal.data": ""},
    }
    done = shoal(engine, "compose.yaml", "--seeds", "2-2", services={"db": server})
    assert done.returncode == (0 if engine == "sim" else 3), done.stdout + done.stderr
    assert not [file for file in mine.rglob("*") if file.is_file() and b"shoal_set" in file.read_bytes()]
