"""One swarm over three machines, which are network namespaces on one switch: TLS everywhere, docker on each.

machine-1 10.231.0.1   machine-2 10.231.0.2   machine-3 10.231.0.3
etcd, node-1           node-2                 node-3
    |                      |                      |
    '------ veth pairs ----+--- bridge (switch) --'
"""

import json
import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from shoal.cluster.authority import create_certificate_authority, issue_certificate
from shoal.cluster.live.etcd import EtcdMember, etcd_command_line, find_binary
from shoal.kvstore.etcd_connection import SERVER_NAME
from shoal.node.edge.tls.x509 import DAY_S, CertificateSubject
from tests.e2e.conftest import Docker
from tests.e2e.room import Machine, Program, Room, ip, open_room
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long

LEASE_S = 2.0
READY = "answers at"
RECORD = """
import socket, sys
wire, file = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)), open(sys.argv[1], "wb", 0)
print("recording", flush=True)
while True:
    file.write(wire.recv(1 << 16))
"""
"""Writes every frame of a machine to a file."""


@pytest.fixture(scope="module")
def room(needs_root: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Room]:
    """Three machines, certificates for two nodes, and etcd on the first."""
    with open_room(["one", "two", "three"], tmp_path_factory.mktemp("room"), "10.231.0") as opened:
        first, now = opened.machines[0], time.time()
        certificates = certificates_of(first)
        create_certificate_authority(certificates, "classroom", now)
        held = issue_certificate(
            certificates, CertificateSubject("etcd-1", "store", (SERVER_NAME,), (first.address,)), now
        )
        member = EtcdMember("etcd-1", first.directory / "etcd", 2379, 2380, first.address, held)
        first.start(*etcd_command_line(find_binary(), member, [member]))
        for number in (1, 2):
            issue_certificate(
                certificates,
                CertificateSubject(f"node-{number}", "manager", (), (f"10.231.0.{number}",)),
                now,
            )
        yield opened


def certificates_of(machine: Machine) -> Path:
    """All machines of a test see the same files."""
    return machine.directory.parent / "certificates"


def name_of(machine: Machine) -> str:
    return f"node-{machine.address.rpartition('.')[2]}"


def socket(machine: Machine) -> Path:
    return machine.directory / name_of(machine) / "docker.sock"


def start_node(machine: Machine, **settings: Any) -> Program:
    """An agent, by a file with its settings."""
    name = name_of(machine)
    standard = {
        "name": name,
        "directory": str(machine.directory / settings.get("name", name)),
        "underlay_address": machine.address,
        "lan_address": f"192.168.65.1{machine.address[-1]}/24",
        "store": ["10.231.0.1:2379"],
        "lease_s": LEASE_S,
        "certificates": str(certificates_of(machine) / name),
    }
    file = machine.directory / "node.json"
    file.write_text(json.dumps(standard | settings))
    return machine.start(sys.executable, "-m", "shoal.node", "--config", str(file))


@pytest.fixture(scope="module")
def swarm(room: Room, docker_at: Docker) -> Room:
    """All three nodes, ready: two with certificates made by hand, the third let in by a token."""
    first, second, third = room.machines
    authority = str(certificates_of(first) / "authority")
    for program in (start_node(first, authority=authority), start_node(second)):
        program.until_said(READY)
    start_node(third, **joining(token(docker_at, first, "worker"))).until_said(READY)
    return room


def token(docker_at: Docker, machine: Machine, role: str, *options: str) -> str:
    """What docker swarm join-token says, once there are tokens."""
    shown = ""

    def real() -> bool:
        nonlocal shown
        shown = docker_at(socket(machine), "swarm", "join-token", "-q", *options, role).out.strip()
        return shown.count("-") == 3

    wait_until(real, why="there are no tokens")
    return shown


def joining(text: str) -> dict[str, Any]:
    """The settings of a node that has nothing but a token."""
    return {"certificates": None, "store": [], "join": "10.231.0.1:2378", "join_token": text}


@pytest.fixture(scope="module")
def containers(swarm: Room, docker_at: Docker) -> Room:
    """web on the first machine, probe on the third, in one overlay network."""
    first, _, third = swarm.machines
    assert docker_at(socket(first), "network", "create", "-d", "overlay", "--attachable", "app").code == 0
    assert docker_at(socket(first), "run", "-d", "--name", "web", "--network", "app", "nginx").code == 0
    sleeping = ("--name", "probe", "--network", "app", "alpine", "sleep", "10000")
    assert docker_at(socket(third), "run", "-d", *sleeping).code == 0
    return swarm


def pings(docker_at: Docker, machine: Machine) -> bool:
    return docker_at(socket(machine), "exec", "probe", "ping", "-c", "1", "-W", "1", "web").code == 0


def states(docker_at: Docker, machine: Machine) -> dict[str, str]:
    """What docker node ls says of each."""
    done = docker_at(socket(machine), "node", "ls", "--format", "{{.Hostname}} {{.Status}}")
    return dict(line.split() for line in done.out.splitlines())


def test_containers_on_two_machines_reach_each_other(containers: Room, docker_at: Docker) -> None:
    first, _, third = containers.machines
    assert states(docker_at, first) == {"node-1": "Ready", "node-2": "Ready", "node-3": "Ready"}
    done = docker_at(socket(third), "exec", "probe", "ping", "-c", "3", "web")
    assert "3 packets received" in done.out, done
    assert (
        "Server address: 10.0.1.2:80"
        in docker_at(socket(third), "exec", "probe", "wget", "-qO-", "http://web").out
    )


def test_no_payload_of_an_encrypted_overlay_is_readable_between_machines(
    containers: Room, docker_at: Docker, tmp_path: Path
) -> None:
    first, _, third = containers.machines
    for machine, *words in (
        (first, "network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted", "safe"),
        (first, "run", "-d", "--name", "vault", "--network", "safe", "nginx"),
        (third, "run", "-d", "--name", "clerk", "--network", "safe", "alpine", "sleep", "10000"),
    ):
        assert docker_at(socket(machine), *words).code == 0
    wire = tmp_path / "wire"
    recorder = third.start(sys.executable, "-c", RECORD, str(wire))
    recorder.until_said("recording")
    for client, url in (("clerk", "vault/?" + "hidden-word" * 100), ("probe", "web/?visible-word")):
        assert docker_at(socket(third), "exec", client, "wget", "-qO-", f"http://{url}").code == 0
    wait_until(lambda: b"visible-word" in wire.read_bytes(), why="the clear overlay was not recorded")
    recorder.process.send_signal(signal.SIGTERM)
    recorder.end()
    third.programs.remove(recorder)
    assert b"hidden-word" not in wire.read_bytes()
    for machine, name in ((first, "vault"), (third, "clerk")):
        docker_at(socket(machine), "rm", "-f", name)


def test_a_machine_whose_cable_is_out_comes_back(containers: Room, docker_at: Docker) -> None:
    first, _, third = containers.machines
    containers.unplug(third)
    try:
        assert not pings(docker_at, third)
        wait_until(
            lambda: states(docker_at, first).get("node-3") == "Down", why="node-3 still counts as alive"
        )
    finally:
        containers.plug(third)
    wait_until(lambda: states(docker_at, first).get("node-3") == "Ready", why="node-3 did not come back")
    wait_until(lambda: pings(docker_at, third), why="the overlay did not come back")


def test_the_bench_breaks_and_heals_a_swarm_on_other_machines(
    containers: Room, docker_at: Docker, tmp_path: Path
) -> None:
    _, second, third = containers.machines
    bench = issue_certificate(certificates_of(second), CertificateSubject("teacher", "client"), time.time())

    def shoal(*words: str) -> tuple[int | None, str]:
        done = second.start("env", f"SHOAL_HOME={tmp_path}", "shoal", *words, "--name", "room")
        done.process.wait(TIMEOUT_S)
        return done.process.returncode, done.log.read_text()

    assert "node-1, node-2, node-3" in shoal("connect", "10.231.0.1:2379", "--certificates", str(bench))[1]
    status = json.loads(shoal("status", "--json")[1])
    assert [(node["state"], node["store"]) for node in status["nodes"]] == [("ready", "connected")] * 3
    assert [node["role"] for node in status["nodes"]] == ["manager", "manager", "worker"]
    assert shoal("chaos", "partition", "node-1", "node-3", "--for", "60s")[0] == 0
    assert not pings(docker_at, third)
    assert "underlay_fault" in shoal("drops", "node-3")[1]
    assert shoal("chaos", "heal")[0] == 0
    assert pings(docker_at, third)
    assert "probe" in shoal("ps")[1]
    assert shoal("trace", "node-3/probe", "web")[0] == 0
    assert "cannot stop a member" in shoal("chaos", "store", "lose", "1")[1]
    assert 'cluster "room" is already running' in shoal("up", "-d")[1]
    assert shoal("down")[0] == 0
    assert pings(docker_at, third)  # the swarm is not this bench's to end


def refused(machine: Machine, **settings: Any) -> str:
    """Start a further node on a machine; why it ends."""
    ports = {"control_port": 2400, "data_port": 4800, "cable_port": 4801}
    program = start_node(machine, **({"name": "intruder"} | ports | settings))
    said = program.end()
    assert program.process.returncode == 1
    return said.removeprefix("host intruder cannot start: ")


def test_a_node_that_joined_by_token_is_a_worker_and_stays_one(containers: Room, docker_at: Docker) -> None:
    first, _, third = containers.machines
    roles = docker_at(socket(first), "node", "ls", "--format", "{{.Hostname}}={{.ManagerStatus}}").out.split()
    # Either manager can lead: a busy machine makes the first one late.
    assert [role.replace("Leader", "Reachable") for role in roles] == [
        "node-1=Reachable",
        "node-2=Reachable",
        "node-3=",
    ]
    third.programs[-1].process.terminate()
    third.programs[-1].end()
    start_node(third, certificates=None, store=[]).until_said(READY)  # no token: it has what it got
    wait_until(lambda: states(docker_at, first).get("node-3") == "Ready", why="node-3 did not come back")


def test_a_bad_token_opens_nothing(swarm: Room, docker_at: Docker) -> None:
    first, second, _ = swarm.machines
    good = token(docker_at, first, "worker")
    begin, version, authority, _ = good.split("-")
    said = refused(second, **joining("SWMTKN-1-mistyped"))
    assert said.startswith("invalid join token")
    said = refused(second, **joining(good.replace(authority, "0" * 50)))
    assert said == f"remote CA does not match fingerprint. Expected: {'0' * 64}"
    wrong = "rpc error: code = InvalidArgument desc = A valid join token is necessary to join this cluster"
    said = refused(second, **joining(f"{begin}-{version}-{authority}-{'0' * 25}"))
    assert said == f"10.231.0.1:2378 does not let this host in: {wrong}"
    assert token(docker_at, first, "worker", "--rotate") != good
    assert refused(second, **joining(good)).endswith(wrong)


def test_a_node_without_a_valid_certificate_does_not_start(room: Room) -> None:
    machine = room.machines[1]
    certificates, elsewhere = certificates_of(machine), machine.directory / "elsewhere"
    subject = CertificateSubject("intruder", "manager", (), (machine.address,))
    store = "the swarm's store is unavailable: "
    assert refused(machine, certificates=None).startswith(
        f"{store}10.231.0.1:2379 wants to see a certificate"
    )

    create_certificate_authority(elsewhere, "somebody", time.time())
    alien = issue_certificate(elsewhere, subject, time.time())
    assert refused(machine, certificates=str(alien)).startswith(
        f"{store}the certificate that 10.231.0.1:2379 shows is refused here: unable to get local issuer"
    )

    expired = issue_certificate(certificates, subject, time.time() - 91 * DAY_S)
    begin = f"the others would refuse the certificate {expired}/cert.pem: it "
    assert refused(machine, certificates=str(expired)).startswith(f"{begin}has expired on ")

    other = certificates / "node-2"
    said = refused(machine, certificates=str(other))
    assert "it is for manager node-2, and this is manager intruder" in said


def test_a_node_ends_when_its_machine_gets_another_address(swarm: Room) -> None:
    """The others would go on sending to the old one."""
    second = swarm.machines[1]
    for change in (("delete", second.address), ("add", "10.231.0.22")):
        ip("-n", second.namespace, "address", change[0], f"{change[1]}/24", "dev", "eth0")
    reason = f"{second.address} is no address of this machine any more: start it again"
    assert second.programs[0].end() == f"host node-2 ends: {reason}"
