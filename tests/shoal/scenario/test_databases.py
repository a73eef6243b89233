"""Which mounted folders count as the data of a database or broker."""

import pytest

from shoal.scenario.compose.binds import Bind
from shoal.scenario.compose.databases import holds_database
from shoal.scenario.compose.placement import spread_services

REDIS = {"ExposedPorts": {"6379/tcp": {}}, "Volumes": {"/data": {}}, "Cmd": ["redis-server"]}


@pytest.mark.parametrize(
    ("service", "image", "target", "expected"),
    [
        ({"image": "localhost:5000/team/mongo:7"}, {}, "/store", True),
        ({}, {"ExposedPorts": {"5672/tcp": {}}, "Cmd": ["/start.sh"]}, "/store", True),
        ({}, {}, "/var/lib/postgresql/data", True),
        ({"command": ["sh", "-c", "sleep 1 && exec gosu db /bin/mongod"]}, {}, "/store", True),
        ({"ports": [{"target": 9092}]}, {}, "/store", True),
        ({"command": ["--dir", "/store"]}, REDIS, "/store", True),
        ({"command": ["sleep", "60"]}, REDIS, "/data", True),
        ({"command": ["sleep", "60"]}, REDIS, "/out", False),
        ({"entrypoint": ["sh", "-c", "while redis-cli ping; do :; done"]}, REDIS, "/out", False),
        ({"command": ["sh", "-c", "sleep 5 && exec /docker-entrypoint.sh"]}, REDIS, "/store", True),
        ({"command": ["sh", "-c", "start.sh & redis-cli ping; tail -f log"]}, REDIS, "/store", True),
        ({}, REDIS, "/var/log/redis", False),
        ({"command": ["sh", "-c", "wait-for postgres && app"]}, {}, "/data", False),
        ({"image": "wordpress"}, {"Volumes": {"/var/www": {}}}, "/var/www", False),
    ],
)
def test_declarations_decide(service, image, target, expected, tmp_path):
    assert holds_database(Bind("s", tmp_path, target, is_writable=True), service, image) is expected


def test_the_project_folder_stays_real_if_the_data_lies_elsewhere(tmp_path):
    (tmp_path / "compose.yaml").touch()
    project = Bind("s", tmp_path, "/src", is_writable=True)
    assert holds_database(project, {}, REDIS)
    assert not holds_database(project, {"volumes": [{"target": "/data"}]}, REDIS)


def test_services_that_share_a_labelled_folder_get_one_host():
    worker = {"volumes": [{"type": "bind", "source": "/project/store", "target": "/store"}]}
    for labels, hosts in (({}, 2), ({"shoal.data": "/store"}, 1)):
        model = {"services": {"web": worker | {"labels": labels}, "worker": worker}}
        assert len(set(spread_services(model, ["node-1", "node-2"]).values())) == hosts


def test_the_files_of_a_database_decide_too(tmp_path):
    (tmp_path / "PG_VERSION").touch()
    assert holds_database(Bind("s", tmp_path, "/store", is_writable=True), {}, {})
    assert not holds_database(Bind("s", tmp_path, "/store", is_writable=False), {}, {})
