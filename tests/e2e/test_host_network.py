"""The host's network is one for all who use it: programs there share ports, and two hosts do not."""

import socket
from collections.abc import Callable
from urllib.request import urlopen

import pytest

from shoal.cluster.processes import port_bind_error
from shoal.cluster.record import Cluster
from tests.e2e.conftest import Docker
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long


def test_two_web_servers_on_one_host_collide_and_on_two_hosts_do_not(
    cluster: Cluster, docker: Docker
) -> None:
    # On the machine itself, port 80 needs root, and no web server of its own.
    is_reachable = port_bind_error(cluster.nodes[0].config.underlay_address, 80) is None
    try:
        for node, name in (("node-1", "h-one"), ("node-2", "h-two")):
            assert docker(node, "run", "-d", "--name", name, "--network", "host", "nginx").code == 0
        second = docker("node-1", "run", "--name", "h-late", "--network", "host", "nginx")
        assert second.code == 1
        assert "[emerg]" in second.err
        assert "bind() to 0.0.0.0:80 failed (98: Address already in use)" in second.err
        for number, (node, name) in enumerate((("node-1", "h-one"), ("node-2", "h-two"))):
            assert docker(node, "inspect", "-f", "{{.State.Running}}", name).out.strip() == "true"
            place = cluster.nodes[number].config.underlay_address
            asked = (node, "exec", name, "wget", "-qO-", "127.0.0.1")
            wait_until(lambda asked=asked, node=node: f"Server name: {node}" in docker(*asked).out)
            if not is_reachable:
                continue
            wait_until(lambda place=place: serves(place, 80))  # type: ignore[misc]
            with urlopen(f"http://{place}", timeout=TIMEOUT_S) as answer:
                assert f"Server name: {node}" in answer.read().decode()
        taken = docker("node-1", "run", "-d", "--name", "h-port", "-p", "80:80", "nginx")
        assert taken.code == 125
        assert "failed to bind host port for 0.0.0.0:80:172.17.0." in taken.err
        assert "address already in use" in taken.err
    finally:
        docker("node-1", "rm", "-f", "h-one", "h-late", "h-port")
        docker("node-2", "rm", "-f", "h-two")


def test_a_program_in_the_hosts_network_knows_the_names_of_its_host(docker: Docker) -> None:
    for runtime in ("crun", "simulated"):
        command = ("run", "--rm", "--runtime", runtime, "--network", "host", "alpine", "cat", "/etc/hosts")
        assert docker("node-2", *command).out == "127.0.0.1\tlocalhost\n127.0.1.1\tnode-2\n"


def test_ports_are_not_published_in_the_hosts_network(docker: Docker) -> None:
    try:
        done = docker("node-1", "run", "-d", "--name", "h-three", "--network", "host", "-p", "80:80", "nginx")
        assert done.code == 0
        assert "WARNING: Published ports are discarded when using host network mode" in done.err
        assert docker("node-1", "port", "h-three").out == ""
    finally:
        docker("node-1", "rm", "-f", "h-three")


def test_a_published_port_sees_at_which_address_its_host_calls(docker: Docker) -> None:
    try:
        docker("node-1", "run", "-d", "--name", "h-served", "-p", "18098:80", "nginx")
        docker("node-1", "run", "-d", "--name", "h-calls", "--network", "host", "alpine", "sleep", "1000")
        for called, seen in (("192.168.65.2", "192.168.65.2"), ("127.0.0.1", "172.17.0.1")):
            ask = ("node-1", "exec", "h-calls", "wget", "-qO-", f"http://{called}:18098")
            wait_until(lambda ask=ask: docker(*ask).code == 0)  # type: ignore[misc]
            assert f"Client address: {seen}:" in docker(*ask).out
    finally:
        docker("node-1", "rm", "-f", "h-served", "h-calls")


def test_a_port_is_open_to_the_hosts_programs_as_soon_as_it_is_published(docker: Docker) -> None:
    try:
        docker("node-1", "run", "-d", "--name", "h-calls", "--network", "host", "alpine", "sleep", "1000")
        for name, port in (("h-first", "18096"), ("h-second", "18097")):
            docker("node-1", "run", "-d", "--name", name, "-p", f"{port}:99", "alpine", "sleep", "1000")
            said = docker("node-1", "exec", "h-calls", "wget", "-qO-", f"http://127.0.0.1:{port}").err
            assert "refused" not in said, "docker-proxy takes the call, though nobody listens behind it"
    finally:
        docker("node-1", "rm", "-f", "h-calls", "h-first", "h-second")


ONE_CALLER = """
import socket
listener = socket.create_server(("", 18099))
caller, _ = listener.accept()
listener.close()
print(caller.recv(100).decode(), flush=True)
caller.recv(100)
"""
ONE_DATAGRAM = """
import socket
served = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
served.bind(("", 18099))
print(served.recv(100).decode(), flush=True)
"""


def test_a_program_that_closes_its_port_goes_on_talking_with_who_has_come(
    cluster: Cluster, docker: Docker
) -> None:
    host = cluster.nodes[1].config.underlay_address
    try:
        for name, script in (("h-tcp", ONE_CALLER), ("h-udp", ONE_DATAGRAM)):
            options = ("-d", "--name", name, "--network", "host")
            assert docker("node-2", "run", *options, "python", "python", "-c", script).code == 0
        with wait_for(lambda: socket.create_connection((host, 18099), timeout=TIMEOUT_S)) as caller:
            wait_until(lambda: not serves(host, 18099))
            caller.sendall(b"hello")
            wait_until(lambda: docker("node-2", "logs", "h-tcp").out == "hello\n")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other:

            def heard() -> bool:
                other.sendto(b"hello", (host, 18099))
                return docker("node-2", "logs", "h-udp").out == "hello\n"

            wait_until(heard)
    finally:
        docker("node-2", "rm", "-f", "h-tcp", "h-udp")


def wait_for(connect: Callable[[], socket.socket]) -> socket.socket:
    """Connect as soon as the program listens."""
    opened: list[socket.socket] = []

    def connects() -> bool:
        try:
            opened.append(connect())
        except OSError:
            return False
        return True

    wait_until(connects)
    return opened[0]


def serves(host: str, port: int) -> bool:
    """Whether anybody takes connections there."""
    try:
        socket.create_connection((host, port), timeout=TIMEOUT_S).close()
    except ConnectionError:
        return False
    return True
