"""Real programs on two hosts of `shoal up`, the same programs without Shoal, and what they measure.

    near -- eth0 == (Shoal: the fast path, or two switchboards) ==== eth0 -- far    a cluster
    10.0.5.1 -- veth -- bridge -- VXLAN == veth == VXLAN -- bridge -- 10.0.5.2     Docker's overlay
    10.0.6.1 ========================= veth ========================= 10.0.6.2     plain namespaces
    10.0.7.1 -- tap -- vde_plug ==== UDP on loopback ==== vde_plug -- 10.0.7.2     a switch in C

vde_plug (Debian: vdeplug) does the least that a program can do there: a frame is a datagram.
"""

import json
import os
import re
import shutil
import socket
import statistics
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from shoal.cluster.record import load, require_running_cluster
from tests.tools.bench.versions import CHECKOUT, Version

VXLAN, CABLE, VDE = "10.0.5.2", "10.0.6.2", "10.0.7.2"
"""The addresses at which the first peer reaches the second."""
PROGRAMS = {
    "docker": "docker-cli",
    "go": "golang-go",
    "hey": "hey",
    "iperf3": "iperf3",
    "nft": "nftables",
    "pasta": "passt",
    "ping": "iputils-ping",
    "redis-server": "redis-server",
    "vde_plug": "vdeplug",
}
IPERF_PORT, REDIS_PORT = 5201, 6379

PEERS = """
set -e
mount -t tmpfs tmpfs /run
ip link set lo up
for n in 1 2; do ip netns add host$n; ip netns add c$n; done
ip link add u1 netns host1 type veth peer name u2 netns host2
ip link add e1 netns c1 type veth peer name e2 netns c2
trap 'kill $plugs' EXIT
for n in 1 2; do
  ip link add eth0 netns c$n type veth peer name veth0 netns host$n
  ip -n host$n address add 10.9.0.$n/24 dev u$n
  ip -n host$n link set u$n up
  ip -n host$n link add vxlan0 type vxlan id 4097 remote 10.9.0.$((3 - n)) dstport 4789
  ip -n host$n link add br0 type bridge
  for port in vxlan0 veth0; do ip -n host$n link set $port mtu 1450 master br0 up; done
  ip -n host$n link set br0 up
  ip -n c$n address add 10.0.5.$n/24 dev eth0
  ip -n c$n link set eth0 mtu 1450 up
  ip -n c$n address add 10.0.6.$n/24 dev e$n
  for port in lo e$n; do ip -n c$n link set $port up; done
  vde_plug tap://tap$n "udp://127.0.0.1:900$n->127.0.0.1:900$((3 - n))" >/dev/null &
  plugs="$plugs $!"
  until ip link set tap$n netns c$n 2>/dev/null; do kill -0 $!; sleep 0.05; done
  ip -n c$n address add 10.0.7.$n/24 dev tap$n
done
for n in 1 2; do ip -n c$n link set tap$n mtu 1450 up; done
echo ready
read end
"""
Run = Callable[..., subprocess.Popen[str]]
"""Starts a program in one place: run(command ...)."""


def require(*programs: str) -> None:
    """Fail with the package to install if one of these PROGRAMS is missing."""
    for program in programs:
        assert shutil.which(program), f"{program} is missing: install the package {PROGRAMS[program]}"


def free_port() -> int:
    """Return a TCP port of this machine that nobody uses."""
    with socket.create_server(("127.0.0.1", 0)) as held:
        return int(held.getsockname()[1])


def start(*command: str) -> subprocess.Popen[str]:
    """Start a program on this machine, as the user's shell does."""
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def output(program: subprocess.Popen[str]) -> str:
    """What a program prints, when it has ended well."""
    text = program.communicate()[0]
    assert program.returncode == 0, f"{os.path.basename(program.args[0])} has failed: {text}"
    return text


def wait_for(program: subprocess.Popen[str], words: str) -> None:
    """Read a program's output up to the line with these words."""
    assert program.stdout is not None
    said = []
    for line in program.stdout:
        if words in line:
            return
        said.append(line)
    raise AssertionError("".join(said))


@contextmanager
def peers() -> Iterator[tuple[Run, Run]]:
    """Two network namespaces, joined by VXLAN, by a cable and by vde_plug."""
    require("vde_plug")
    command = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-c", PEERS]
    holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    inside = "nsenter", "-t", str(holder.pid), "-U", "--preserve-credentials"

    def place(name: str) -> Run:
        return lambda *command: start(*inside, f"--net=/proc/{holder.pid}/root/run/netns/{name}", *command)

    try:
        wait_for(holder, "ready")
        yield place("c1"), place("c2")
    finally:
        holder.communicate("\n")


class Cluster:
    """Drives a cluster through the commands `shoal` and `docker`."""

    def __init__(self, version: Version) -> None:
        self.name = f"bench-{os.getpid()}-{'checkout' if version == CHECKOUT else 'release'}"
        self._version = version
        self._hosts: dict[int, str] = {}

    @property
    def pid(self) -> int:
        """The supervisor, from which the nodes and etcd descend."""
        return load(self.name).supervisor.pid  # also of the release, whose clusters commands refuse

    def underlay_address(self, host: int) -> str:
        """Return the address at which this machine reaches the published ports of a host."""
        return require_running_cluster(self.name).node_by_name(f"node-{host}").config.underlay_address

    def shoal(self, *words: str) -> subprocess.Popen[str]:
        """Start a `shoal` command for this cluster."""
        return start(str(self._version.programs / "shoal"), *words, "--name", self.name)

    @contextmanager
    def fault(self, *words: str) -> Iterator[None]:
        """Apply a fault to the packets of containers."""
        output(self.shoal("chaos", *words, "--plane", "data", "--for", "15m"))
        try:
            yield
        finally:
            output(self.shoal("chaos", "heal"))

    def socket(self, host: int) -> str:
        """Return the path of a host's Docker socket."""
        if host not in self._hosts:
            self._hosts[host] = re.findall(r"unix://([^\s'\"]+)", output(self.shoal("env", f"node-{host}")))[
                0
            ]
        return self._hosts[host]

    def docker(self, host: int, *words: str) -> subprocess.Popen[str]:
        """Start a `docker` command on a host."""
        return start("docker", "--host", f"unix://{self.socket(host)}", *words)

    def inside(self, host: int, container: str) -> Run:
        """Return a function that starts programs in a container."""
        return lambda *command: self.docker(host, "exec", container, *command)

    def container(self, host: int, name: str, *options: str) -> Run:
        """Start a container that has the programs of this machine."""
        output(self.docker(host, "run", "-d", "--name", name, *options, "host", "sleep", "10000"))
        return self.inside(host, name)

    def service(self, host: int, name: str, *options: str) -> Run:
        """Start a service in the network "app", with one task like container()."""
        place = "--network", "app", "--constraint", f"node.hostname==node-{host}"
        output(
            self.docker(1, "service", "create", "--name", name, *place, *options, "host", "sleep", "10000")
        )
        return self.inside(host, output(self.docker(host, "ps", "-q", "--filter", f"name={name}")).strip())


@contextmanager
def cluster(*options: str, version: Version = CHECKOUT) -> Iterator[Cluster]:
    """Start a cluster with these options of `shoal up`."""
    up = Cluster(version)
    output(up.shoal("up", "-d", *options))
    try:
        yield up
    finally:
        output(up.shoal("down"))


@contextmanager
def two_containers(version: Version = CHECKOUT) -> Iterator[tuple[Cluster, Run, Run]]:
    """Start a cluster with the containers "near" and "far" on two hosts, in the overlay network "app"."""
    require("docker", "nft")
    with cluster("--hosts", "2", version=version) as up:
        output(up.docker(1, "network", "create", "-d", "overlay", "--attachable", "app"))
        yield up, up.container(1, "near", "--network", "app"), up.container(2, "far", "--network", "app")


def tcp_mbit(client: Run, server: Run, target: str, port: int = IPERF_PORT, *options: str) -> float:
    """Megabits a second that arrive in a second of iperf3, whose client gets the ``options``."""
    require("iperf3")
    serving = server("iperf3", "--server", "--one-off", "--forceflush")
    wait_for(serving, "listening")
    sending = client("iperf3", "--json", "--time", "1", "--client", target, "--port", str(port), *options)
    report = json.loads(output(sending))
    assert "error" not in report, report["error"]
    serving.communicate()
    return float(report["end"]["sum_received"]["bits_per_second"]) / 1e6


def ping_ms(client: Run, target: str, count: int, interval_s: float) -> float:
    """The median round trip, in milliseconds."""
    require("ping")
    text = output(client("ping", "-n", "-c", str(count), "-i", str(interval_s), target))
    return statistics.median(float(found) for found in re.findall(r"time=([\d.]+) ms", text))


@contextmanager
def redis(server: Run, port: int = REDIS_PORT) -> Iterator[None]:
    """Run a Redis that stores nothing."""
    require("redis-server")
    serving = server("redis-server", "--port", str(port), "--save", "", "--protected-mode", "no")
    wait_for(serving, "Ready to accept")
    try:
        yield
    finally:
        output(server("redis-cli", "-p", str(port), "shutdown", "nosave"))
        serving.communicate()


def requests_per_second(client: Run, target: str, requests: int, *options: str) -> float:
    """Requests of redis-benchmark: SET from 50 clients, unless ``options`` name a command or a number."""
    text = output(
        client("redis-benchmark", "-h", target, "-t", "set", "-n", str(requests), "--csv", *options)
    )
    return float(text.splitlines()[-1].split(",")[1].strip('"'))
