"""The usual spellings of commands do what they do in BusyBox 1.35. Only what a stub lacks is a gap."""

import pytest

from tests.node.programs.test_routing import shell
from tests.shoal.engines.simulator.play import play

HOP = "172.17.0.9"


def typed(command: str, **who: object) -> tuple[str, str]:
    """Return what a container prints, and the gaps that the simulator reports."""
    found = []

    async def scenario(world):
        found.append((await shell(world, "bridge", command, **who), "\n".join(map(str, world.log.gaps))))

    play(scenario, nodes=1, swarm=False)
    return found[0]


@pytest.mark.parametrize(
    "command",
    [
        f"route add -net 10.2.0.0 netmask 255.255.0.0 gw {HOP}",
        f"/sbin/route -n add -net 10.2.0.0/16 gateway {HOP} metric 5 eth0",
        f"route add -host 10.2.0.1 gw {HOP} dev eth0",
        f"route add default gw {HOP}",
        f"route del default && ip r a 0/0 v {HOP} d eth0",
        f"ip -f inet ro append 10.2/16 via {HOP} dev eth0 onlink",
        f"ip r a via {HOP} 10.2.0.0/255.255.0.0 proto static src 172.17.0.2 table main",
        f"ip r a 10.2.0.1 via 172.17.0.8 metric 9; ip r a 10.2.0.1 via {HOP} metric 3",
        f"set -e; until ip r a 10.2.0.1 via {HOP}; do sleep 1; done",
    ],
)
def test_a_route_is_added(command: str) -> None:
    assert typed(f"{command}; ip r g 10.2.0.1") == (f"10.2.0.1 via {HOP} dev eth0 src 172.17.0.2 \n0\n", "")


@pytest.mark.parametrize(
    ("command", "printed"),
    [
        ("route -n", "0.0.0.0         172.17.0.1      0.0.0.0         UG    0      0        0 eth0\n"),
        ("ifconfig", "inet addr:172.17.0.2  Bcast:172.17.255.255  Mask:255.255.0.0\n"),
        ("ifconfig eth0 172.17.0.7 netmask 255.255.0.0 up; ping -c1 172.17.0.1 && ip r l", "src 172.17.0.7"),
        ("ip a a 10.5.0.1/24 dev eth0; ip a s eth0", "inet 10.5.0.1/24"),
        ("ip a d 172.17.0.2/16 dev eth0; ping -c1 172.17.0.1", "unreachable"),
        ("ip link set dev eth0 up mtu 1300; ifconfig eth0", "MTU:1300"),
        ("ip a a fd00::2/64 dev eth0; route -A inet6 add fd01::/64 gw fd00::9; ip -6 r", "via fd00::9"),
        ("echo 0 | tee /proc/sys/net/ipv4/conf/all/forwarding; sysctl net.ipv4.ip_forward", "forward = 0"),
        ("echo 'net.ipv4.ip_forward = 0' >>/etc/sysctl.conf; sysctl -p", "forward = 0"),
        ("cat /proc/sys/net/ipv4/ip_local_port_range", "32768\t60999\n0"),
        ("sysctl net.ipv4.ip_local_port_range", "net.ipv4.ip_local_port_range = 32768\t60999\n0"),
        ("sysctl -n net.ipv4.ip_default_ttl net.core.somaxconn", "64\n4096\n0"),
        ("ls /sys/class/net", "eth0\nlo\n0"),
        ("ip link set eth0 mtu 1300; cd /sys/class/net/eth0 && cat mtu operstate", "1300\nup\n0"),
        ("test -d /sys/class/net/eth0 && test -f /proc/net/dev && echo on; [ -e /sys/class/net/x ]", "on\n1"),
        ("cat /proc/net/route", "eth0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0  "),
        ("ping -c1 172.17.0.1; cat /proc/net/arp", "172.17.0.1       0x1         0x2         "),
        ("ping -c1 127.0.0.1; cat /proc/net/dev", "    lo:     168       2    0    0"),
        ("sh -ce 'false && true; if false; then :; fi; ! true; echo on; false; echo off'", "on\n1\n"),
        (f"route add 10.3.0.0/16 gw {HOP}", "route: netmask 0000ffff and host route conflict\n1"),
        (f"route add -net 10.3.0.0 gw {HOP}", "route: SIOCADDRT: Invalid argument\n1"),
        (f"route add -net 10.3.0.0/16 via {HOP}", "route: usage"),
        ("route add -net 10.3.0.0/16 gw 10.9.0.9", "route: SIOCADDRT: Network is unreachable\n1"),
        (f"ip route add 10.3.0.0/16 gw {HOP}", 'ip: either "to" is duplicate, or "gw" is garbage\n1'),
        ("ip route create 10.3.0.0/16", "ip: invalid argument 'create' to 'ip'\n1"),
        ("sleep forever", "sleep: invalid number 'forever'\n1"),
        ("sh -c 'exec slep 1'", "not found\n127"),
        ("curl web", "not found"),
    ],
)
def test_a_command_works_or_fails_as_the_real_one(command: str, printed: str) -> None:
    output, gaps = typed(command)
    assert (printed in output, gaps) == (True, ""), output


@pytest.mark.parametrize(
    ("command", "named"),
    [
        ("sysctl -w net.ipv4.ip_default_ttl=5", "ip_default_ttl"),
        ("echo 1024 2048 >/proc/sys/net/ipv4/ip_local_port_range", "ip_local_port_range"),
        ("ifconfig eth0 down", "ifconfig does not know down"),
        (f"ip route add 10.3.0.0/16 via {HOP} table 7", "table 7"),
        ("echo 0 >/proc/sys/net/ipv4/conf/all/rp_filter", "rp_filter"),
    ],
)
def test_a_change_that_a_stub_lacks_is_a_gap_only_with_the_right_to_make_it(command: str, named: str) -> None:
    assert named in typed(command)[1]
    assert typed(command, host_config={})[1] == ""
