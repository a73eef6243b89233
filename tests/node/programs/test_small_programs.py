"""The small programs: what they print, what they refuse."""

import asyncio
import re

import pytest

from shoal.engines.simulator.world import World
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import NetworkSpec
from shoal.node.programs.applets import PROGRAMS
from shoal.node.programs.options import REAL_ONES
from shoal.node.runtime.signals import SIGINT
from tests.node.programs.containers import log_of
from tests.node.programs.test_shell import sh
from tests.shoal.engines.simulator.play import Outcome, overlay, play, run, settle, start

TAKE_ANYTHING = ("true", ":", "false", "echo", "hello", "test", "[", "docker-entrypoint.sh", "busybox")


def test_every_program_refuses_an_option_that_it_does_not_know() -> None:
    outcomes: dict[str, Outcome] = {}

    async def scenario(world: World) -> None:
        for name in set(PROGRAMS) - set(TAKE_ANYTHING):
            async with asyncio.timeout(5):
                outcomes[name] = await run(world, "node-1", "none", name, "-Y", "1")

    play(scenario, nodes=1, swarm=False)
    for name, outcome in outcomes.items():
        small = name.removeprefix("/")
        assert outcome.code == 2, name
        assert re.fullmatch(
            rf"{small}: .*-Y.* is not known to this stub of {small}: {REAL_ONES}\n", outcome.text
        )


@pytest.mark.parametrize(
    ("command", "output"),
    [
        ("grep -ci 'AB*' /f", "2\n"),
        ("grep -v a /f", "B\nc+\n"),
        ("grep '\\(b\\|c\\)+' /f; echo $?", "c+\n0\n"),
        ("grep -E '(b|c)+$' /f", "ab\n"),
        ("grep -q nosuch /f || echo none", "none\n"),
        ("grep '[' /f; echo $?", "grep: missing ]: [\n2\n"),
        ("head -n 2 /f", "ab\nB\n"),
        ("head -c 4 /f | wc -c", "4\n"),
        ("wc -l </f; wc -l /f", "4\n4 /f\n"),
        ("mkdir -p /a/b; touch /a/x; ls /a; rm -r /a; ls /a", "b\nx\nls: /a: No such file or directory\n"),
        ("rm /tmp", "rm: '/tmp' is a directory\n"),
        ("[ 10 -gt 9 ] && [ ! -d /f ] && [ -f /f ] && test a != b && echo all", "all\n"),
        ("test -1 -lt 0 && [ -2 -lt -1 ] && [ +3 -eq 3 ] && [ ! 1 -eq -1 ] && echo signs", "signs\n"),
        ("id; id -u; whoami", "uid=0(root) gid=0(root) groups=0(root)\n0\nroot\n"),
        ("timeout 2 echo quick; timeout 1 sleep 5; echo $?", "quick\nTerminated\n143\n"),
        ("timeout 1 nosuch; echo $?", "timeout: can't execute 'nosuch': No such file or directory\n127\n"),
        ("date", "Thu Jan  1 00:00:01 UTC 2026\n"),
        ("env | grep HOME", "HOME=/root\n"),
        ("ps", "PID   USER     TIME  COMMAND\n    1 root      0:00 sh -c .*\n    6 root      0:00 ps\n"),
    ],
)
def test_what_they_print(command: str, output: str) -> None:
    said = sh(f"for line in ab B c+ a; do echo $line; done >/f; {command}").text
    assert said == output or (command == "ps" and re.fullmatch(output, said)), said


def test_ping_prints_replies_and_sums_up() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        address = await start(world, "node-1", "web", "app")
        done = await run(world, "node-2", "app", "ping", "-c", "2", "web")
        lines = done.text.splitlines()
        assert done.code == 0
        assert lines[0] == f"PING web ({address}): 56 data bytes"
        for sequence in (0, 1):
            form = rf"64 bytes from {re.escape(address)}: seq={sequence} ttl=64 time=\d+\.\d{{3}} ms"
            assert re.fullmatch(form, lines[1 + sequence])
        assert lines[3:6] == [
            "",
            "--- web ping statistics ---",
            "2 packets transmitted, 2 packets received, 0% packet loss",
        ]
        assert re.fullmatch(r"round-trip min/avg/max = \d+\.\d{3}/\d+\.\d{3}/\d+\.\d{3} ms", lines[6])
        await start(world, "node-2", "steady", "app", "ping", "-q", "web")
        await settle(world, 2.5)
        await world.running_agent("node-2").containers.kill("steady", SIGINT)
        await settle(world, 0.1)
        assert "3 packets transmitted, 3 packets received" in await log_of(world, "node-2", "steady")

    play(scenario)


def test_ping_says_what_is_wrong() -> None:
    async def scenario(world: World) -> None:
        await world.running_agent("node-1").controller.create(NetworkSpec(name="mine"))
        unknown = await run(world, "node-1", "mine", "ping", "-c", "1", "nosuch")
        assert (unknown.code, unknown.text) == (1, "ping: bad address 'nosuch'\n")
        silent = await run(world, "node-1", "mine", "ping", "-c", "1", "172.18.0.99")
        assert silent.code == 1
        assert "1 packets transmitted, 0 packets received, 100% packet loss" in silent.text
        nowhere = await run(world, "node-1", "none", "ping", "-c", "1", "10.0.0.1")
        assert (nowhere.code, nowhere.text.splitlines()[-1]) == (1, "ping: sendto: Network is unreachable")
        whole = await run(world, "node-1", "mine", "ping", "-c", "1", "-s", "3000", "172.18.0.1")
        assert whole.code == 0, "too large for one packet, but it may be cut up"

    play(scenario, nodes=1, swarm=False)


def test_nslookup_forwards_and_back() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        address = await start(world, "node-1", "web", "app")
        found = await run(world, "node-2", "app", "nslookup", "web")
        assert found.text.startswith(
            "Server:\t\t127.0.0.11\nAddress:\t127.0.0.11:53\n\nNon-authoritative answer:\n"
        )
        assert f"Name:\tweb\nAddress: {address}\n" in found.text
        back = await run(world, "node-2", "app", "nslookup", address)
        assert "name = web.app\n" in back.text
        missing = await run(world, "node-2", "app", "nslookup", "nosuch")
        assert missing.code == 1
        assert "** server can't find nosuch: NXDOMAIN\n" in missing.text

    play(scenario)


def test_ip_shows_the_sandbox() -> None:
    async def scenario(world: World) -> None:
        await world.running_agent("node-1").controller.create(NetworkSpec(name="mine"))

        async def shown(*words: str) -> str:
            return (await run(world, "node-1", "mine", *words)).text

        assert "    inet 127.0.0.1/8 scope host lo\n" in await shown("ip", "addr")
        interface = await shown("ip", "addr", "show", "eth0")
        assert interface.startswith("2: eth0: ")
        assert "<BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1500 " in interface
        assert "    inet 172.18.0.2/16 brd 172.18.255.255 scope global eth0\n" in interface
        assert [line.split() for line in (await shown("ip", "-br", "a")).splitlines()][1][1:] == [
            "UP",
            "172.18.0.2/16",
        ]
        assert (await shown("ip", "route")).splitlines() == [
            "default via 172.18.0.1 dev eth0 ",
            "172.18.0.0/16 dev eth0 proto kernel scope link src 172.18.0.2 ",
        ]
        assert (
            await shown("ip", "route", "get", "1.1.1.1")
            == "1.1.1.1 via 172.18.0.1 dev eth0 src 172.18.0.2 \n"
        )
        assert (await shown("getent", "hosts", "localhost")).split() == ["127.0.0.1", "localhost"]
        neighbors = await shown("sh", "-c", "ping -c1 172.18.0.1 > /dev/null; ip neigh")
        assert re.fullmatch(r"172\.18\.0\.1 dev eth0 lladdr [0-9a-f:]{17} REACHABLE \n", neighbors)
        for change in (("link", "add", "type", "dummy"), ("route", "flush", "all")):
            assert REAL_ONES in await shown("ip", *change)

    play(scenario, nodes=1, swarm=False)


def test_the_way_to_another_host_leads_through_the_own_bridge() -> None:
    async def scenario(world: World) -> None:
        done = await run(world, "node-1", "bridge", "traceroute", "-n", "192.168.65.3")
        assert done.code == 0
        first, *hops = done.text.splitlines()
        assert first == "traceroute to 192.168.65.3 (192.168.65.3), 30 hops max, 46 byte packets"
        times = r"(  \d+\.\d{3} ms){3}"
        assert len(hops) == 2
        assert re.fullmatch(rf" 1  172\.17\.0\.1{times}", hops[0])
        assert re.fullmatch(rf" 2  192\.168\.65\.3{times}", hops[1])
        nobody = await run(world, "node-1", "bridge", "traceroute", "-m", "2", "-w", "1", "192.168.65.77")
        assert nobody.text.splitlines()[2].startswith(" 2")

    play(scenario, nodes=2)


def test_netcats_talk_over_tcp_and_udp() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        both_ways = "echo from the server | nc -l -p 7 > /heard; cat /heard"
        await start(world, "node-1", "tcp", "app", "sh", "-c", both_ways)
        await start(world, "node-1", "udp", "app", "nc", "-u", "-l", "-k", "7")
        said = await run(world, "node-2", "app", "sh", "-c", "echo from the client | nc tcp 7")
        assert said == Outcome(0, "from the server\n")
        for text in ("one", "two"):
            await run(world, "node-2", "app", "sh", "-c", f"echo {text} | nc -u -p 5000 -w 1 udp 7")
        assert await log_of(world, "node-1", "tcp") == "from the client\n"
        assert await log_of(world, "node-1", "udp") == "one\ntwo\n"
        refused = await run(world, "node-2", "app", "nc", "-z", "udp", "7")
        assert refused.code == 1
        assert refused.text.endswith(":7): Connection refused\n")

    play(scenario)


def test_the_files_of_a_container_name_what_it_is() -> None:
    async def scenario(world: World) -> None:
        await world.running_agent("node-1").controller.create(NetworkSpec(name="mine"))
        files = "cat /etc/hostname /etc/hosts /etc/resolv.conf"
        shown = (await run(world, "node-1", "mine", "sh", "-c", f"hostname; {files}; hostname -i")).text
        name = shown.splitlines()[0]
        assert re.fullmatch("[0-9a-f]{12}", name)
        assert shown.splitlines()[1] == name
        assert f"172.18.0.2\t{name}\n" in shown
        assert "nameserver 127.0.0.11\n" in shown
        assert shown.endswith("\n172.18.0.2\n")

    play(scenario, nodes=1, swarm=False)


def test_hello_world_greets() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        identity, _ = await agent.containers.create("hail", ContainerSpec(image="hello-world"))
        await agent.containers.start(identity)
        await settle(world, 0.1)
        assert "Hello from Shoal!" in await log_of(world, "node-1", "hail")

    play(scenario, nodes=1, swarm=False)
