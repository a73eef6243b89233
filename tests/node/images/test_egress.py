"""Containers reach the internet, and not the machine on which they run."""

import os
import re
from collections.abc import Iterator

import pytest

from tests.node.images.internet import LAPTOP, SERVER
from tests.node.images.making import digest
from tests.node.images.terminal import Terminal

pytestmark = [pytest.mark.slow, pytest.mark.long]
HELLO = f"hello {LAPTOP}"


@pytest.fixture(scope="module")
def ready(laptop: Terminal) -> Iterator[Terminal]:
    """The laptop with a network of each kind, and with web servers at two ports."""
    laptop("""
        docker network create own; docker network create -d overlay --attachable wide
        docker network create -d macvlan --subnet 192.168.65.0/24 --ip-range 192.168.65.128/25 \
            --gateway 192.168.65.1 -o parent=eth0 direct
        mkdir www; echo at home >www/index.html
    """)
    with (
        laptop.start("exec busybox httpd -fp 5000 -h www") as server,
        laptop.start("exec busybox httpd -fp 5001 -h www") as other,
    ):
        laptop("until curl -s localhost:5000 && curl -s localhost:5001; do sleep 0.05; done")
        yield laptop
        server.kill()
        other.kill()


@pytest.mark.parametrize("runtime", ["crun", "simulated"])
@pytest.mark.parametrize("network", ["bridge", "own", "wide", "host", "direct"])
def test_names_tcp_udp_and_pings(ready: Terminal, network: str, runtime: str) -> None:
    script = (
        f"wget -qO- example.com; ping -c1 example.com; nslookup pypi.org {SERVER}; wget -qO- example.com:81"
    )
    said = ready(f"fails docker run --rm --runtime {runtime} --network {network} alpine sh -c '{script}'")
    for words in (HELLO, f"bytes from {SERVER}", f"Address: {SERVER}\n", "Connection refused"):
        assert words in said


def test_much_data_goes_both_ways(ready: Terminal) -> None:
    script = "head -c 5M /dev/urandom >a; curl -sST a example.com/a; curl -sS example.com/a | cmp - a"
    assert ready(f"docker run --rm host sh -ec '{script}'") == ""


def test_nobody_answers_for_a_machine_that_is_not_there(ready: Terminal) -> None:
    assert " 0 packets received" in ready("fails docker run --rm alpine ping -c1 -W1 203.0.113.99")
    assert "unreachable" in ready("fails docker run --rm alpine wget 198.51.100.1")


def test_only_named_ports_of_the_machine_are_reached(ready: Terminal) -> None:
    for options in ("", "--network own", "--add-host host.docker.internal:host-gateway"):
        assert ready(f"docker run --rm {options} alpine wget -qO- host.docker.internal:5000") == "at home"
    for place in (
        "host.docker.internal:5001",
        f"{LAPTOP}:5000",
        "laptop.example.org:5001",
        "169.254.7.7",
    ):
        assert "can't connect" in ready(f"fails docker run --rm alpine wget -qO- {place}")
    assert "--host-port" in ready("shoal drops")


def test_add_downloads_from_the_internet_only(ready: Terminal) -> None:
    def build(source: str) -> str:
        return f"printf 'FROM host\\nADD {source} /got\\nRUN cat /got' | docker build -"

    assert HELLO in ready(build(f"--checksum={digest(f'{HELLO}{os.linesep}'.encode())} https://example.com/"))
    assert "has the checksum" in ready(f"! {build('--checksum=sha256:0 https://example.com/')}")
    for url in ("http://127.0.0.1:5000/", "http://example.com/home"):
        assert "own addresses" in ready(f"! {build(url)}")


def test_faults_and_captures_apply(ready: Terminal, tshark: str) -> None:
    said = ready(f"""
        shoal chaos delay 100ms --on node-1 --for 60s; trap 'shoal chaos heal' EXIT
        shoal capture node-1 --network lan --count 40 -w out.pcapng &
        while docker run --rm alpine ping -c3 -i0.2 {SERVER} && kill -0 $! 2>/dev/null; do :; done
        wait $!
        shoal chaos loss 100% --on node-1 --for 60s; fails docker run --rm alpine ping -c1 -W1 {SERVER}
        on node-2 run --rm alpine wget -qO- example.com
    """)
    assert min(map(float, re.findall(r"time=([\d.]+)", said))) >= 100
    assert "Echo (ping) reply" in ready(f"tshark -r out.pcapng -Y ip.src=={SERVER}")


def test_an_internal_network_has_an_error_message_instead(ready: Terminal) -> None:
    ready("docker network create --internal closed")
    said = ready(f"fails docker run --rm --network closed alpine sh -c 'wget example.com || wget {SERVER}'")
    assert "shoal: example.com is out of reach: all networks of this container are internal" in said
    assert ("bad address" in said, "Network is unreachable" in said) == (True, True)


@pytest.mark.parametrize(
    ("option", "reason"), [("--no-internet --host-port 5000", "--no-internet"), ("--simulated", "graded")]
)
def test_a_cluster_without_the_internet_says_so(ready: Terminal, option: str, reason: str) -> None:
    said = ready(f"""
        shoal up -d --name closed --hosts 1 --no-swarm --no-broker {option} &>/dev/null
        trap 'shoal down --name closed' EXIT; eval "$(shoal env node-1 --name closed)"
        docker network create own; docker run -d --name one --network own alpine sleep 99
        fails docker exec one wget example.com; fails docker exec one wget 8.8.8.8
        fails docker run alpine wget pypi.org
        fails docker exec one wget {SERVER}; fails docker run alpine wget web
    """)
    assert re.findall(rf"shoal: (\S+) is out of reach: .*{reason}", said) == [
        "example.com",
        "8.8.8.8",
        "pypi.org",
    ]


def test_a_pull_replaces_a_built_in_image_and_a_version_is_pulled(laptop: Terminal) -> None:
    laptop("fails docker run --rm busybox ls /original; docker pull busybox")
    laptop("docker run --rm busybox ls /original")
    assert "Pulling from library/redis" in laptop(
        "on node-2 run --rm --entrypoint redis-server redis:7 --version"
    )
    assert "manifest for redis:0 not found" in laptop("fails docker run redis:0")


def test_a_machine_that_binds_to_any_address_still_knows_its_own(ready: Terminal) -> None:
    said = ready(f"""
        switch=/proc/sys/net/ipv4/ip_nonlocal_bind; echo 1 >$switch; ip address add 203.0.113.9/24 dev eth0
        trap 'echo 0 >$switch; ip address del 203.0.113.9/24 dev eth0' EXIT
        docker run --rm alpine wget -qO- example.com
        for own in {LAPTOP} 203.0.113.9; do fails docker run --rm alpine wget -qO- $own:5001; done
    """)
    assert HELLO in said


def test_no_registry_sends_a_host_to_the_machine(ready: Terminal) -> None:
    for name in ("home", "mapped", "six", "token"):
        assert "own addresses" in ready(f"fails docker pull example.com/{name}")
    assert "from HTTPS to plain HTTP" in ready("fails docker pull example.com/plain")


def test_a_refused_connection_to_the_machine_names_the_option(ready: Terminal) -> None:
    for host in ("host.docker.internal", LAPTOP):
        assert "--host-port 5001" in ready(f"fails docker run --rm alpine wget -qO- {host}:5001")
