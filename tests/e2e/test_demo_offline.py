"""The demo sends nothing out. It runs in a network namespace whose default route leads to a packet socket."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.node.builtin_images.programs import find_installed_program
from shoal.system.advice.packages import install_command

NETWORK = """
set -e
ip link set lo up
ip link add out type veth peer name watched
ip address add 192.0.2.2/24 dev out
ip link set out arp off up; ip link set watched up
ip route add default via 192.0.2.1
echo nameserver 192.0.2.53 >resolv.conf; mount --bind resolv.conf /etc/resolv.conf
for program in $HIDDEN; do mount --bind resolv.conf "$program"; done
exec "$@"
"""
WATCH = """
import socket, subprocess, sys
watcher = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
watcher.bind(("watched", 0x0800))
code = subprocess.call([sys.executable, "-m", "shoal", "demo"])
socket.socket(type=socket.SOCK_DGRAM).sendto(b"the end", ("192.0.2.99", 9))
while not (packet := watcher.recv(2000)).endswith(b"the end"):
    print("SENT to", socket.inet_ntoa(packet[16:20]), packet[20:120])
sys.exit(code)
"""
"""The last packet shows that the watcher sees what leaves."""
ELSEWHERE = {
    **dict.fromkeys(("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY"), "http://192.0.2.8:3128"),
    "SHOAL_NODE_REGISTRY_MIRROR": "https://192.0.2.9",
}
"""What a user at a university may have set."""


def demo(home: Path, *hidden: str) -> str:
    """Run the demo for a new user, on a machine without these programs. Returns its words on one line."""
    paths = [str(program.path) for name in hidden if (program := find_installed_program(name))]
    own = {"HOME": str(home), "SHOAL_HOME": str(home), "HIDDEN": " ".join(paths), **ELSEWHERE}
    kept = {name: os.environ[name] for name in ("PATH", "SHOAL_TEST_SESSION")}
    alone = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-c", NETWORK, "sh"]
    done = subprocess.run(
        [*alone, sys.executable, "-c", WATCH], cwd=home, env=kept | own, capture_output=True, text=True
    )
    assert [line for line in done.stdout.splitlines() if line.startswith("SENT")] == []
    assert done.returncode == 0, done.stdout + done.stderr
    return " ".join(done.stdout.split())


@pytest.mark.long
def test_the_demo_sends_nothing(tmp_path_factory: pytest.TempPathFactory, namespaces: None) -> None:
    said = demo(tmp_path_factory.mktemp("h"))
    assert "it is the Python that runs this tour" in said
    assert "3 packets received" in said
    assert [detail for detail in ("ping statistics", "valid_lft", "ARP who has") if detail in said] == []


@pytest.mark.parametrize(
    ("program", "package"),
    [("nginx", "nginx"), ("busybox", "busybox-static")],
)
@pytest.mark.release
def test_it_names_a_missing_package_and_downloads_nothing(
    program: str, package: str, tmp_path_factory: pytest.TempPathFactory, namespaces: None
) -> None:
    said = demo(tmp_path_factory.mktemp("h"), program)
    assert "has only stubs in this tour." in said
    assert f"it needs {program}" in said
    assert install_command(package) in said
