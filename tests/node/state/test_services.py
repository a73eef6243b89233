"""Services and tasks in the store: their specs keep the exact form of the Engine API."""

import json

import msgspec
import pytest

from shoal.kvstore.follow import Snapshot
from shoal.kvstore.store import KeyChangeEvent, KeyValue, WatchEventBatch
from shoal.node.model.network import EndpointRecord
from shoal.node.model.service import ServiceRecord, TaskRecord, TaskStatus, TaskStatusRecord
from shoal.node.model.service_spec import ServiceSpec, TaskSpec, to_docker_field_name
from shoal.node.state import keys
from shoal.node.state.codec import encode
from shoal.node.state.view import View

NOW = "2026-01-01T00:00:00Z"
AS_THE_ENGINE_WRITES = """
{"Name": "web", "Labels": {}, "TaskTemplate": {
  "ContainerSpec": {"Image": "nginx:latest", "Init": false, "DNSConfig": {}, "Isolation": "default",
    "Secrets": [{"File": {"Name": "pw", "UID": "0", "GID": "0", "Mode": 292}, "SecretID": "s1",
                 "SecretName": "pw"}]},
  "Resources": {"Limits": {"NanoCPUs": 500000000}, "Reservations": {}},
  "Placement": {"Constraints": ["node.role==worker"],
    "Preferences": [{"Spread": {"SpreadDescriptor": "node.labels.zone"}}]},
  "Networks": [{"Target": "n1", "Aliases": ["zz"]}], "ForceUpdate": 0, "Runtime": "container"},
 "Mode": {"Global": {}},
 "UpdateConfig": {"Parallelism": 1, "MaxFailureRatio": 0, "Order": "stop-first"},
 "EndpointSpec": {"Mode": "vip", "Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishMode": "ingress"}]}}
"""


def test_a_spec_is_written_as_the_engine_writes_it() -> None:
    spec = msgspec.json.decode(AS_THE_ENGINE_WRITES, type=ServiceSpec)
    assert json.loads(encode(spec)) == json.loads(AS_THE_ENGINE_WRITES) | {"format_version": 1}


@pytest.mark.parametrize(
    ("field", "name"),
    [("nano_cpus", "NanoCPUs"), ("secret_id", "SecretID"), ("dns_config", "DNSConfig"), ("tty", "TTY")],
)
def test_abbreviations_keep_their_capitals(field: str, name: str) -> None:
    assert to_docker_field_name(field) == name


def task(node: str = "") -> TaskRecord:
    return TaskRecord(
        id="t1",
        service="s1",
        service_name="web",
        slot=1,
        node=node,
        created=NOW,
        spec=TaskSpec(),
        assigned=TaskStatus(state="assigned" if node else "new", since=NOW),
    )


def written(key: str, record: object, revision: int) -> WatchEventBatch:
    return WatchEventBatch(
        revision, (KeyChangeEvent(key, KeyValue(key, encode(record), revision, revision)),)
    )


def test_a_view_knows_the_tasks_of_a_node_and_how_far_they_are() -> None:
    view = View()
    service = ServiceRecord(id="s1", created=NOW, updated=NOW, spec=ServiceSpec(name="web"))
    view.apply_update(written(keys.SERVICES + "s1", service, 1))
    view.apply_update(written(keys.TASKS + "t1", task(), 2))
    assert view.services.by_id["s1"].scheduling_mode == "replicated"
    assert view.services.task_status(view.services.tasks["t1"]).state == "new"
    view.apply_update(written(keys.TASKS + "t1", task("n1"), 3))
    said = TaskStatusRecord(task="t1", status=TaskStatus(state="running", since=NOW))
    view.apply_update(written(keys.TASK_STATUS + "t1", said, 4))
    assert list(view.services.tasks_on_node("n1")) == ["t1"]
    assert not view.services.tasks_on_node("")
    assert view.services.task_status(view.services.tasks["t1"]).state == "running"
    before = view.independent_copy()
    view.apply_update(Snapshot(5, ()))
    assert not view.services.tasks
    assert list(before.services.tasks_of_service("s1")) == ["t1"]


def test_a_view_finds_the_endpoints_of_a_task() -> None:
    view = View()
    endpoint = EndpointRecord(id="e1", network="w1", node="node-1", name="web.1", container="c1", task="t1")
    view.apply_update(written(keys.endpoint("w1", "e1"), endpoint, 1))
    plain = EndpointRecord(id="e2", network="w1", node="node-1", name="client", container="c2")
    view.apply_update(written(keys.endpoint("w1", "e2"), plain, 2))
    assert list(view.services.task_endpoints("t1")) == ["e1"]
    assert not view.services.task_endpoints("")
    view.apply_update(WatchEventBatch(3, (KeyChangeEvent(keys.endpoint("w1", "e1"), None),)))
    assert not view.services.task_endpoints("t1")
