"""Services work on copies of her folders: her old files stay as they are, and new files arrive."""

import json
import os
import socket
import sys
import tempfile
from pathlib import Path

import pytest

from shoal.engines.guest.archives.closed_folders import pack_mounted_files
from shoal.engines.guest.archives.mounts import GuestMountMapper
from shoal.node.keeper.user_ids import FIRST_ID
from tests.node.images.terminal import Terminal

pytestmark = pytest.mark.usefixtures("crun", "docker_cli", "further_ids")

IDLE = {"image": "alpine:built-in", "command": ["sleep", "600"]}
SERVER = {**IDLE, "expose": ["27017"]}
CLOSE = """
mkdir -p data/wal; echo mine >data/rows; echo log >data/wal/1
chmod 640 data/rows; chmod 700 data; chown -R 999:998 data
"""
STATE = "find data -exec stat -c '%n %u:%g %a %Y' {} +; cat data/rows data/wal/*"
IS_AS_CLOSED = '[ "$(stat -c %u:%g:%a /d /d/rows | xargs)" = "999:998:700 999:998:640" ] && grep mine /d/rows'


class User(Terminal):
    def as_container(self, script):
        (self.folder / "app/script").write_text(script)
        return self("docker run --rm -v $PWD/app:/app -w /app alpine:built-in sh -e script")

    def write(self, services, steps=(), volumes=None, **keys):
        timeline = [
            {"at": "0s", "do": "exec", "container": step[0], "command": ["sh", "-ec", step[1]]}
            if isinstance(step, tuple)
            else {"at": "0s", **step}
            for step in steps
        ]
        scenario = {"title": "t", "compose": "compose.yaml", "nodes": 2, "timeline": timeline, **keys}
        (self.folder / "app/s.yaml").write_text(json.dumps(scenario))
        (self.folder / "app/compose.yaml").write_text(
            json.dumps({"services": services, "volumes": volumes or {}})
        )

    def play(self):
        return self("cd app; shoal play s.yaml --name default --junit ../junit.xml")


@pytest.fixture(scope="module")
def terminal():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        user = User(Path(name))
        user("mkdir app; shoal up -d --nodes 2")
        yield user
        user("shoal down --all")


@pytest.fixture
def sh(terminal):
    terminal.as_container(CLOSE)
    before = terminal.as_container(STATE)
    yield terminal
    assert terminal.as_container(f"{STATE}; rm -r *") == before
    assert terminal("docker volume ls -q; on node-2 volume ls -q; docker ps -aq") == ""
    assert list(terminal.folder.glob("home/*play*/")) == []
    terminal("rm -rf home/_kept")


@pytest.mark.long
def test_all_services_share_the_copy_of_a_closed_folder_and_new_files_arrive(sh):
    sh.write(
        {
            "db": {**SERVER, "volumes": ["./data:/d", "./new:/new"]},
            "backup": {**IDLE, "volumes": ["bound:/d", "./data/wal:/wal", "./out:/out"]},
            "web": {**IDLE, "volumes": [".:/app"]},
        },
        [
            ("db", f"{IS_AS_CLOSED}; echo test | tee /d/rows /d/wal/1 /new/file"),
            ("backup", "grep test /d/rows; grep test /wal/1; touch /d/2 /wal/2 /out/file"),
            ("web", "grep test /app/data/rows; rm /app/data/2"),
        ],
        {"bound": {"driver_opts": {"type": "none", "o": "bind", "device": f"{sh.folder}/app/data"}}},
        place={"db": "node-2"},
    )
    for report in (sh.play(), sh("cat junit.xml")):
        assert f"{sh.folder}/home/_kept/" in report
    sh("test -e app/out/file; grep test app/new/file; grep test home/_kept/*/*/app/data/rows")


@pytest.mark.long
def test_replicas_on_two_hosts_share_one_copy(sh):
    steps = [("app-db-1", "touch /d/new"), ("app-db-2", "test -e /d/new")]
    service = {**SERVER, "volumes": ["./data:/d"], "deploy": {"replicas": 2}}
    sh.write({"db": service}, steps, place={"db": ["node-1", "node-2"]})
    sh.play()


@pytest.mark.long
def test_a_data_folder_is_also_replaced_within_a_mount_around_it(sh, fuse):
    services = {"db": {**IDLE, "volumes": ["./data:/d"]}, "web": {**IDLE, "volumes": [".:/app"]}}
    sh.write(services, [("web", "touch /app/data/new"), ("db", "test -e /d/new")], data={"db": "/d"})
    sh.play()


@pytest.mark.long
def test_a_single_file_is_copied_too_also_behind_a_symlink(sh):
    sh("cd app; echo mine >dump; ln -s dump link")
    services = {
        "db": {**IDLE, "volumes": ["./data:/d", "./link:/e/dump"]},
        "web": {**IDLE, "volumes": [".:/app:ro"]},
    }
    steps = [("db", "grep mine /e/dump; echo test | tee /d/rows /e/dump"), ("web", "grep test /app/dump")]
    sh.write(services, steps)
    sh.play()
    assert sh("cat app/dump") == "mine"


@pytest.mark.long
def test_a_service_that_declares_no_data_folder_keeps_its_real_one(sh):
    sh.write({"db": {**SERVER, "volumes": ["./out:/d"]}}, [("db", "touch /d/file")], data={"db": []})
    assert "db can write to your real ./out" in sh.play()
    sh("test -e app/out/file")


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("command", ["play", "sim"])
def test_a_bind_mount_can_be_a_data_folder(sh, command, request):
    request.getfixturevalue("fuse" if command == "play" else "guest_kernel")
    steps = [
        ("db", f"{IS_AS_CLOSED}; touch /d/new"),
        {"do": "disk", "container": "db", "failing": True, "for": "5s"},
        ("db", "! echo test >>/d/rows"),
    ]
    sh.write({"db": {**IDLE, "volumes": ["./data:/d"]}}, steps, data={"db": "/d"})
    sh(f"cd app; shoal {command} s.yaml")


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("command", ["play", pytest.param("sim", marks=pytest.mark.release)])
def test_a_server_with_the_id_of_the_user_can_use_its_copy(sh, command, request):
    if command == "sim":
        request.getfixturevalue("guest_kernel")
    sh("mkdir -m 700 app/own; echo mine >app/own/rows")
    service = {**SERVER, "user": f"{os.geteuid()}:{os.getegid()}", "volumes": ["./own:/d"]}
    sh.write({"db": service}, [("db", "grep mine /d/rows; rm /d/rows")])
    sh(f"cd app; shoal {command} s.yaml; grep mine own/rows")


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.usefixtures("guest_kernel")
def test_a_run_in_the_guest_says_where_its_written_files_lie(sh):
    sh("cd app; mkdir out; echo mine | tee out/old out/same")
    sh.write({"db": {**IDLE, "volumes": ["./out:/out"]}}, [("db", "echo test | tee /out/old /out/new")])
    said = sh("cd app; shoal sim s.yaml --seed 1")
    (kept,) = sh.folder.glob("home/_kept/*/*/out")
    assert str(kept) in said
    assert sh(f"ls {kept}; cat {kept}/old app/out/old").split() == ["new", "old", "test", "mine"]


@pytest.mark.long
def test_a_script_gets_a_copy_and_a_warning(sh):
    sh.write({"db": {**SERVER, "volumes": ["./data:/d"]}})
    script = "import shoal\nwith shoal.live() as s: s.compose('compose.yaml')['db'].execute('rm', '/d/rows')"
    assert "./data (rows) is only in the private copy" in sh(f'cd app; {sys.executable} -c "{script}"')


@pytest.mark.long
@pytest.mark.ignores_load
@pytest.mark.experiments("db: kill")
@pytest.mark.timeout(600)
def test_try_and_its_saved_scenario_work_on_a_copy(sh):
    sh.write(
        {
            "db": {"image": "redis:built-in", "volumes": ["./data:/data"]},
            "app": {**IDLE, "image": "redis:built-in"},
        }
    )
    said = sh("cd app; shoal try --outage 3s --in app -- redis-cli -h db save || test $? = 3")
    assert said.index("a private copy of ./data") < said.find("] "), said
    assert "a private copy of ./data" in sh("cd app; fails shoal play shoal-try/no-restart-policy-db.yaml")


@pytest.mark.long
@pytest.mark.usefixtures("needs_root")
@pytest.mark.parametrize("closed", ["foreign", "foreign/inner"])
def test_a_folder_of_a_real_docker_is_refused_with_its_owner(sh, closed):
    (path := sh.folder / "app" / closed).mkdir(0o700, parents=True)
    os.chown(path, 999, 999)
    sh.write({"db": {**SERVER, "volumes": ["./foreign:/d"]}}, [("db", "true")])
    said = sh("cd app; shoal play s.yaml --name default || echo exit $?; rm -r foreign")
    assert "999" in said
    assert "sudo chown -R" in said
    assert said.endswith("exit 2")


def test_a_closed_folder_is_packed_for_the_guest_with_its_owner(sh):
    with tempfile.TemporaryFile() as file:
        packed = pack_mounted_files(GuestMountMapper([sh.folder / "app/data"]), file, (), keeps_modes=False)
        file.seek(0)
        assert b"%08X%08X%08X" % (0o40700, FIRST_ID + 998, FIRST_ID + 997) in file.read()
    assert sh.folder / "app/data/wal/1" in packed.files


@pytest.mark.long
def test_a_backup_into_the_closed_folder_of_a_server_stays_with_the_whole_copy(sh):
    services = {"db": {**SERVER, "volumes": ["./data:/d"]}}
    sh.write(services, [("db", "cp /d/rows /d/backup; chown 999 /d/backup")])
    sh.play()
    assert sh("cd home/_kept/*/*/data; ls; cat backup").split() == ["backup", "rows", "wal", "mine"]


@pytest.mark.long
def test_an_external_volume_keeps_its_files(sh):
    in_volume = "docker run --rm -v {}:/v alpine:built-in sh -c '{}'".format
    sh(in_volume("hers", "echo mine >/v/rows"))
    services = {"db": {**IDLE, "volumes": ["hers:/d"]}, "web": {**IDLE, "volumes": ["hers:/d:ro"]}}
    steps = [("db", "grep mine /d/rows; echo test >/d/rows"), ("web", "grep test /d/rows")]
    sh.write(services, steps, {"hers": {"external": True}}, place={"db": "node-2", "web": "node-1"})
    said, copy = sh.play(), sh("docker volume ls -q | grep kept")
    contents = [sh(in_volume(name, "cat /v/rows")) for name in ("hers", copy)]
    sh(f"docker volume rm hers {copy}")
    assert (contents, copy in said) == (["mine", "test"], True)


ECHO_SERVER = """
import http.server, pathlib
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        pathlib.Path("/box" + self.path + "-answer").write_text(pathlib.Path("/box/question").read_text())
        pathlib.Path("/box/rows").write_text("test")
        self.send_response(200); self.end_headers()
http.server.HTTPServer(("", 80), Handler).serve_forever()
"""
ECHO_SCRIPT = """
import pathlib, sys, time, urllib.request, shoal
with shoal.live() as swarm:
    web = swarm.compose("compose.yaml")["web"]
    web.execute("sh", "-c", "until nc -z localhost 80; do sleep 0.1; done")
    for number in range(200):
        pathlib.Path("box/question").write_text(str(number))
        urllib.request.urlopen(f"http://127.0.0.1:{sys.argv[1]}/{number}").close()
        assert pathlib.Path(f"box/{number}-answer").read_text() == str(number)
    print("all in step", flush=True)
    if sys.argv[2:]:
        pathlib.Path("box/rows").read_text()
"""


@pytest.mark.long
@pytest.mark.parametrize("reads_changed_file", [pytest.param(False, marks=pytest.mark.release), True])
def test_no_request_or_reply_overtakes_a_file(sh, reads_changed_file):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    sh("cd app; mkdir box; echo mine | tee box/rows box/question")
    (sh.folder / "app/script.py").write_text(ECHO_SCRIPT)
    web = {"image": "python:built-in", "command": ["python", "-c", ECHO_SERVER], "volumes": ["./box:/box"]}
    sh.write({"web": {**web, "ports": [f"{port}:80"]}})
    script = f"{sys.executable} script.py {port}"
    said = sh(f"cd app; fails {script} read" if reads_changed_file else f"cd app; {script}")
    assert "all in step" in said
    assert ("has read your ./box/rows" in " ".join(said.split())) == reads_changed_file
    assert sh("cat app/box/rows") == "mine"


@pytest.mark.long
@pytest.mark.timeout(600)
def test_tests_in_a_service_that_only_waits_overwrite_their_old_results(sh):
    sh("cd app; mkdir results; echo old >results/out")
    db = {"image": "redis:built-in", "restart": "always"}
    sh.write({"db": db, "tests": {**db, **IDLE, "image": db["image"], "volumes": ["./results:/results"]}})
    tests = "sh -c 'redis-cli -h db ping >/results/out'"
    sh(f"cd app; shoal try --budget 1s --in tests -- {tests} || test $? = 3")
    assert sh("cat app/results/out") != "old"


@pytest.mark.long
def test_a_part_of_a_copy_is_mounted_by_itself(sh):
    services = {
        "db": {"image": "redis:built-in", "volumes": ["./redis:/data"]},
        "backup": {**IDLE, "volumes": ["./redis/backups:/backups"], "stop_grace_period": "0s"},
    }
    sh.write(services, [("backup", "cd /backups; touch dump.rdb report.txt")], place={"backup": "node-2"})
    sh.play()
    assert sh("cd app/redis; ls backups").split() == ["dump.rdb", "report.txt"]


@pytest.mark.long
@pytest.mark.usefixtures("needs_root")
@pytest.mark.parametrize("data", [{}, {"db": "/d"}])
def test_a_copy_that_would_fill_the_disk_is_refused(sh, data):
    sh.write({"db": {**SERVER, "volumes": ["./large:/d"]}}, [("db", "true")], nodes=1, data=data)
    sh("cd app; mkdir large small; fallocate -l 400M large/file")
    play = "mount -t tmpfs -o size=400M none small; SHOAL_HOME=$PWD/small shoal play s.yaml"
    said = sh(f"cd app; unshare -m sh -c '{play}; echo exit $?; find small -path \"*_kept/*\"'")
    assert "it takes 400 MB, which would fill the disk" in " ".join(said.split())
    assert said.endswith("exit 2")


CONTAINERS_OF_TESTS = """
docker volume create -o type=none -o o=bind -o device=$PWD/outer outer
docker compose run --rm -T seed
docker compose run --rm -T -v $PWD/extra:/extra web rm -f /extra/a
docker run --rm -v $PWD/site:/s alpine:built-in sh -ec 'grep sample /s/a; rm -f /s/b'
docker run --rm -v $PWD/store:/s alpine:built-in rm -f /s/a
docker run --rm -v $PWD:/p alpine:built-in sh -c 'rm -f /p/site/c /p/plain/a'
docker compose exec -T web sh -ec 'grep sample /site/a; test ! -e /site/b; test ! -e /store/a' && touch ended
true
"""


@pytest.mark.release
@pytest.mark.timeout(600)
def test_the_containers_of_her_tests_work_on_the_copies(sh):
    hers = "site/a site/b site/c uploads/a named/a extra/a store/a outer/a"
    sh(f"cd app; mkdir site uploads named extra store outer plain unused; echo mine | tee {hers} plain/a")
    seed = {
        "image": "alpine:built-in",
        "profiles": ["tools"],
        "command": ["sh", "-ec", "echo sample | tee /site/a /uploads/new; rm -f /uploads/a /named/a /o/a"],
        "volumes": ["./site:/site", "./uploads:/uploads", "named:/named", "outer:/o"],
    }
    services = {
        "web": {**IDLE, "volumes": ["./site:/site", "./store:/store"], "labels": {"shoal.data": "/store"}},
        "seed": seed,
        "unused": {**seed, "volumes": ["./unused:/unused"]},
    }
    named = {"driver_opts": {"type": "none", "o": "bind", "device": "${PWD}/named"}}
    sh.write(services, volumes={"named": named, "outer": {"external": True}})
    (sh.folder / "app/t.sh").write_text(CONTAINERS_OF_TESTS)
    said = sh("cd app; shoal try --copies 1 --budget 1s -- sh t.sh || true")
    assert sh(f"cd app; cat {hers} uploads/new ended; ls plain").split() == [*["mine"] * 8, "sample"], said
    assert "a private copy of ./uploads is mounted in seed" in said
    assert "./unused" not in said
