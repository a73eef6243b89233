"""Generated frames go through Shoal's networks and through Linux's own devices, and the same ones arrive.

The containers a, b and c are on node-1, and d and e on node-2. Their doubles are interfaces in a namespace of
the test, with the same MAC addresses, on what Docker would build for the driver.
"""

import json
import random
import re
import struct
import subprocess
import sys
from collections import Counter
from contextlib import ExitStack, closing, contextmanager
from itertools import count, permutations
from pathlib import Path

import pytest

from shoal.cluster.hosts.host import open_host
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.node.wire import udp
from shoal.node.wire.ipv4 import Packet
from tests.e2e.delay_cluster import LEASE_S, Probe
from tests.e2e.frame_probe import MARK
from tests.e2e.test_trace import shoal
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

PROBE = "-c", Path(__file__).with_name("frame_probe.py").read_text()
HOSTS = {"a": 1, "b": 1, "c": 1, "d": 2, "e": 2}
NETWORKS = {
    # its containers, its MTU, and its options
    "bridge": ("abc", 1500, "-d bridge"),
    "macvlan": ("abde", 1500, "-d macvlan -o parent=eth0"),
    "overlay": ("abde", 1450, "-d overlay --attachable"),
    "flooding": ("abde", 1450, "-d overlay --attachable -o shoal.flood=true"),
}
BLOCKED_PORT = 9
FAULTS = {
    "delay": "delay 1ms --container frames-a",
    "jitter": "delay 1ms --jitter 0.1ms " + " ".join(f"--container frames-{name}" for name in HOSTS),
    "one port": f"loss 100% --container frames-a --direction outgoing --protocol udp --port {BLOCKED_PORT}",
}
CONDITIONS = [
    "fast path",
    "delay",
    "one port",
    pytest.param("jitter", marks=pytest.mark.release),
    "host kernel",
]
"""The kernel applies the plain delay to untagged IP. The last condition lasts as long as the cluster."""
FRAMES = 120
BROADCAST = b"\xff" * 6
numbers = count()


# -- the frames -------------------------------------------------------------------------------------


def generate_tags(rng):
    def tag(kind):
        return struct.pack("!HH", kind, rng.randrange(16) << 12 | rng.choice([0, 1, 100, 4094]))

    kinds = rng.choice([(), (), (), (0x8100,), (0x8100,), (0x88A8,), (0x88A8, 0x8100), (0x8100, 0x8100)])
    return b"".join(map(tag, kinds))


def generate_content(rng, room):
    """Return a type and a payload of at most ``room`` bytes, and whether that is UDP to the blocked port."""
    size = rng.choice([100, rng.randrange(100, room), room])

    def data(header_bytes):
        return (MARK + str(next(numbers)).encode()).ljust(size - header_bytes, b".")

    def datagram(prefix, header_bytes, port):
        ends = prefix + b"\x01", prefix + b"\x02"
        return Packet(*ends, 17, udp.Datagram(7, port, data(header_bytes + 8)).emit(*ends)).emit()

    port = rng.choice([BLOCKED_PORT, 10])
    ipv4 = bytes([198, 18, 0])
    match rng.choice(["ipv4", "ipv6", "arp", "llc", "any", "like ip"]):
        case "ipv4":
            return b"\x08\x00" + datagram(ipv4, 20, port), port == BLOCKED_PORT
        case "ipv6":
            return b"\x86\xdd" + datagram(b"\xfd" + bytes(14), 40, port), port == BLOCKED_PORT
        case "arp":
            question = bytes.fromhex("0001 0800 0604 0001 020000000001 c6120001 000000000000 c6120002")
            return b"\x08\x06" + question + data(len(question)), False
        case "llc":
            return size.to_bytes(2) + rng.choice([b"\x42\x42\x03", b"\xfe\xfe\x03"]) + data(3), False
        case "like ip":
            return b"\x88\xb6" + datagram(ipv4, 20, BLOCKED_PORT), False
    return rng.choice([0x88B5, 0x88CC, 0x8847, 0x9100, rng.randrange(0x9200, 0x10000)]).to_bytes(2) + data(
        0
    ), False


def generate_addresses(rng, network, sender, macs, foreign):
    """Return a destination and a source. If a bridge learns from a frame, its arrival can be awaited."""
    own, others = macs[sender], [mac for name, mac in macs.items() if name != sender]
    match rng.choice(["own"] * 6 + ["foreign"] * 2 + ["odd"]):
        case "foreign":
            return rng.choice([BROADCAST, *others]), rng.choice(foreign)
        case "odd" if network == "bridge":  # another container's, or one that no station can have
            return BROADCAST, rng.choice([*others, bytes(6), b"\x03" + bytes(5)])
    link_local = bytes.fromhex("0180c20000") + bytes([rng.choice([0, 0, 1, 2, 3, 0x0E, 0x0F, 0x10, 0x14])])
    groups = [BROADCAST, link_local, link_local, bytes.fromhex("09002b000005")]
    # Shoal must learn on macvlan, because it cannot see which addresses a container gives its devices.
    unknown = [b"\x06" + rng.randbytes(5)] if network == "macvlan" else foreign
    return rng.choice(rng.choice([groups, others, others, unknown])), own


# -- Linux's devices --------------------------------------------------------------------------------


def bridge_commands(name):
    return [f"ip link add {name} up type bridge mcast_snooping 0"]


def linux_commands(network, macs, mtu):
    """Return the commands that build a network as Docker does, in a namespace with IPv6 off."""
    lines = [*bridge_commands("br1"), *bridge_commands("br2")]
    if network == "macvlan":
        for host in (1, 2):
            lines += [f"ip link add eth{host} up type veth peer name cable{host}"]
            lines += [f"ip link set cable{host} master br1 up"]
        for name, mac in macs.items():
            device = f"link eth{HOSTS[name]} name in-{name} address {mac.hex(':')}"
            lines += [
                f"ip link add {device} type macvlan mode bridge",
                f"ip link set in-{name} allmulticast on up",
            ]
        return lines
    for name, mac in macs.items():
        lines += [
            f"ip link add in-{name} address {mac.hex(':')} mtu {mtu} up type veth peer out-{name} mtu {mtu}"
        ]
        lines += [f"ip link set out-{name} master br{HOSTS[name]} up"]
    if network == "bridge":
        return lines
    # The two ends of a tunnel need a namespace each for their sockets.
    lines += ["mount -t tmpfs none /run", "ip netns add host1", "ip netns add host2"]
    lines += ["ip link add cable netns host1 type veth peer name cable netns host2"]
    for host, peer in permutations((1, 2)):
        ip, tunnel = f"ip -n host{host}", f"vxlan{host}"
        lines += [f"{ip} address add 10.0.0.{host}/24 dev cable", f"{ip} link set cable up"]
        lines += [f"{ip} link add {tunnel} mtu {mtu} type vxlan id 7 dstport 4789"]
        lines += [f"{ip} link set {tunnel} netns $$", f"ip link set {tunnel} master br{host} up"]
        remote = [mac for name, mac in macs.items() if HOSTS[name] == peer]
        for mac in remote + [bytes(6)] * (network == "flooding"):
            lines += [f"bridge fdb add {mac.hex(':')} dev {tunnel} dst 10.0.0.{peer} self permanent"]
    return lines


@contextmanager
def start_probe(*python):
    with subprocess.Popen(
        [*python, *PROBE], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            yield Probe(process)
        finally:
            process.kill()


@contextmanager
def linux_network(network, macs, mtu):
    without_ipv6 = "echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6"
    script = "\n".join([without_ipv6, *linux_commands(network, macs, mtu), 'exec "$@"'])
    with start_probe(
        "unshare", "--map-root-user", "--net", "--mount", "sh", "-ec", script, "-", sys.executable
    ) as probe:
        yield Stations(dict.fromkeys(macs, probe), macs)


class Stations:
    """The interfaces on one network."""

    def __init__(self, probes, macs):
        self._probes, self._macs = probes, {name: mac.hex(":") for name, mac in macs.items()}
        self.arrived = Counter()
        for name, mac in self._macs.items():
            probes[name].listen(mac)

    def send(self, sender, frame):
        self._probes[sender].send(self._macs[sender], frame.hex())

    def receive(self, name, wait_s=0):
        frames = self._probes[name].receive(self._macs[name], wait_s)
        self.arrived.update((name, frame) for frame in frames)
        return frames

    def receive_everywhere(self, wait_s=0):
        return [(name, frame) for name in self._macs for frame in self.receive(name, wait_s)]

    def wait_for(self, arrivals):
        for name, frame in arrivals:
            while (name, frame) not in self.arrived:
                assert self.receive(name, TIMEOUT_S), f"{name} lacks {frame[:100]}, {len(frame) // 2} bytes"


# -- Shoal's ----------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def cluster(lab_home, crun, namespaces):
    yield start(ClusterOptions(name="frames", nodes=2, lease_s=LEASE_S, broker=""), lambda _: None)
    delete("frames")


@pytest.fixture(scope="module")
def docker(cluster, docker_at):
    def run(host, line):
        done = docker_at(cluster.node_by_name(f"node-{host}").config.socket_path, *line.split())
        assert done.code == 0, done
        return done.out

    return run


@pytest.fixture(scope="module")
def containers(cluster, docker, docker_cli):
    """Yield the probe of each container, and the MAC addresses on each network."""
    with ExitStack() as stack:
        for place, (network, (_, _, options)) in enumerate(NETWORKS.items()):
            for host in (1, 2) if network == "macvlan" else (1,):
                block = f"--ip-range 10.213.{place}.{64 * host}/26" if network == "macvlan" else ""
                docker(
                    host, f"network create {options} --subnet 10.213.{place}.0/24 {block} frames-{network}"
                )
        probes, macs = {}, {network: {} for network in NETWORKS}
        for name, host in HOSTS.items():
            joined = [network for network, (members, _, _) in NETWORKS.items() if name in members]
            options = " ".join(f"--network frames-{network}" for network in joined)
            options += " --sysctl net.ipv4.ip_forward=0 --stop-signal KILL"
            docker(host, f"run -d --name frames-{name} {options} python sleep 100000")
            shown = json.loads(docker(host, f"inspect frames-{name}"))[0]["NetworkSettings"]["Networks"]
            for network in joined:
                macs[network][name] = bytes.fromhex(shown[f"frames-{network}"]["MacAddress"].replace(":", ""))
            socket = f"--host=unix://{cluster.node_by_name(f'node-{host}').config.socket_path}"
            probes[name] = stack.enter_context(
                start_probe(docker_cli, socket, "exec", "-i", f"frames-{name}", "python")
            )
        yield probes, macs


@pytest.fixture(scope="module", params=CONDITIONS)
def condition(request, cluster, docker, containers):
    if line := FAULTS.get(request.param):
        done = shoal("chaos", *line.split(), "--for", "10m", "--name", cluster.name)
        assert done.returncode == 0, done.stderr
    elif request.param == "host kernel":
        docker(1, "run -d --network host --cap-add NET_ADMIN --stop-signal KILL host sleep 100000")
    yield request.param
    if line:
        assert shoal("chaos", "heal", "--name", cluster.name).returncode == 0


def counted(cluster, pattern):
    """Return the sum of the metrics that match, over the two hosts."""
    total = 0
    for name in ("node-1", "node-2"):
        with closing(open_host(cluster, name)) as host:
            total += sum(map(float, re.findall(rf"(?m)^shoal_{pattern} (\S+)$", host.logs.read_metrics())))
    return total


@pytest.mark.parametrize("network", NETWORKS)
def test_the_same_frames_arrive_as_on_linux(cluster, containers, condition, network):
    rng, mtu = random.Random(f"{network} {condition}"), NETWORKS[network][1]
    probes, macs = containers[0], containers[1][network]
    foreign = [b"\x06" + rng.randbytes(5) for _ in range(3)]
    ours = Stations(probes, macs)
    if network == "bridge":  # an earlier test may have left an address at another container's port
        for sender, own in macs.items():
            frame = BROADCAST + own + b"\x88\xb5" + MARK
            ours.send(sender, frame)
            ours.wait_for((name, frame.hex()) for name in macs if name != sender)
    with linux_network(network, macs, mtu) as linux:

        def greet():
            """Let each bridge learn all stations. This also waits for the frames that were sent before."""
            for sender, receiver in permutations(macs, 2):
                frame = macs[receiver] + macs[sender] + b"\x88\xb5" + MARK + str(next(numbers)).encode()
                for stations in (linux, ours):
                    stations.send(sender, frame)
                    stations.wait_for([(receiver, frame.hex())])

        def has_greeted_in_kernel():
            before = counted(cluster, r'frames_total{stage="direct"}')
            greet()
            return counted(cluster, r'frames_total{stage="direct"}') > before

        if condition == "fast path" and network != "macvlan":
            wait_until(has_greeted_in_kernel, why="the frames do not take the fast path")
        greet()
        for stations in (linux, ours):
            stations.receive_everywhere()
            stations.arrived.clear()
        link_local = r'drops_total{.*"link_local".*}'
        kept = counted(cluster, link_local)
        for _ in range(FRAMES):
            sender, tags = rng.choice(list(macs)), generate_tags(rng)
            destination, source = generate_addresses(rng, network, sender, macs, foreign)
            # A packet socket may exceed the MTU by one tag of 802.1Q.
            content, is_blocked = generate_content(rng, mtu - len(tags) + 4 * tags.startswith(b"\x81"))
            frame = destination + source + tags + content
            ours.send(sender, frame)
            if is_blocked and (condition, sender) == ("one port", "a"):
                continue
            kept += destination.startswith(b"\x01\x80\xc2") and 1 <= destination[5] <= 0x0F
            linux.send(sender, frame)
            ours.wait_for(linux.receive_everywhere())
        # Linux's macvlan floods in a thread of its own.
        ours.wait_for(linux.receive_everywhere(0.1))
        wait_until(lambda: counted(cluster, link_local) == kept, why="link-local frames are not counted")
        ours.receive_everywhere(0.05)
        assert ours.arrived == linux.arrived
        assert len(linux.arrived) > FRAMES / 2
