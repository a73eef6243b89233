"""A swarm watched from outside, by strangers who have read only docs/reference/cluster/observing.md."""

import json
import re
import selectors
import signal
import subprocess
import time
import urllib.request
from base64 import b64encode
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.live.etcd import find_binary
from shoal.cluster.processes import is_process_alive, send_signal
from shoal.cluster.record import Cluster, require_running_cluster
from tests.support.raw_engine import RawEngineClient
from tests.support.real_broker import RealBroker
from tests.support.waiting import TIMEOUT_S, wait_until
from tests.support.warm_command import warm_shoal

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
NAME = "watched"

Message = tuple[str, dict[str, Any]]


@pytest.fixture(scope="module")
def watched(lab_home: Path) -> Iterator[Cluster]:
    """Three nodes, and the broker that they bring along."""
    yield start(ClusterOptions(name=NAME), lambda _: None)
    delete(NAME)


class Subscriber:
    """`mosquitto_sub --unix BROKER -t TOPIC -v`: a line for each message, its topic before its payload."""

    def __init__(self, binary: str, broker: str, topic: str) -> None:
        command = [binary, "--unix", broker, "-t", topic, "-v"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        assert self.process.stdout is not None
        self._output = self.process.stdout
        self._selector = selectors.DefaultSelector()
        self._selector.register(self._output, selectors.EVENT_READ)
        self._rest = b""
        self.latest: dict[str, dict[str, Any]] = {}
        """The last message that was read of each topic."""

    def until(self, wanted: Callable[[str, dict[str, Any]], bool]) -> Message:
        """The next message that is wanted."""
        deadline = time.monotonic() + TIMEOUT_S
        seen: list[str] = []
        while time.monotonic() < deadline:
            line, newline, rest = self._rest.partition(b"\n")
            if newline:
                self._rest = rest
                topic, _, payload = line.decode().partition(" ")
                seen.append(line.decode()[:200])
                self.latest[topic] = json.loads(payload)
                if wanted(topic, self.latest[topic]):
                    return topic, self.latest[topic]
            elif self._selector.select(0.1):
                self._rest += self._output.read1(65536)
        raise AssertionError("it did not come; what came:\n" + "\n".join(seen))

    def event(self, kind: str, action: str, /, **fields: object) -> dict[str, Any]:
        """The next event with these fields among others, on its topic."""

        def wanted(topic: str, payload: dict[str, Any]) -> bool:
            if not topic.endswith(f"/events/{kind}") or payload["action"] != action:
                return False
            return fields.items() <= payload["fields"].items()

        return self.until(wanted)[1]


@pytest.fixture
def subscriber(watched: Cluster, mosquitto_sub: str) -> Iterator[Subscriber]:
    """Somebody who subscribes to everything once the broker answers."""
    shoal("events", "--name", NAME)
    subscriber = Subscriber(mosquitto_sub, watched.mqtt_broker_address, "shoal/#")
    yield subscriber
    subscriber.process.kill()
    subscriber.process.communicate()


def typed(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [warm_shoal(), *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def shoal(*arguments: str) -> str:
    """What the command prints."""
    done = typed(*arguments)
    assert done.returncode == 0, done.stderr
    return done.stdout


def engine(node: str) -> RawEngineClient:
    return RawEngineClient(require_running_cluster(NAME).node_by_name(node).config.socket_path, TIMEOUT_S)


def test_a_container_a_fault_and_drops_are_seen(subscriber: Subscriber) -> None:
    states = set()
    subscriber.until(
        lambda topic, state: topic.endswith("/state") and (states.add(state["node"]) or len(states) == 3)
    )
    node_engine = engine("node-1")
    node_engine.request_json(
        "POST", "/networks/create", {"Name": "app", "Driver": "overlay", "Attachable": True}
    )
    subscriber.event("network", "create", name="app")  # every manager tells it
    identity = node_engine.create_container("alpine", ["sleep", "1000"], network="app", name="web")
    node_engine.request_json("POST", f"/containers/{identity}/start")
    subscriber.event("network", "connect", name="app", container=identity[:12])
    assert subscriber.event("container", "start", name="web")["fields"]["image"] == "alpine"
    # The new state can come before the event, or after it.
    subscriber.until(lambda *_: subscriber.latest[f"shoal/{NAME}/node-1/state"]["containers"] == 1)

    node_engine.exec_in_container("web", ["ping", "-c", "1", "-W", "1", "10.0.1.200"])
    assert subscriber.event("drop", "first", network="app")["fields"]["meaning"]

    shoal("chaos", "partition", "node-1", "node-2", "--for", "1s", "--name", NAME)
    injected = subscriber.event("fault", "injected", kind="Partition")
    subscriber.event("fault", "ended", fault=injected["fields"]["fault"])

    node_engine.request_json("DELETE", f"/containers/{identity}?force=true")
    subscriber.event("container", "destroy", name="web")
    metrics = subscriber.until(lambda topic, _: topic.endswith("/node-1/metrics"))[1]
    assert metrics["frames"]["transmitted_bytes"] > 0


def test_a_node_that_dies_is_missed_by_the_broker_at_once_and_by_its_peers_when_its_lease_ends(
    subscriber: Subscriber,
) -> None:
    shoal("kill", "node-3", "--name", NAME)
    _, will = subscriber.until(
        lambda topic, state: topic.endswith("/node-3/state") and state["status"] == "offline"
    )
    assert will["at"] is None
    subscriber.event("member", "gone", member="node-3")
    shoal("restart", "node-3", "--name", NAME)
    subscriber.until(lambda topic, state: topic.endswith("/node-3/state") and state["status"] == "online")


def test_a_fault_of_its_plane_keeps_telemetry_from_getting_out(subscriber: Subscriber) -> None:
    assert "shoal_members" in shoal("metrics", "node-2", "--name", NAME)
    shoal("chaos", "loss", "100%", "--on", "node-2", "--plane", "telemetry", "--name", NAME)
    assert "a fault keeps this host's telemetry" in typed("metrics", "node-2", "--name", NAME).stderr
    two = engine("node-2")
    two.request_json(
        "DELETE", f"/containers/{two.create_container('alpine', ['true'], network='none', name='unheard')}"
    )
    shoal("logs", "node-2", "--set-level", "debug", "--name", NAME)
    shoal("chaos", "heal", "--name", NAME)
    shoal("logs", "node-2", "--set-level", "info", "--name", NAME)
    two.request_json(
        "DELETE", f"/containers/{two.create_container('alpine', ['true'], network='none', name='heard')}"
    )
    heard = []
    subscriber.until(
        lambda topic, event: (
            topic.endswith(("/node-2/events/container", "/node-2/events/log"))
            and (heard.append(event["fields"].get("name", "level")) or event["action"] == "destroy")
        )
    )
    assert heard == ["level", "heard", "heard"]
    assert "shoal_members" in shoal("metrics", "node-2", "--name", NAME)


def test_the_command_shows_what_happened_of_late(watched: Cluster) -> None:
    node_engine = engine("node-2")
    identity = node_engine.create_container("alpine", ["true"], network="none", name="late")
    node_engine.request_json("DELETE", f"/containers/{identity}")
    deadline = time.monotonic() + TIMEOUT_S
    while "container.destroy" not in (text := shoal("events", "node-2", "--name", NAME)):
        assert time.monotonic() < deadline, text
    created, destroyed = (line for line in text.splitlines() if "name=late" in line)
    assert re.fullmatch(
        r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z node-2 container\.create id=\S+ name=late image=alpine",
        created,
    )
    assert "container.destroy" in destroyed
    lines = shoal(
        "events", "--broker", watched.mqtt_broker_address, "--kind", "container", "--json"
    ).splitlines()
    events = [json.loads(line) for line in lines]
    assert {event["kind"] for event in events} == {"container"}
    assert [event["at"] for event in events] == sorted(event["at"] for event in events)


def test_every_metric_of_the_dashboard_exists_on_a_real_node(watched: Cluster) -> None:
    board = json.loads((ROOT / "deploy/grafana/shoal.json").read_text())
    asked = " ".join(target["expr"] for panel in board["panels"] for target in panel["targets"])
    wanted = {name.removesuffix("_bucket") for name in re.findall(r"\bshoal_\w+", asked)}
    assert len(wanted) > 10
    for entry in watched.nodes:
        text = shoal("metrics", entry.config.name, "--name", NAME)
        assert wanted - set(re.findall(r"^# TYPE (\w+)", text, re.MULTILINE)) == set()


def test_prometheus_gets_in_by_the_configuration_that_is_printed_for_it(watched: Cluster) -> None:
    (job,) = yaml.safe_load(shoal("metrics", "--prometheus", "--name", NAME))["scrape_configs"]
    known = job["basic_auth"]
    password = Path(known["password_file"]).read_text()
    basic = b64encode(f"{known['username']}:{password}".encode()).decode()
    targets = job["static_configs"][0]["targets"]
    assert len(targets) == len(watched.nodes)
    for target in targets:
        url = f"http://{target}/metrics"
        asked = urllib.request.Request(url, headers={"Authorization": f"Basic {basic}"})
        assert urllib.request.urlopen(asked, timeout=TIMEOUT_S).status == 200


async def test_an_insecure_cluster_uses_the_broker_that_is_there_already_and_leaves_it_alone(
    lab_home: Path, tmp_path: Path, mosquitto: str
) -> None:
    broker = RealBroker("mosquitto", tmp_path, "127.0.87.1", 1883)
    await broker.start()
    try:
        start(ClusterOptions(name="guest", block=87, nodes=1, insecure=True), lambda _: None)
        assert "node-1 node.ready" in shoal("events", "--name", "guest")
        assert require_running_cluster("guest").broker_process is None
        delete("guest")
        assert broker.process is not None
        assert broker.process.poll() is None
    finally:
        delete("guest")
        broker.kill()


def test_a_broker_that_was_named_is_the_one_that_is_listened_to(lab_home: Path, watched: Cluster) -> None:
    start(ClusterOptions(name="guest", nodes=1, broker=watched.mqtt_broker_address), lambda _: None)
    try:
        assert "node-1 node.ready" in shoal("events", "--name", "guest")
        assert require_running_cluster("guest").broker_process is None
    finally:
        delete("guest")


def test_bare_tools_see_all_of_an_insecure_cluster_and_its_broker_ends_with_it(lab_home: Path) -> None:
    cluster = start(ClusterOptions(name="brief", nodes=1, insecure=True), lambda _: None)
    store, _, port = cluster.mqtt_broker_address.partition(":")
    assert port == "1883"
    node = cluster.nodes[0].config.underlay_address
    assert urllib.request.urlopen(f"http://{node}:9323/metrics", timeout=TIMEOUT_S).status == 200
    asked = [find_binary("etcdctl"), f"--endpoints={store}:2379", "get", "--prefix", "/shoal/v1/nodes/"]
    assert "node-1" in subprocess.run(asked, capture_output=True, text=True, check=True).stdout
    assert "node.ready" in shoal("events", "--name", "brief")
    broker = require_running_cluster("brief").broker_process
    assert is_process_alive(broker)
    delete("brief")
    assert not is_process_alive(broker)


def test_a_broker_that_is_killed_comes_back_and_is_told_anew(watched: Cluster) -> None:
    assert "node-1 " in shoal("events", "--name", NAME)
    killed = require_running_cluster(NAME).broker_process
    send_signal(killed, signal.SIGKILL)
    wait_until(lambda: require_running_cluster(NAME).broker_process != killed)
    assert "node-1 " in shoal("events", "--name", NAME)
