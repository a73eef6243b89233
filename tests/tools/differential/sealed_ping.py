"""Checks that a real engine's container answers a ping that Shoal's code has sealed.

It follows the script swarm-encrypted, on the real engines' own cable. The ping claims to be from near on
node-1, so far on node-2 sends its answer there, and near's kernel counts it.
"""

import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from socket import inet_aton

from shoal.node.datapath.encryption import Encryption
from shoal.node.model.address import mac_from_ipv4
from shoal.node.model.encryption import FIRST_TAGS, KeyRing, OverlayEncryptionKey
from shoal.node.wire import esp, ethernet, icmp, ipv4, vxlan
from tests.tools.differential.play import Player

SCRIPT = "swarm-encrypted"
HOSTS = "192.168.65.2", "192.168.65.3"
CONTAINERS = inet_aton("10.77.0.10"), inet_aton("10.77.0.20")
DATA_PORT = 7789
ANSWER_S = 30.0
_SEND = (
    "import socket, sys; socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)"
    ".sendto(sys.stdin.buffer.read(), (sys.argv[1], 0))"
)


class NoAnswer(Exception):
    """The real engines did not understand Shoal's packet."""


def check(real: Player) -> None:
    """Send the ping, and wait for its answer. Raises NoAnswer."""
    key = _key(real)
    encryption = Encryption(HOSTS[0], random.SystemRandom())
    encryption.set_key_ring(KeyRing((key, key, key)))
    options = real.run("docker network inspect -f {{.Options}} safe")[1]
    vni = int(re.findall(r"vxlanid_list:(\d+)", options)[0])
    ping = ipv4.Packet(*CONTAINERS, ipv4.PROTOCOL_ICMP, icmp.Echo(True, 7, 1, b"from Shoal").emit())
    frame = ethernet.emit(*map(mac_from_ipv4, reversed(CONTAINERS)), ethernet.TYPE_IPV4, ping.emit())
    labelled = encryption.encrypt_datagram(HOSTS[1], 0, vxlan.header(vni) + frame, DATA_PORT)
    assert isinstance(labelled, bytes)
    packet = ipv4.Packet(*map(inet_aton, HOSTS), esp.PROTOCOL, labelled[esp.LABEL_BYTES :]).emit()
    before, deadline = _answers(real), time.monotonic() + ANSWER_S
    subprocess.run([*real.way(1).before, sys.executable, "-c", _SEND, HOSTS[1]], input=packet, check=True)
    while _answers(real) == before:
        if time.monotonic() > deadline:
            raise NoAnswer("a real container does not answer a ping that Shoal has sealed")


def _key(real: Player) -> OverlayEncryptionKey:
    """Return a key with which node-2 receives from node-1. Its tag is the one that gives the kernel's SPI."""
    _, states, error = _associations(real)
    found = re.search(rf"src {HOSTS[0]} dst {HOSTS[1]}\n.*?spi 0x(\w+).*?aead \S+ 0x(\w{{32}})", states, re.S)
    if found is None:
        raise NoAnswer(f"node-2 has no security association: {error}")
    spi, ends = bytes.fromhex(found[1]), [*map(inet_aton, HOSTS)]
    tag = next((tag for tag in range(FIRST_TAGS + 3) if esp.compute_spi(*ends, tag) == spi), None)
    if tag is None:
        raise NoAnswer(f"no tag gives the engine's SPI {spi.hex()}")
    return OverlayEncryptionKey(tag, bytes.fromhex(found[2]))


def _associations(real: Player) -> tuple[int, str, str]:
    """Run this machine's `ip xfrm state` on node-2, with its libraries: BusyBox's ip lacks that command."""
    program = shutil.which("ip") or "ip"
    needed = re.findall(r"/\S+", subprocess.check_output(["ldd", program], text=True))
    loader = next(Path(path).name for path in needed if "/ld-" in path)
    command = f"/ip/{loader} --library-path /ip /ip/ip xfrm state"
    with tempfile.TemporaryDirectory() as folder:
        for path in (program, *needed):
            shutil.copy(path, folder)
        real.run(f"docker create --name xfrm --privileged --network host alpine {command}", host=2)
        real.run(f"docker cp {folder} xfrm:/ip", host=2)
    return real.run("docker start --attach xfrm", host=2)


def _answers(real: Player) -> int:
    """Return how many echo replies near has received."""
    lines = real.run("docker exec near grep ^Icmp: /proc/net/snmp")[1].splitlines()
    return int(dict(zip(*map(str.split, lines), strict=True))["InEchoReps"])
