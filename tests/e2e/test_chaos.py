"""Every fault of `shoal chaos` on a real cluster: what it says, what is listed, what a container sees."""

import json
import re
import socket
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import pytest
from click.shell_completion import ShellComplete
from click.testing import CliRunner

from shoal.cli.main import shoal as command
from shoal.cluster.record import Cluster, ClusterError, require_running_cluster
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until


@dataclass(frozen=True)
class Said:
    """What a command came to."""

    returncode: int
    stdout: str
    stderr: str


Shoal = Callable[..., Said]
ALL_ON_WIRE = "(data, cable, control)"


@pytest.fixture
def shoal(cluster: Cluster) -> Iterator[Shoal]:
    """The command on the shared cluster, which is whole again afterwards."""

    def run(*arguments: str) -> Said:
        done = CliRunner().invoke(command, ["chaos", *arguments, "--name", cluster.name])
        if isinstance(done.exception, ClusterError):  # main() makes one sentence of it, and exit code 1
            return Said(1, done.stdout, str(done.exception))
        return Said(done.exit_code, done.stdout, done.stderr)

    yield run
    assert run("heal").returncode == 0


@pytest.fixture
def pair(cluster: Cluster) -> Iterator[Callable[[str, list[str]], tuple[int, str]]]:
    """c1 on node-1 and c2 on node-2 in one overlay: run(container, command)."""
    engines = {
        n: RawEngineClient(
            require_running_cluster(cluster.name).node_by_name(f"node-{n}").config.socket_path, TIMEOUT_S
        )
        for n in (1, 2)
    }
    made = engines[1].request_json(
        "POST", "/networks/create", {"Name": "chaosnet", "Driver": "overlay", "Attachable": True}
    )
    ids = {}
    for number, engine in engines.items():
        ids[number] = engine.create_container(
            "alpine", ["sleep", "100000"], network="chaosnet", name=f"chaos-c{number}"
        )
        engine.request_json("POST", f"/containers/{ids[number]}/start")
    yield lambda name, command: engines[int(name[-1])].exec_in_container(ids[int(name[-1])], command)
    for number, engine in engines.items():
        engine.request_json("DELETE", f"/containers/{ids[number]}", force=1)
    engines[1].request_json("DELETE", f"/networks/{made['Id']}")


KINDS: list[tuple[list[str], str, int]] = [
    (["partition", "node-1", "node-2"], "no traffic to and from node-", 2),
    (["partition", "node-1"], f"no traffic to and from node-2,node-3 {ALL_ON_WIRE}", 1),
    (["partition", "node-1", "--unplug"], "node-2,node-3 (data, cable, control, store)", 1),
    (["partition", "node-1", "node-2", "--one-way"], f"no traffic to node-2 {ALL_ON_WIRE}", 1),
    (["partition", "node-1", "--plane", "store", "--reject"], "no traffic, refused at once (store)", 1),
    (["partition", "node-1", "node-2", "--flap", "2s", "--plane", "data"], "flapping every 2s (data)", 2),
    (["loss", "10%", "--burst", "4", "--on", "node-2"], "10% of packets are lost in bursts of 4 (data", 1),
    (["loss", "0.5"], "50% of packets are lost, outgoing only (data", 3),
    (["delay", "50ms", "--jitter", "10ms", "--on", "node-1"], "delayed by 50ms +/- 10ms (data", 1),
    (
        ["reorder", "25%", "--on", "node-1", "--peer", "node-2"],
        "25% of packets are reordered (held for 10ms) to and from node-2",
        1,
    ),
    (
        ["duplicate", "5%", "--on", "node-1", "--direction", "incoming"],
        "5% of packets are duplicated, incoming only (data",
        1,
    ),
    (["corrupt", "1%", "--on", "node-1", "--plane", "data"], "1% of packets are corrupted (data)", 1),
    (
        ["bandwidth", "10mbit", "--on", "node-1", "--queue", "64k"],
        "traffic is limited to 10 Mbit/s (queue of 65536 bytes)",
        1,
    ),
    (["mtu", "1400", "--on", "node-1", "--network", "lan"], "packets longer than 1400 bytes are dropped", 1),
    (
        ["slow", "20ms", "--on", "node-2"],
        "delayed by 20ms (data, cable, control, store)",
        1,
    ),
    (
        ["skew", "--rate", "0.5", "--offset", "-1h", "--on", "node-3"],
        "clocks run 0.5 times as fast, -3600s",
        1,
    ),
    (["store", "away", "--on", "node-3"], "no traffic (store)", 1),
    (["store", "slow", "20ms"], "delayed by 20ms (store)", 3),
    (["watch", "--on", "node-3"], "no watch events from the store (store)", 1),
    (["names", "--on", "node-1"], "no traffic (names)", 1),
    (["names", "--delay", "1s"], "delayed by 1s (names)", 3),
    (["ports", "--reject", "--on", "node-1"], "no traffic, refused at once (ports)", 1),
    (["loss", "1%", "--protocol", "udp"], "1% of packets are lost, outgoing only, only udp (containers)", 3),
]


def test_every_kind_is_injected_listed_and_healed(shoal: Shoal) -> None:
    asked: dict[str, tuple[str, int]] = {}
    for arguments, words, count in KINDS:
        done = shoal(*arguments, "--for", "5m", "--json")
        assert done.returncode == 0, (arguments, done.stderr)
        asked[json.loads(done.stdout)["id"]] = words, count
    listed = json.loads(shoal("list", "--json").stdout)
    for identity, (words, count) in asked.items():
        here = [fault for fault in listed if fault["id"] == identity]
        assert len(here) == count, words
        assert all(words in fault["what"] and 0 < fault["remaining_s"] <= 300 for fault in here), (
            words,
            here,
        )
    fault_id = next(iter(asked))
    assert json.loads(shoal("heal", fault_id, "--json").stdout) == {"healed": [fault_id]}
    table = shoal("list").stdout
    assert fault_id not in table
    assert all(identity in table for identity in list(asked)[1:])
    again = shoal("heal", fault_id)
    assert (again.returncode, again.stderr) == (
        1,
        f'there is no active fault {fault_id}: "shoal chaos list --name e2e" shows the active ones',
    )
    assert shoal("heal").stderr == f"Healed {len(asked) - 1} faults.\n"
    assert shoal("list").stdout == "No fault is active.\n"


def test_what_it_says_and_what_comes_next(shoal: Shoal) -> None:
    done = shoal("loss", "10%", "--on", "node-1", "--for", "1m")
    assert re.fullmatch(
        r"10% of packets are lost on node-1 for 1m \(fault [a-z0-9]{4}\)\.\n"
        r"While the loss lasts, large transfers are slower than the loss alone would make them\.\n"
        r"Next: shoal chaos heal --name e2e  \(to end it now; it also ends by itself\)\n",
        done.stderr,
    )


@pytest.mark.long
def test_the_swarm_takes_a_cut_off_host_for_down(shoal: Shoal, cluster: Cluster) -> None:
    engine = RawEngineClient(
        require_running_cluster(cluster.name).node_by_name("node-1").config.socket_path, TIMEOUT_S
    )

    def state() -> str:
        return next(
            node["Status"]["State"]
            for node in engine.request_json("GET", "/nodes")
            if node["Description"]["Hostname"] == "node-3"
        )

    assert "node-3 reaches no majority of the managers" in shoal("partition", "node-3", "--for", "1m").stderr
    wait_until(lambda: state() == "down")
    shoal("heal")
    wait_until(lambda: state() == "ready")


def test_a_partition_is_of_hosts_or_of_containers(shoal: Shoal, pair: object) -> None:
    done = shoal("partition", "node-1", "node-2", "--container", "chaos-c1")
    assert (done.returncode, "groups of hosts, or of containers" in done.stderr) == (1, True)


def test_mistakes_are_sentences_and_leave_nothing(shoal: Shoal) -> None:
    for arguments, code, words in (
        (("loss", "lots"), 2, '"lots" is not a fraction: write 10% or 0.1'),
        (("loss", "150%"), 2, "write 10% or 0.1, above 0 and at most 100%"),
        (("loss", "90%", "--burst", "2"), 1, "for 90%, give a burst of at least 9"),
        (("delay", "50"), 2, "write a number and a unit, as in 50ms or 2s"),
        (("delay", "5 minutes"), 2, '"5 minutes" is not a time: write a number and a unit'),
        (("bandwidth", "fast"), 2, "write 512kbit, 10mbit or 1gbit"),
        (("delay", "5ms", "--for", "2h"), 1, "at most 3600 seconds"),
        (("delay", "5ms", "--on", "node-9"), 1, 'has no host "node-9": it has node-1, node-2, node-3'),
        (("partition", "node-1", "node-1"), 1, "host node-1 is in more than one group"),
        (("partition", "node-1,node-2,node-3"), 1, "there is no other host: name a second group"),
        (("partition", "node-1", "node-2", "--unplug"), 1, "--unplug is for one group of hosts"),
        (("loss", "1%", "--network", "nosuch"), 1, "network nosuch not found"),
        (("loss", "1%", "--network", "bridge"), 1, "cannot identify its packets: add --plane containers"),
        (("partition", "node-1", "node-2", "--plane", "names"), 1, "goes to no other host"),
        (("skew", "--on", "node-1"), 1, "say what is wrong with the clock"),
        (("names", "--refuse", "--loss", "1%"), 1, "use only one of --refuse, --delay and --loss"),
        (("partition",), 1, "say what is cut off: hosts, as in node-1, or --container"),
        (
            ("partition", "--container", "nosuch"),
            1,
            'no running host has a container "nosuch": "shoal ps --all',
        ),
        (("loss", "1%", "--port", "80", "--plane", "store"), 1, "applies to the containers plane"),
    ):
        done = shoal(*arguments)
        assert (done.returncode, words in done.stderr) == (code, True), (arguments, done.stderr)
    assert shoal("list").stdout == "No fault is active.\n"


def test_it_says_what_a_fault_cannot_touch(
    shoal: Shoal, pair: Callable[[str, list[str]], tuple[int, str]], cluster: Cluster
) -> None:
    assert "No container" not in shoal("partition", "node-1", "node-2").stderr
    assert json.loads(shoal("partition", "node-1", "node-3", "--json").stdout)["warnings"] == [
        "No container runs on node-3, so none there notices the fault yet."
    ]
    shoal("heal")
    engine = RawEngineClient(
        require_running_cluster(cluster.name).node_by_name("node-1").config.socket_path, TIMEOUT_S
    )
    side = engine.create_container("alpine", ["sleep", "99"], network="container:chaos-c1", name="chaos-side")
    try:
        assert '"chaos-side" does not run' in shoal("partition", "--container", "chaos-side").stderr
        shoal("heal")
        engine.request_json("POST", f"/containers/{side}/start")
        done = shoal("partition", "--container", "chaos-side", "--to", "chaos-c1")
        assert (done.returncode, "share a network namespace" in done.stderr) == (1, True)
        assert shoal("list").stdout == "No fault is active.\n"
    finally:
        engine.request_json("DELETE", f"/containers/{side}", force=1)
    shoal("partition", "node-1", "--plane", "names", "--reject")
    assert "REFUSED" in pair("c1", ["nslookup", "chaos-c2"])[1]


def test_silence_of_names_and_a_cut_of_data_are_seen_in_containers(
    shoal: Shoal, pair: Callable[[str, list[str]], tuple[int, str]]
) -> None:
    assert pair("c1", ["ping", "-c", "1", "chaos-c2"])[0] == 0
    shoal("names", "--refuse", "--on", "node-1")
    assert "REFUSED" in pair("c1", ["nslookup", "chaos-c2"])[1]
    assert pair("c2", ["nslookup", "chaos-c1"])[0] == 0
    shoal("heal")
    shoal("partition", "node-1", "node-2", "--plane", "data")
    assert pair("c1", ["nslookup", "chaos-c2"])[0] == 0, (
        "4789 is blocked: names resolve, traffic does not pass"
    )
    assert pair("c1", ["ping", "-c", "1", "-W", "1", "chaos-c2"])[0] == 1
    shoal("heal")
    assert pair("c1", ["ping", "-c", "1", "chaos-c2"])[0] == 0


def test_a_fault_of_one_container_is_found_on_its_host_and_spares_the_others(
    shoal: Shoal, pair: Callable[[str, list[str]], tuple[int, str]], cluster: Cluster
) -> None:
    engine = RawEngineClient(
        require_running_cluster(cluster.name).node_by_name("node-1").config.socket_path, TIMEOUT_S
    )
    site = engine.create_container("nginx", [], network="chaosnet", name="chaos-site")
    engine.request_json("POST", f"/containers/{site}/start")
    ping, read = ["ping", "-c", "1", "-W", "1"], ["wget", "-O", "-"]
    try:
        wait_until(lambda: pair("c2", [*read, "http://chaos-site"])[0] == 0)
        done = shoal("partition", "--reject", "--container", "chaos-site", "--port", "80", "--json")
        assert json.loads(done.stdout)["nodes"] == ["node-1"]
        for container in ("c1", "c2"):
            assert "refused" in pair(container, [*read, "http://chaos-site"])[1], "from its own host, too"
            assert pair(container, [*ping, "chaos-site"])[0] == 0
        (fault,) = json.loads(shoal("list", "--json").stdout)
        assert (fault["what"], fault["containers"], fault["ports"]) == (
            "no traffic at chaos-site, only port 80, refused at once (containers)",
            ["chaos-site"],
            [80],
        )
        assert fault["hits"] > 0
        drops = CliRunner().invoke(command, ["drops", "node-1", "--name", cluster.name]).stdout
        assert "an injected fault of a container dropped it" in drops
        shoal("heal")
        shoal("partition", "--container", "chaos-c1", "--to", "chaos-site")
        assert pair("c1", [*ping, "chaos-site"])[0] == 1
        assert pair("c2", [*ping, "chaos-site"])[0] == 0
        assert pair("c1", [*ping, "chaos-c2"])[0] == 0
    finally:
        shoal("heal")
        engine.request_json("DELETE", f"/containers/{site}", force=1)


@pytest.mark.long
def test_status_shows_who_hears_the_store_and_who_counts_as_alive(shoal: Shoal, cluster: Cluster) -> None:
    def status() -> dict[str, dict[str, Any]]:
        done = CliRunner().invoke(command, ["status", "--json", "--name", cluster.name])
        return {node["name"]: node for node in json.loads(done.stdout)["nodes"]}

    def becomes(node: str, store: str, seen_by: list[str]) -> bool:
        now = status()[node]
        return (now["store"], now["seen_by"]) == (store, seen_by)

    others = ["node-1", "node-2"]
    wait_until(lambda: becomes("node-3", "connected", others))
    assert len({node["revision"] for node in status().values()}) == 1
    shoal("store", "away", "--on", "node-3", "--for", "1m")
    wait_until(lambda: becomes("node-3", "away", []))
    table = CliRunner().invoke(command, ["status", "--name", cluster.name]).stdout
    assert re.search(r"node-3 +ready +manager +away \d+ s +0 of 2", table), table
    shoal("heal")
    wait_until(lambda: becomes("node-3", "connected", others))


def test_real_programs_find_published_ports_closed(shoal: Shoal, cluster: Cluster) -> None:
    entry = require_running_cluster(cluster.name).node_by_name("node-3")
    engine = RawEngineClient(entry.config.socket_path, TIMEOUT_S)
    site = engine.create_container("nginx", [], network="bridge", name="chaos-site", ports={8093: 80})
    engine.request_json("POST", f"/containers/{site}/start")
    address = (entry.config.underlay_address, 8093)

    def page(within_s: float = 15.0) -> bytes:
        """What a program of this machine reads there."""
        with socket.create_connection(address, within_s) as caller:
            caller.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return caller.recv(4096)

    def is_up() -> bool:
        """Whether nginx listens already: until then, connections are reset."""
        try:
            return b"200 OK" in page()
        except ConnectionResetError:
            return False

    try:
        wait_until(is_up)
        shoal("delay", "100ms", "--on", "node-3")
        begun = time.monotonic()
        assert b"200 OK" in page()
        assert time.monotonic() - begun >= 0.4, "a handshake, a question and its answer"
        shoal("heal")
        shoal("ports", "--on", "node-3")
        with pytest.raises(TimeoutError):
            page(within_s=1.0)
        shoal("heal")
        shoal("ports", "--reject", "--on", "node-3")
        with pytest.raises(ConnectionResetError):
            page()
        shoal("heal")
        assert b"200 OK" in page()
    finally:
        engine.request_json("DELETE", f"/containers/{site}", force=1)


def test_nodes_are_completed_also_behind_a_comma(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHOAL_CLUSTER", cluster.name)
    complete = ShellComplete(command, {}, "shoal", "_SHOAL_COMPLETE")

    def offered(*words: str) -> list[str]:
        return [item.value for item in complete.get_completions(list(words[:-1]), words[-1])]

    named = ("--name", cluster.name)
    assert offered("chaos", "loss", *named, "10%", "--on", "node-") == ["node-1", "node-2", "node-3"]
    assert offered("chaos", "partition", *named, "node-1,node-") == [f"node-1,node-{n}" for n in (1, 2, 3)]
    assert "bandwidth" in offered("chaos", "ba")
    engine = RawEngineClient(
        require_running_cluster(cluster.name).node_by_name("node-2").config.socket_path, TIMEOUT_S
    )
    found = engine.create_container("alpine", ["sleep", "100000"], network="bridge", name="chaos-tab")
    engine.request_json("POST", f"/containers/{found}/start")
    try:
        assert offered("chaos", "loss", *named, "10%", "--container", "chaos-t") == ["chaos-tab"]
    finally:
        engine.request_json("DELETE", f"/containers/{found}", force=1)
