"""Experiments work on copies of a database's folders, and name the mounts that stay real."""

import json
import os
import sys
import tempfile
from pathlib import Path

import pytest

from shoal.guest.archives.closed_folders import pack_mounted_files
from shoal.guest.archives.mounts import GuestMountMapper
from shoal.node.edge.keeper.user_ids import FIRST_ID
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
def test_all_services_share_the_copy_of_a_closed_folder_and_other_mounts_stay_real(sh):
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
        assert "a private copy of ./data is mounted in backup, db" in report
        assert "backup can write to your real ./out" in report
    sh("test -e app/out/file; test ! -e app/new; grep test home/_kept/new-*/file")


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
def test_a_built_image_tells_what_it_is_and_a_single_file_is_copied_too(sh):
    sh(
        r"cd app; mkdir db; echo mine >dump; "
        r"printf 'FROM alpine:built-in\nEXPOSE 5672\nVOLUME /d /e' >db/Dockerfile"
    )
    service = {"build": "db", "command": IDLE["command"], "volumes": ["./data:/d", "./dump:/e/dump"]}
    sh.write({"db": service}, [("db", "grep mine /e/dump; echo test | tee /d/rows /e/dump")])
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
@pytest.mark.parametrize("command", ["play", "sim"])
def test_a_server_with_the_id_of_the_user_can_use_its_copy(sh, command, request):
    if command == "sim":
        request.getfixturevalue("guest_kernel")
    sh("mkdir -m 700 app/own; echo mine >app/own/rows")
    service = {**SERVER, "user": f"{os.geteuid()}:{os.getegid()}", "volumes": ["./own:/d"]}
    sh.write({"db": service}, [("db", "grep mine /d/rows; rm /d/rows")])
    sh(f"cd app; shoal {command} s.yaml; grep mine own/rows")


@pytest.mark.long
def test_a_script_gets_a_copy_and_a_warning(sh):
    sh.write({"db": {**SERVER, "volumes": ["./data:/d"]}})
    script = "import shoal\nwith shoal.live() as s: s.compose('compose.yaml')['db'].execute('rm', '/d/rows')"
    assert "a private copy of ./data" in sh(f'cd app; {sys.executable} -c "{script}"')


@pytest.mark.long
@pytest.mark.alone
@pytest.mark.timeout(600)
def test_try_and_its_saved_scenario_work_on_a_copy(sh):
    sh.write(
        {
            "db": {"image": "redis:built-in", "volumes": ["./data:/data"]},
            "app": {**IDLE, "image": "redis:built-in"},
        }
    )
    said = sh("cd app; shoal try --budget 30s --outage 3s --in app -- redis-cli -h db save || test $? = 3")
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
def test_only_the_data_of_a_database_is_deleted(sh):
    sh("cd app; mkdir redis store results; echo old | tee results/old store/old; truncate -s 2G redis/queue")
    script = {"image": "redis:built-in", "command": ["sh", "/run.sh"]}
    sh("cd app; echo 'redis-server --dir /store' >server; echo 'sleep 600' >tests")
    sh.write(
        {
            "db": {"image": "redis:built-in", "volumes": ["./redis:/data", "./backups:/backups"]},
            "other": {**script, "volumes": ["./server:/run.sh:ro", "./store:/store"]},
            "tests": {**script, "volumes": ["./tests:/run.sh:ro", "./results:/results"]},
        },
        [
            ("db", "redis-cli save; cp dump.rdb /backups; test $(du -k queue | cut -f1) -lt 100"),
            ("other", "until redis-cli save; do sleep 0.1; done"),
            ("tests", "echo new >/results/junit.xml; chown -R 7 /results"),
        ],
        place={"tests": "node-2"},
    )
    result = json.loads(sh("cd app; shoal play s.yaml --name default --json 2>/dev/null"))
    files = "backups/dump.rdb redis/queue results/junit.xml results/old store/old"
    assert sh("cd app; echo backups/* redis/* results/* store/*") == files
    (kept,) = sh.folder.glob("home/_kept/*")
    assert os.listdir(kept) == ["dump.rdb"]
    assert f"lie in {kept} " in json.dumps(result)


@pytest.mark.long
def test_a_backup_into_a_data_folder_survives_whoever_owns_it(sh):
    services = {
        "db": {**SERVER, "volumes": ["./data:/var/lib/mysql"]},
        "backup": {**IDLE, "volumes": ["./data:/d"]},
    }
    sh.write(services, [("backup", "cp /d/rows /d/backup"), ("db", "chown 999 /var/lib/mysql/backup")])
    sh.play()
    assert sh("ls home/_kept/*; cat home/_kept/*/backup").split() == ["backup", "mine"]


@pytest.mark.long
def test_a_part_of_a_copy_is_mounted_by_itself(sh):
    services = {
        "db": {"image": "redis:built-in", "volumes": ["./redis:/data"]},
        "backup": {**IDLE, "volumes": ["./redis/backups:/backups"], "stop_grace_period": "0s"},
    }
    sh.write(services, [("backup", "cd /backups; touch dump.rdb report.txt")], place={"backup": "node-2"})
    # Without a plugin, Shoal prefers the distribution's Compose, which is older than that of the tests.
    sh("cd app; DOCKER_CONFIG=$PWD/none shoal play s.yaml --name default")
    assert sh("cd app/redis; find . -type f | sort").split() == ["./backups/dump.rdb", "./backups/report.txt"]


@pytest.mark.long
@pytest.mark.usefixtures("needs_root")
@pytest.mark.parametrize("target", ["/data/db", "/unknown"])
def test_a_copy_that_would_fill_the_disk_is_refused(sh, target):
    sh.write({"db": {**SERVER, "volumes": [f"./large:{target}"]}}, [("db", "true")], nodes=1)
    sh("cd app; mkdir large small; fallocate -l 400M large/file")
    play = "mount -t tmpfs -o size=400M none small; SHOAL_HOME=$PWD/small shoal play s.yaml"
    said = sh(f"cd app; unshare -m sh -c '{play}; echo exit $?; find small -path \"*_kept/*\"'")
    assert "it takes 400 MB, which would fill the disk" in " ".join(said.split())
    assert said.endswith("exit 2")
