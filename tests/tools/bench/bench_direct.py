"""Real containers on two hosts while nobody looks on, beside what the kernel offers without Shoal.

iperf3, ping, redis -- eth0 == veth == (a map of nftables) == veth == eth0    ours
iperf3, ping -- eth0 == veth == bridge -- VXLAN == veth == VXLAN -- bridge ... Docker's overlay
redis ----------------- e1 ============= veth ============= e2                 plain namespaces
"""

from __future__ import annotations

import json
import os
import re
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import start, stop

ROUNDS = 5
SECONDS = 2
PINGS = 3000
REQUESTS = 50_000
CHANGES = 16
DATAGRAMS, PER_SECOND = 30_000, 3000
PROGRAMS = {"iperf3": "iperf3", "ping": "iputils-ping", "redis-server": "redis-server", "nft": "nftables"}

PEERS = """
set -e
mount -t tmpfs tmpfs /run
for n in 1 2; do ip netns add host$n; ip netns add c$n; done
ip link add u1 netns host1 type veth peer name u2 netns host2
ip link add e1 netns c1 type veth peer name e2 netns c2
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
  ip -n c$n link set e$n up
done
echo ready
read end
"""
RECEIVE = f"""
import contextlib, socket
served, seen = socket.socket(type=socket.SOCK_DGRAM), set()
served.bind(("", 9000))
served.settimeout(5)
with contextlib.suppress(TimeoutError):
    while len(seen) < {DATAGRAMS}:
        seen.add(served.recv(100))
print(len(seen))
"""
SEND = f"""
import socket, time
sending = socket.socket(type=socket.SOCK_DGRAM)
sending.connect(("far", 9000))
begun = time.monotonic()
for number in range({DATAGRAMS}):
    sending.send(str(number).encode())
    time.sleep(max(0, begun + number / {PER_SECOND} - time.monotonic()))
"""
Run = Callable[..., subprocess.Popen[str]]
"""Starts a program: run(1 or 2, command ...)."""


def _start(*command: str) -> subprocess.Popen[str]:
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def output(program: subprocess.Popen[str]) -> str:
    """What a program prints, when it has ended well."""
    text = program.communicate()[0]
    assert program.returncode == 0, text
    return text


@contextmanager
def peers() -> Iterator[Run]:
    """Two containers in the kernel: 10.0.5.N behind VXLAN, 10.0.6.N joined by a cable."""
    command = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-c", PEERS]
    holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert holder.stdout is not None
    assert holder.stdout.readline() == "ready\n"
    inside = ["nsenter", "-t", str(holder.pid), "-U", "--preserve-credentials"]
    try:
        yield lambda number, *command: _start(
            *inside, f"--net=/proc/{holder.pid}/root/run/netns/c{number}", *command
        )
    finally:
        holder.communicate("\n")


def tcp_mbit(run: Run, target: str) -> float:
    """Megabits a second that arrive."""
    server = run(2, "iperf3", "--server", "--one-off", "--forceflush")
    assert server.stdout is not None
    while "listening" not in server.stdout.readline():
        pass
    report = json.loads(output(run(1, "iperf3", "--json", "--time", str(SECONDS), "--client", target)))
    server.communicate()
    return float(report["end"]["sum_received"]["bits_per_second"]) / 1e6


def ping_us(run: Run, target: str) -> float:
    """The mean of pings back to back, in microseconds."""
    text = output(run(1, "ping", "-q", "-f", "-c", str(PINGS), target))
    found = re.search(r"= [\d.]+/([\d.]+)/", text)
    assert found is not None, text
    return float(found[1]) * 1000


def redis_per_second(run: Run, target: str) -> float:
    """Requests of redis-benchmark, with its 50 clients."""
    server = run(2, "redis-server", "--save", "", "--protected-mode", "no")
    assert server.stdout is not None
    while "Ready to accept" not in server.stdout.readline():
        pass
    command = ("redis-benchmark", "-h", target, "-t", "set", "-n", str(REQUESTS), "--csv")
    text = output(run(1, *command))
    run(1, "redis-cli", "-h", target, "shutdown", "nosave").communicate()
    server.communicate()
    return float(text.splitlines()[-1].split(",")[1].strip('"'))


def lost_in_changes(run: Run) -> int:
    """Datagrams that do not arrive while a capture begins and ends again and again."""
    receiver = run(2, "python3", "-c", RECEIVE)
    time.sleep(0.5)
    sender = run(1, "python3", "-c", SEND)
    shoal = shutil.which("shoal")
    assert shoal is not None
    for _ in range(CHANGES // 2):
        capture = [shoal, "capture", "all", "-w", os.devnull, "--for", "300ms", "--name", "bench"]
        subprocess.run(capture, check=True, capture_output=True)
    output(sender)
    return DATAGRAMS - int(output(receiver))


@contextmanager
def containers() -> Iterator[Run]:
    """Containers "near" and "far" on two simulated hosts."""
    os.environ["SHOAL_HOME"] = tempfile.mkdtemp(prefix="shoal-bench-")
    up = start(ClusterOptions(name="bench", nodes=2), lambda _: None)
    docker = shutil.which("docker")
    assert docker is not None, "install the package docker-cli"
    hosts = [(docker, "--host", f"unix://{node.config.socket_path}") for node in up.nodes]
    try:
        output(_start(*hosts[0], "network", "create", "-d", "overlay", "--attachable", "app"))
        for host, name in zip(hosts, ("near", "far"), strict=True):
            output(_start(*host, "run", "-d", "--name", name, "--network", "app", "host", "sleep", "10000"))
        yield lambda number, *command: _start(
            *hosts[number - 1], "exec", ("near", "far")[number - 1], *command
        )
    finally:
        stop("bench")


def compared(one: Callable[[], float], two: Callable[[], float]) -> tuple[float, float]:
    """The median of both, measured in turns."""
    rounds = [(one(), two()) for _ in range(ROUNDS)]
    return statistics.median(a for a, _ in rounds), statistics.median(b for _, b in rounds)


def row(
    what: str, unit: str, figures: tuple[float, float], target: float, *, at_most: bool
) -> dict[str, Any]:
    """A figure beside that of its peer."""
    value, baseline = figures
    ratio = value / baseline
    return {
        "what": what,
        "value": value,
        "unit": unit,
        "target": f"at {'most' if at_most else 'least'} {target:g} x",
        "ok": ratio <= target if at_most else ratio >= target,
        "baseline": baseline,
        "ratio": ratio,
    }


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    for command, package in PROGRAMS.items():
        assert shutil.which(command), f"{command} is missing: install the package {package}"
    with containers() as ours, peers() as theirs:
        tcp = compared(lambda: tcp_mbit(ours, "far"), lambda: tcp_mbit(theirs, "10.0.5.2"))
        ping = compared(lambda: ping_us(ours, "far"), lambda: ping_us(theirs, "10.0.5.2"))
        redis = compared(lambda: redis_per_second(ours, "far"), lambda: redis_per_second(theirs, "10.0.6.2"))
        lost = lost_in_changes(ours)
    rows = [
        row("TCP, compared with VXLAN in the kernel", "Mbit/s", tcp, 1.0, at_most=False),
        row("ping back to back, compared with VXLAN in the kernel", "us", ping, 1.0, at_most=True),
        row("redis-benchmark SET, compared with plain namespaces", "1/s", redis, 0.9, at_most=False),
        {
            "what": f"lost of {DATAGRAMS:,} datagrams while captures begin and end, {CHANGES} changes",
            "value": lost,
            "unit": "datagrams",
            "target": "0",
            "ok": lost == 0,
        },
    ]
    return {"title": "Containers on two hosts, on the fast path", "rows": rows}
