"""The links of real containers go down with their carrier: by a fault, and from either end of a veth."""

import subprocess
import tempfile
from pathlib import Path

import pytest

from tests.node.images.terminal import Terminal
from tests.support.session import need_command
from tests.support.sources import ROOT
from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import warm_shoal

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]

WORDS = f"""
soon() {{
  local end=$((SECONDS + {TIMEOUT_S:.0f}))
  until "$@"; do ((SECONDS < end)) || return 1; sleep 0.2; done
}}
db() {{ on node-2 exec db "$@"; }}
pings() {{ on node-2 exec web ping -c 1 -W 1 10.78.0.20; }}
carrier() {{ [ "$(db cat /sys/class/net/eth0/carrier)" = "$1" ]; }}
veth() {{
  index=$(db cat /sys/class/net/eth0/iflink)
  on node-2 exec "$1" ip -o link | awk -F'[:@ ]+' -v i="$index" '$1 == i {{print $2}}'
}}
shows() {{ on node-2 exec "$1" ip -o link show "$2" | grep -- "$3"; }}
"""
SET_UP = """
on node-2 network create --subnet 10.78.0.0/24 lab
on node-2 run -d --name db --network lab --ip 10.78.0.20 --cap-add NET_ADMIN --init alpine sleep 999
on node-2 run -d --name web --network lab alpine sleep 999
soon pings
"""


@pytest.fixture(scope="module")
def shell(docker_cli, crun):
    need_command("nft", "nftables")
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        terminal = Terminal(Path(name))
        terminal("shoal up -d --nodes 2 --no-broker")
        try:
            if refusal := terminal('said=$(on node-2 run --rm host true 2>&1) || echo "$said"'):
                pytest.skip(refusal)
            terminal(WORDS + SET_UP)
            yield lambda script: terminal(WORDS + script)
        finally:
            terminal("shoal down")


def test_a_fault_takes_the_carrier_also_after_a_restart_and_frames_are_counted(shell):
    shell("pings; pings; shoal chaos link-down --container db --network lab --for 5m; carrier 0; fails pings")
    assert "10.78.0.20/24" in shell("db ip address")
    assert "default via 10.78.0.1" in shell("db ip route")
    assert "port_down" in shell("shoal drops")
    assert "link down at db" in shell("shoal trace node-2/web 10.78.0.20 2>&1 || true")
    shell("on node-2 restart db; carrier 0; shoal chaos heal; carrier 1; soon pings")
    assert "has no link to bridge" in shell(
        "shoal chaos link-down --container db --network bridge; shoal chaos heal"
    )


def test_the_host_sees_a_container_set_its_interface_down(shell):
    shell("on node-2 run -d --name viewer --network host --init host sleep 999")
    assert "has no link of its own" in shell("fails shoal chaos link-down --container viewer")
    shell(
        "name=$(veth viewer); shows viewer $name LOWER_UP\n"
        "db ip link set eth0 down; soon shows viewer $name NO-CARRIER\n"
        "db ip link set eth0 up; soon shows viewer $name LOWER_UP; soon pings"
    )


def test_the_veth_of_the_host_and_a_fault_each_hold_the_link_down(shell):
    shell(
        "on node-2 run -d --name admin --network host --cap-add NET_ADMIN --init host sleep 999\n"
        "name=$(veth admin); set_veth() { on node-2 exec admin ip link set $name $1; }\n"
        "set_veth down; soon carrier 0; fails pings\n"
        "shoal chaos link-down --container db --for 5m; shoal chaos heal; carrier 0\n"
        "shoal chaos link-down --container db --for 5m; set_veth up\n"
        "shows admin $name NO-CARRIER; carrier 0\n"
        "shoal chaos heal; soon carrier 1; soon shows admin $name LOWER_UP; soon pings"
    )


def test_real_routers_find_another_way_long_before_their_dead_interval(guest_kernel, lab_home):
    """The times of the example count here, on virtual time. test_live_scenarios.py plays it live."""
    need_command("bird", "bird2")
    command = [warm_shoal(), "sim", "--guest", str(ROOT / "examples/routers/ospf.yaml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "touched 1 link" in done.stdout + done.stderr
