"""Real containers on a bridge with IPv6: the kernel's view, names, and ports from near and far."""

import contextlib
import json
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long


def test_real_containers_use_ipv6(real) -> None:
    def client_seen(node: str, url: str) -> str:
        page = real(node, "run", "--rm", "--network", "v6", "alpine", "wget", "-qO-", url).out
        return page.partition("RemoteAddr: ")[2].partition("]")[0]

    def from_machine(url: str) -> str:
        with (
            contextlib.suppress(OSError),
            build_opener(ProxyHandler({})).open(url, timeout=TIMEOUT_S) as answer,
        ):
            return answer.read().decode()
        return ""

    real("node-1", "network", "create", "--ipv6", "--subnet", "fd00:61::/64", "v6")
    only_ipv6 = ("--ipv6", "-o", "com.docker.network.enable_ipv4=false")  # --ipv4=false needs docker 28
    assert real("node-2", "network", "create", *only_ipv6, "v6").code == 0
    try:
        options = ("--network", "v6", "--ip6", "fd00:61::80", "--link-local-ip", "fe80::80", "-p", "80")
        assert real("node-1", "run", "-d", "--name", "v6-web", *options, "traefik/whoami").code == 0
        shown = json.loads(real("node-1", "inspect", "v6-web").out)[0]["NetworkSettings"]
        port = shown["Ports"]["80/tcp"][1]["HostPort"]
        wait_until(lambda: "RemoteAddr: [fd00:61::1]" in from_machine(f"http://[::1]:{port}"))
        assert "RemoteAddr: 172." in from_machine(f"http://127.0.0.1:{port}")
        assert client_seen("node-1", "http://[fd00:61::80]") == "[fd00:61::2"
        far = client_seen("node-2", f"http://[fd00:5ea::192:168:65:2]:{port}")
        assert far == "[fd00:5ea::192:168:65:3"
        script = "ip -6 address; ip -6 route; nslookup -type=AAAA v6-web"
        seen = real(
            "node-1", "run", "--rm", "--network", "container:v6-web", "alpine", "sh", "-c", script
        ).out
        assert "inet6 fe80::80/64" in seen
        assert "default via fd00:61::1 dev eth0" in seen
        assert "Address: fd00:61::80" in seen
    finally:
        real("node-1", "rm", "-f", "v6-web")
        for node in ("node-1", "node-2"):
            real(node, "network", "rm", "v6")
