"""Which mounted folders get a private copy, and what becomes of the files that are written to it."""

import os
import time

import pytest

from shoal.cluster.testbed.compose.kept_copies import KeptCopy
from shoal.scenario.compose.binds import binds_of, declares_no_data, plan_copies
from shoal.scenario.compose.data_mounts import find_data_mounts
from shoal.scenario.compose.placed import ComposeProjectOnHosts
from shoal.scenario.compose.placement import spread_services
from shoal.scenario.compose.service_facts import COMPLETED, ServiceFacts
from shoal.scenario.compose.written_files import WrittenFiles


def stock(port, volume, command, **more):
    config = {"ExposedPorts": {f"{port}/tcp": {}}, "Volumes": {volume: {}}, "Cmd": [command]}
    return {**config, "Entrypoint": ["docker-entrypoint.sh"], **more}


PGDATA = "/var/lib/postgresql/data"
IMAGES = {
    "redis": stock(6379, "/data", "redis-server", WorkingDir="/data"),
    "postgres": stock(5432, PGDATA, "postgres", Env=[f"PGDATA={PGDATA}"]),
    "mysql": stock(3306, "/var/lib/mysql", "mysqld"),
    "mongo": stock(27017, "/data/db", "mongod"),
    "rabbitmq": stock(5672, "/var/lib/rabbitmq", "rabbitmq-server"),
    "nats": {"ExposedPorts": {"4222/tcp": {}}, "Entrypoint": ["/nats-server"]},
    "etcd": {"ExposedPorts": {"2379/tcp": {}}, "Cmd": ["/usr/local/bin/etcd"]},
    "wordpress": {"Volumes": {"/var/www": {}}},
}
SCRIPT = ["sh", "/run.sh"]
SEGMENT = "00000001000000000000000A"
NEEDS = {"depends_on": {"db": {"condition": "service_started"}}}


def service(image, mounts, command=None, **keys):
    return {"image": image, "mounts": mounts, **({"command": command} if command else {}), **keys}


def write(folder, files):
    for name, text in files.items() if isinstance(files, dict) else dict.fromkeys(files.split(), "").items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def analyse(folder, services, idle=()):
    for definition in services.values():
        mounts = [mount.split(":") for mount in definition["mounts"].split()]
        definition["volumes"] = [
            {"type": "bind", "source": str(folder / source), "target": target, "read_only": bool(mode)}
            for source, target, *mode in mounts
        ]
    project = ComposeProjectOnHosts({"services": services}, {}, idle=idle)
    binds = {
        bind: ServiceFacts(project, bind.service, IMAGES.get(services[bind.service]["image"], {}))
        for bind in binds_of(project)
        if bind.is_writable and not declares_no_data(project, bind.service)
    }
    return find_data_mounts(binds), binds_of(project)


def copied(folder, services, idle=()):
    """Return the copied paths. A path that may hold data, but need not, ends with a question mark."""
    mounts, _ = analyse(folder, services, idle)
    return " ".join(sorted({f"{m.copied.relative_to(folder)}{'' if m.data else '?'}" for m in mounts}))


@pytest.mark.parametrize(
    ("server", "files", "expected"),
    [
        (service("redis", "d:/data out:/backups logs:/logs"), "out/dump.rdb", "d"),
        (service("redis", "out:/backups"), "", ""),
        (service("redis", "d:/data out:/data/backups aof:/data/appendonlydir"), "", "aof d"),
        (service("redis", "d:/store out:/data", ["--dir", "/store"]), "", "d"),
        (service("redis", "d:/store", working_dir="/store"), "", "d"),
        (service("redis", "out:/out", environment={"DIR": "/out"}), "", ""),
        (service("redis", ".:/srv", ["redis-server", "--dir", "/srv/d"]), "d/dump.rdb", "d"),
        (service("redis", "c:/c:ro d:/store out:/out", ["/c/r.conf"]),
         {"c/r.conf": '#dir /out\ndir "/store"'}, "d"),
        (service("redis", "d:/store", ["redis-server", "/in-the-image.conf"]), "", "d?"),
        (service("redis", "d:/store", ["sh", "-c", "sleep 1; exec redis-server --dir /store"]), "", "d"),
        (service("redis", "d:/data out:/out", ["sh", "-c", "redis-server & save --dir /out"]), "", "d out?"),
        (service("redis", "d:/data", labels={"shoal.data": ""}), "", ""),
        (service("postgres", f"d:{PGDATA} out:/var/lib/postgresql/backups"), "out/1/PG_VERSION",
         "d out?"),
        (service("postgres", f"d:{PGDATA}", environment={"PGDATA": f"{PGDATA}/pg"}), "", "d d?"),
        (service("postgres", "d:/pg", environment={"PGDATA": "/pg"}), "", "d"),
        (service("postgres", "wal:/wal", environment={"POSTGRES_INITDB_ARGS": "--waldir=/wal"}), "", "wal"),
        (service("postgres", "out:/wal", ["-c", "archive_command=cp %p /wal/%f"]), "", "out?"),
        (service("postgres", f"d:{PGDATA} space:/space"), "space/PG_15_202209061/1", "d space?"),
        (service("mysql", "my.cnf:/etc/mysql/my.cnf d:/d out:/dumps"), {"my.cnf": "datadir = /d"},
         "d out?"),
        (service("mysql", "d:/var/lib/mysql log:/binlog", ["--log-bin=/binlog/b"]), "", "d log log?"),
        (service("mongo", "c.yml:/c.yml d:/d", ["--config", "/c.yml"]),
         {"c.yml": "storage:\n dbPath: /d"}, "d"),
        (service("rabbitmq", "d:/var/lib/rabbitmq out:/out q:/q", environment={"QUEUES": "/q"}), "",
         "d out? q?"),
        (service("rabbitmq", "d:/store"), "", "d?"),
        (service("app", "d:/store", expose=["9092"]), "", "d?"),
        (service("app", "d:/store", ["sh", "-c", "exec gosu db /bin/mongod --dbpath /store"]), "", "d"),
        (service("app", "d:/store"), "d/PG_VERSION", "d?"),
        (service("app", f"d:{PGDATA}"), "", "d?"),
        (service("app", "out:/data", ["sh", "-c", "wait-for postgres && app"]), "out/dump.rdb", ""),
        (service("wordpress", "out:/var/www"), "", ""),
        (service("redis", "d:/store", SCRIPT), "", "d?"),
        (service("redis", "d:/data out:/out", SCRIPT), "", "d? out?"),
        (service("redis", "d:/data", ["sleep", "60"]), "", "d?"),
        (service("redis", "out:/out", ["sleep", "60"]), "", ""),
        (service("redis", "out:/data", ["redis-cli", "--rdb", "/data/x"]), "", ""),
        (service("redis", "out:/out", ["sh", "-c", "while redis-cli --rdb /out/x.rdb; do :; done"]),
         "out/x.rdb", ""),
        (service("redis", "out:/out", SCRIPT, **NEEDS), "out/junit.xml", "out?"),
        (service("redis", "d:/store", SCRIPT, depends_on={"job": {"condition": COMPLETED}}), "", "d?"),
        (service("redis", "d:/store", SCRIPT, **NEEDS), "d/dump.rdb", "d?"),
        (service("redis", "d:/store", SCRIPT, **NEEDS), {"d/renamed": "REDIS0010"}, "d?"),
        (service("redis", "c:/c:ro d:/store", ["redis-server", "/c/redis.conf.dev"]),
         {"c/redis.conf.dev": "dir /store"}, "d?"),
        (service("redis", "d:/store", ["redis-server", "settings"]), "", "d?"),
        (service("redis", "d:/store", ["--include", "/c/more"]), "", "d?"),
        (service("mongo", "d:/store", ["mongod", "--config", "/etc/mongod.conf.orig"]), "d/x", "d?"),
        (service("nats", "js:/tmp/nats", ["-js"]), "js/jetstream/a/meta.inf", "js?"),
        (service("nats", "js:/tmp/nats", ["-js"]), "", "js?"),
        (service("etcd", "e:/default.etcd"), "e/member/wal/0.wal", "e?"),
        (service("postgres", f"d:{PGDATA} ts:/mnt"), "ts/ssd/ts1/PG_15_202209061/1/2", "d ts?"),
        (service("postgres", f"d:{PGDATA} ts:/ts"), "", "d ts?"),
        (service("postgres", f"d:{PGDATA} .:/src"), "compose.yaml", "d"),
        (service("rabbitmq", "d:/store", SCRIPT, **NEEDS), "d/rabbit@h/msg_stores/x", "d?"),
        (service("kafka", "d:/logs"), "", "d?"),
    ],
)  # fmt: skip
def test_declarations_and_files_decide(tmp_path, server, files, expected):
    write(tmp_path, files)
    assert copied(tmp_path, {"s": server}) == expected


@pytest.mark.parametrize(("condition", "expected"), [("service_started", "d? out?"), (COMPLETED, "d?")])
def test_a_script_may_start_a_server_unless_others_wait_for_its_end(tmp_path, condition, expected):
    services = {
        "db": service("redis", "d:/data out:/out", SCRIPT),
        "web": service("app", "", depends_on={"db": {"condition": condition}}),
    }
    assert copied(tmp_path, services) == expected


def test_the_service_of_the_tests_is_no_server(tmp_path):
    assert copied(tmp_path, {"tests": service("redis", "a:/data b:/results", SCRIPT)}, ("tests",)) == ""


def test_a_job_keeps_the_project_folder_although_the_database_lies_in_it(tmp_path):
    write(tmp_path, "d/PG_VERSION")
    services = {
        "db": service("postgres", f"d:{PGDATA}"),
        "job": service("postgres", ".:/src", SCRIPT, **NEEDS),
        "web": service("app", "", depends_on={"job": {"condition": COMPLETED}}),
    }
    assert copied(tmp_path, services) == "d"


def files_in(folder):
    return " ".join(sorted(str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()))


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Return the empty copy of a project that has the folder `d`."""
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path / "home"))
    (tmp_path / "app/d").mkdir(parents=True)

    def start_project(*services):
        mounts, binds = analyse(tmp_path / "app", dict(zip(("db", "other"), services, strict=False)))
        (copy,) = plan_copies(mount.copied for mount in mounts)
        rules = WrittenFiles(copy, mounts, binds)
        assert not rules.is_only_data
        (kept := KeptCopy(rules)).create()
        return kept

    return start_project


@pytest.mark.parametrize(
    ("services", "written", "arrived", "staying"),
    [
        ([service("redis", "d:/results", SCRIPT)], "unit/junit.xml", "d/unit/junit.xml", ""),
        ([service("redis", "d:/store", SCRIPT)], "dump.rdb log", "", "dump.rdb log"),
        ([service("redis", "d:/data", SCRIPT)], "rows", "d/rows", ""),
        ([service("rabbitmq", "d:/store")], "queue", "", "queue"),
        ([service("redis", "d:/data"), service("app", ".:/app")], "dump.rdb appendonlydir/1", "", ""),
        ([service("redis", "d:/data"), service("app", "d:/d")], "dump.rdb old/dump.rdb", "", "old/dump.rdb"),
        ([service("redis", "d:/data"), service("app", "d/out:/o")], "dump.rdb out/x", "d/out/x", ""),
        ([service("redis", "d:/srv", ["--dir", "/srv/new"])], "new/any out", "d/out", ""),
        ([service("redis", "d:/data"), service("app", "d/out:/o")], "out/dump.rdb", "d/out/dump.rdb", ""),
        ([service("redis", "d:/data", SCRIPT), service("app", "", **NEEDS)], "r.xml", "d/r.xml", ""),
        ([service("redis", "d:/data", SCRIPT), service("app", "", **NEEDS)], "dump.rdb", "", "dump.rdb"),
        ([service("redis", "d:/data", ["sh", "-c", "redis-server --daemonize yes; echo ok >/data/r.xml"])],
         "dump.rdb r.xml", "d/r.xml", ""),
        ([service("redis", "d:/data", ["redis-server", "/unread"])], "a.rdb", "", "a.rdb"),
        ([service("postgres", "d:/var/lib/postgresql")], "data/base/1 backups/a.sql", "d/backups/a.sql", ""),
        ([service("postgres", "d:/ts")], "PG_15_202209061/1/2", "", "PG_15_202209061/1/2"),
        ([service("postgres", "d:/backups")], "a.sql", "d/a.sql", ""),
        ([service("postgres", "d:/wal", ["-c", "archive_command=cp %p /wal/%f"])], SEGMENT, "", SEGMENT),
        ([service("mysql", "d:/log", ["--log-bin=/log/b"])], "b.000001 b.index", "", "b.000001 b.index"),
        ([service("mysql", "d:/var/lib/mysql"), service("app", "d:/d")], "a.sql t.ibd", "", "a.sql t.ibd"),
        ([service("mysql", "d:/var/lib/mysql"), service("app", "d/o:/o")], "o/a.sql t.ibd", "", "o/a.sql"),
    ],
)  # fmt: skip
def test_only_known_data_is_deleted(tmp_path, start, services, written, arrived, staying):
    kept = start(*services)
    write(kept.folder, written)
    assert kept.hand_over() == (len(arrived.split()), len(staying.split()))
    assert (files_in(tmp_path / "app"), files_in(kept.folder)) == (arrived, staying)
    assert os.listdir(kept.folder.parent) == ([kept.folder.name] if staying else [])


def test_a_project_folder_in_which_redis_runs_is_not_all_data(tmp_path, start):
    write(tmp_path, "app/compose.yaml")
    kept = start(service("redis", ".:/app", working_dir="/app"))
    write(kept.folder, "dump.rdb logs/redis.log")
    assert kept.hand_over() == (1, 0)
    assert files_in(tmp_path / "app") == "compose.yaml logs/redis.log"


@pytest.mark.parametrize(
    "server",
    [
        service("redis", "d:/data", ["redis-server", "--appendonly", "yes", "--bind", "0.0.0.0"]),
        service("redis", "d:/store", ["--dir", "/store"]),
        service("postgres", f"d:{PGDATA}", ["postgres", "-c", "max_connections=5"]),
        service("mysql", "d:/var/lib/mysql"),
        service("mongo", "d:/data/db"),
        service("etcd", "d:/e", ["etcd", "--data-dir=/e", "--listen-client-urls", "http://0.0.0.0:2379"]),
    ],
)
def test_the_data_directory_of_a_server_with_known_settings_is_deleted_whole(tmp_path, server):
    write(tmp_path, "d/.gitkeep")
    mounts, binds = analyse(tmp_path, {"db": server})
    (copy,) = plan_copies(mount.copied for mount in mounts)
    assert WrittenFiles(copy, mounts, binds).is_only_data


def test_a_file_that_she_has_changed_meanwhile_is_not_replaced(tmp_path, start, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: 0.0)
        kept = start(service("redis", "d:/results", SCRIPT))
    write(tmp_path, {"app/d/notes": "hers"})
    write(kept.folder, {"notes": "written"})
    assert kept.hand_over() == (0, 1)
    assert (tmp_path / "app/d/notes").read_text() == "hers"


def test_services_that_share_a_labelled_folder_get_one_host():
    worker = {"volumes": [{"type": "bind", "source": "/project/store", "target": "/store"}]}
    for labels, hosts in (({}, 2), ({"shoal.data": "/store"}, 1)):
        model = {"services": {"web": worker | {"labels": labels}, "worker": worker}}
        assert len(set(spread_services(model, ["node-1", "node-2"]).values())) == hosts
