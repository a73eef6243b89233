"""What real containers see of their network in the kernel: ::1, sysctls, and the host's bridges."""

import re
from pathlib import Path

import pytest

pytestmark = pytest.mark.long

SYSCTLS = "com.docker.network.endpoint.sysctls"


def test_a_container_has_the_ipv6_loopback_address_and_no_other(real) -> None:
    shown = real("node-1", "run", "--rm", "alpine", "ip", "-o", "address").out
    expected = ["::1/128"] if Path("/proc/net/if_inet6").exists() else []
    assert re.findall(r"inet6 (\S+)", shown) == expected


def test_the_host_network_shows_bridges_and_veths_as_they_come_and_go(real) -> None:
    def host(*words: str) -> str:
        return real("node-2", "exec", "kn-host", *words).out

    real("node-2", "run", "-d", "--name", "kn-host", "--network", "host", "alpine", "sleep", "1000")
    options = ("--subnet", "10.213.0.0/24", "-o", "com.docker.network.bridge.name=kn0")
    assert real("node-2", "network", "create", *options, "kn").code == 0
    try:
        real("node-2", "run", "-d", "--name", "kn-one", "--network", "none", "alpine", "sleep", "1000")
        real("node-2", "network", "disconnect", "none", "kn-one")
        wrong = f"{SYSCTLS}=net.ipv4.conf.IFNAME.nothing=1"
        refused = real("node-2", "network", "connect", "--driver-opt", wrong, "kn", "kn-one")
        assert "/proc/sys/net/ipv4/conf/eth0/nothing is not a sysctl file" in refused.err
        right = f"{SYSCTLS}=net.ipv4.conf.IFNAME.arp_ignore=2"
        assert real("node-2", "network", "connect", "--driver-opt", right, "kn", "kn-one").code == 0
        assert real("node-2", "exec", "kn-one", "cat", "/proc/sys/net/ipv4/conf/eth0/arp_ignore").out == "2\n"
        assert "inet 10.213.0.1/24" in host("ip", "address", "show", "kn0")
        assert len(re.findall(r": veth\w+@.* master kn0 ", host("ip", "-o", "link"))) == 1
        assert "ttl=64" in host("ping", "-c", "1", "-W", "20", "10.213.0.2")
        assert "dev kn0" in host("ip", "route", "get", "10.213.0.2")
        assert "refused" in real("node-2", "exec", "kn-host", "nslookup", "x", "10.213.0.2").err, (
            "UDP arrives"
        )
        other_end = real("node-2", "exec", "kn-one", "cat", "/sys/class/net/eth0/iflink").out.strip()
        assert re.search(rf"(?m)^{other_end}: veth\w+@.* master kn0 ", host("ip", "-o", "link"))
        real("node-2", "rm", "-f", "kn-one")
        real("node-2", "network", "rm", "kn")
        assert "kn0" not in host("ip", "-o", "link")
    finally:
        real("node-2", "rm", "-f", "kn-host", "kn-one")
