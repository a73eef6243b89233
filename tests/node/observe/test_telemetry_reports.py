"""What a node publishes is decided without a broker: topics, payloads, and when there is something new."""

import json
from pathlib import Path

from shoal.node.config import NodeConfig
from shoal.node.model.telemetry import MqttMessage, schema
from shoal.node.observe.telemetry import METRICS_S, RECENT_MAX, TelemetryReporter
from tests.support.snapshots import AT, snapshot

ROOT = Path(__file__).parents[3]


def reporter() -> TelemetryReporter:
    config = NodeConfig(
        name="node-1", cluster="lab", directory=Path("/nowhere"), store=("a:1",), role="worker"
    )
    return TelemetryReporter(config, AT)


def topics(messages: list[MqttMessage]) -> list[str]:
    return [message.topic.removeprefix("shoal/lab/node-1/") for message in messages]


def test_an_event_goes_to_the_topic_of_its_kind() -> None:
    message = reporter().event_message("container.start", {"name": "web", "after_s": 0.5}, AT)
    assert (message.topic, message.retain) == ("shoal/lab/node-1/events/container", False)
    assert json.loads(message.payload) == {
        "version": 1,
        "node": "node-1",
        "sequence": 1,
        "at": AT,
        "kind": "container",
        "action": "start",
        "fields": {"name": "web", "after_s": 0.5},
    }


def test_no_event_can_have_a_topic_that_brokers_refuse() -> None:
    for event in ("a/b.c", "#.x", "+.x", ".x", "plain", "\0.x"):
        kind = reporter().event_message(event, {}, AT).topic.removeprefix("shoal/lab/node-1/events/")
        assert kind
        assert not set(kind) & set("/+#\0")


def test_only_what_is_new_is_published() -> None:
    node_reporter = reporter()
    assert topics(node_reporter.collect_due_messages(snapshot(), 0.0)) == ["state", "recent", "metrics"]
    assert topics(node_reporter.collect_due_messages(snapshot(at="later"), 1.0)) == []
    assert topics(node_reporter.collect_due_messages(snapshot(revision=9), 2.0)) == ["state"]
    node_reporter.event_message("container.start", {}, AT)
    assert topics(node_reporter.collect_due_messages(snapshot(revision=9), 3.0, caught_up=False)) == []
    assert topics(node_reporter.collect_due_messages(snapshot(revision=9), 4.0)) == ["recent"]
    assert topics(node_reporter.collect_due_messages(snapshot(revision=9), METRICS_S)) == ["metrics"]
    node_reporter.forget_published_state()
    assert topics(node_reporter.collect_due_messages(snapshot(revision=9), METRICS_S + 1)) == [
        "state",
        "recent",
        "metrics",
    ]


def test_the_recent_events_are_the_last_ones() -> None:
    node_reporter = reporter()
    for number in range(RECENT_MAX + 10):
        node_reporter.event_message("container.start", {"number": number}, AT)
    recent = next(
        message
        for message in node_reporter.collect_due_messages(snapshot(), 0.0)
        if message.topic.endswith("/recent")
    )
    numbers = [event["fields"]["number"] for event in json.loads(recent.payload)["events"]]
    assert numbers == list(range(10, RECENT_MAX + 10))
    assert recent.retain


def test_the_state_has_the_role_of_the_moment_and_so_has_the_next_will() -> None:
    node_reporter = reporter()
    state, *_ = node_reporter.collect_due_messages(snapshot(role="manager"), 0.0)
    assert [
        json.loads(message.payload)["role"] for message in (state, node_reporter.last_will_message())
    ] == [
        "manager",
        "manager",
    ]


def test_the_will_says_who_was_lost_and_not_when() -> None:
    will = reporter().last_will_message()
    said = json.loads(will.payload)
    assert (will.topic, will.retain) == ("shoal/lab/node-1/state", True)
    assert (said["status"], said["at"], said["role"]) == ("offline", None, "worker")


def test_the_published_schema_is_current() -> None:
    published = (ROOT / "docs/telemetry.schema.json").read_text()
    assert json.loads(published) == json.loads(json.dumps(schema())), (
        "make it new: shoal events --schema > docs/telemetry.schema.json"
    )
