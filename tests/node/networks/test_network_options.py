"""Every option that a network's driver knows is checked, has its effect, or is refused.

What is refused, and in which words, is what engine 28 says; tests/tools/differential/scripts/options.txt asks
one.
"""

import json
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.node.model.capture import CaptureFilter
from tests.shoal.engines.simulator.play import play, run, settle, start

LABEL = "com.docker.network."
BRIDGE = LABEL + "bridge."
TIMES, INTERVAL_MS = LABEL + "advertise_addr_nmsgs", LABEL + "advertise_addr_ms"


def unreadable(key: str, text: str, reason: str) -> tuple[int, str]:
    return 400, f"failed to parse {key} value: {text} ({reason})"


def no_truth(key: str) -> tuple[int, str]:
    return unreadable(key, "perhaps", 'strconv.ParseBool: parsing "perhaps": invalid syntax')


def no_number(text: str, reason: str = "invalid syntax") -> tuple[int, str]:
    return unreadable(LABEL + "driver.mtu", text, f'strconv.Atoi: parsing "{text}": {reason}')


TIMES_RANGE = f"{TIMES} must be in the range 0 to 3"
INTERVAL_RANGE = f"{INTERVAL_MS} must be in the range 100 to 2000"
ONLY_INTERNAL = 500, "gateway mode 'isolated' can only be used for an internal network"
NO_ROUTE_OUT = 400, "no gateway can be set on an internal bridge network"
AWAY = {"Subnet": "10.79.0.0/24", "AuxiliaryAddresses": {"DefaultGatewayIPv4": "10.79.0.250"}}

REFUSED: list[tuple[dict[str, Any], tuple[int, str]]] = [
    # of every driver
    ({"Options": {TIMES: "9"}}, (500, TIMES_RANGE)),
    ({"Options": {TIMES: "-1"}}, (500, TIMES_RANGE)),
    ({"Options": {TIMES: "many"}}, (500, f'value for option {TIMES} "many" must be an integer')),
    ({"Options": {TIMES: ""}}, (500, f'value for option {TIMES} "" must be an integer')),
    ({"Options": {INTERVAL_MS: "9"}}, (500, INTERVAL_RANGE)),
    ({"Options": {INTERVAL_MS: "2001"}}, (500, INTERVAL_RANGE)),
    (
        {"Options": {INTERVAL_MS: "1s"}},
        (500, f'value for option {INTERVAL_MS} "1s" must be integer milliseconds'),
    ),
    ({"Options": {TIMES: "9", INTERVAL_MS: "9"}}, (500, f"{TIMES_RANGE}\n{INTERVAL_RANGE}")),
    ({"Driver": "macvlan", "Options": {TIMES: "9"}}, (500, TIMES_RANGE)),
    ({"Driver": "overlay", "Options": {TIMES: "9"}}, (500, TIMES_RANGE)),
    ({"ConfigOnly": True, "Options": {TIMES: "9"}}, (500, TIMES_RANGE)),
    (
        {"Options": {LABEL + "enable_ipv4": "perhaps"}},
        (400, f'driver-opt "{LABEL}enable_ipv4" is not a valid bool'),
    ),
    (
        {"Options": {LABEL + "enable_ipv6": "perhaps"}},
        (400, f'driver-opt "{LABEL}enable_ipv6" is not a valid bool'),
    ),
    ({"Options": {LABEL + "enable_ipv4": "false"}}, (400, "IPv4 or IPv6 must be enabled")),
    (
        {"Driver": "overlay", "Options": {LABEL + "enable_ipv4": "false"}},
        (400, "IPv4 cannot be disabled in a Swarm scoped network"),
    ),
    # of the IPAM
    ({"IPAM": {"Driver": "null"}}, (400, "ipv4 pool is empty")),
    ({"Driver": "macvlan", "IPAM": {"Driver": "null"}}, (400, "ipv4 pool is empty")),
    ({"Driver": "overlay", "IPAM": {"Driver": "null"}}, (400, "ipv4 pool is empty")),
    # of a bridge
    *[
        ({"Options": {BRIDGE + name: "perhaps"}}, no_truth(BRIDGE + name))
        for name in ("enable_icc", "enable_ip_masquerade", "inhibit_ipv4", "default_bridge")
    ],
    ({"Options": {BRIDGE + "default_bridge": "true"}}, (400, "the host has its default bridge already")),
    *[
        ({"Options": {BRIDGE + name: text}}, unreadable(BRIDGE + name, text, f"unknown gateway mode {text}"))
        for name in ("gateway_mode_ipv4", "gateway_mode_ipv6")
        for text in ("nonsense", "")
    ],
    ({"Options": {BRIDGE + "gateway_mode_ipv4": "isolated"}}, ONLY_INTERNAL),
    ({"Options": {BRIDGE + "gateway_mode_ipv6": "isolated"}}, ONLY_INTERNAL),
    *[
        ({"Options": {key: text}}, unreadable(key, text, "nil ip"))
        for key in (BRIDGE + "host_binding_ipv4", LABEL + "host_ipv4", LABEL + "host_ipv6")
        for text in ("nonsense", "")
    ],
    (
        {"Options": {LABEL + "host_ipv4": "::1"}},
        unreadable(LABEL + "host_ipv4", "::1", "not an IPv4 address"),
    ),
    ({"Options": {LABEL + "driver.mtu": ""}}, no_number("")),
    ({"Options": {LABEL + "driver.mtu": "1_400"}}, no_number("1_400")),
    ({"Options": {LABEL + "driver.mtu": "9" * 5000}}, no_number("9" * 5000, "value out of range")),
    ({"Options": {LABEL + "driver.mtu": "-5"}}, (400, "invalid MTU number: -5")),
    ({"Options": {LABEL + "driver.mtu": "67"}}, (500, "invalid argument")),
    ({"Options": {LABEL + "driver.mtu": "65536"}}, (500, "invalid argument")),
    ({"Internal": True, "IPAM": {"Config": [AWAY]}}, NO_ROUTE_OUT),
    # of an overlay
    ({"Driver": "overlay", "Options": {"dsr": ""}}, (501, "dsr")),
]

TAKEN: list[dict[str, Any]] = [
    {"Options": {TIMES: "+3", INTERVAL_MS: "0100"}},
    {"Options": {LABEL + "enable_ipv4": "true", LABEL + "enable_ipv6": "false"}},
    {"Options": {BRIDGE + "gateway_mode_ipv6": "routed", LABEL + "host_ipv6": "::1"}},
    {"Options": {BRIDGE + "trusted_host_interfaces": "eth0:missing0", BRIDGE + "default_bridge": "false"}},
    {"Options": {LABEL + "driver.mtu": "+1400", "colour": "red"}},
    {"EnableIPv4": True, "Options": {}},
]


async def create(world: World, body: dict[str, Any]) -> tuple[int, dict[str, Any]]:
    answer = await world.request("node-1", "POST", "/networks/create", {"Name": "net", **body})
    return answer.status, json.loads(answer.body)


def test_what_is_refused() -> None:
    async def scenario(world: World) -> None:
        for body, (status, says) in REFUSED:
            got, answer = await create(world, body)
            assert (got, answer.get("message", "")[: len(says)]) == (status, says), body

    play(scenario, nodes=1)


def test_what_is_taken_is_shown() -> None:
    async def scenario(world: World) -> None:
        for body in TAKEN:
            status, answer = await create(world, body)
            assert status == 201, (body, answer)
            shown = json.loads((await world.request("node-1", "GET", "/networks/net")).body)
            assert shown["Options"] == body["Options"]
            await world.request("node-1", "DELETE", "/networks/net")

    play(scenario, nodes=1, swarm=False)


def test_a_field_of_the_request_replaces_the_option_of_the_same_meaning() -> None:
    async def scenario(world: World) -> None:
        option = {LABEL + "enable_ipv4": "false"}
        assert (await create(world, {"EnableIPv4": True, "Options": option}))[0] == 201
        shown = json.loads((await world.request("node-1", "GET", "/networks/net")).body)
        assert (shown["EnableIPv4"], shown["Options"]) == (True, {})

    play(scenario, nodes=1, swarm=False)


def test_how_often_an_address_is_announced() -> None:
    async def scenario(world: World) -> None:
        for options, times in (
            ({}, [0.0]),
            ({TIMES: "3"}, [0.0, 1.0, 2.0]),
            ({TIMES: "0"}, []),
            ({TIMES: "2", INTERVAL_MS: "250"}, [0.0, 0.25]),
        ):
            named = {**options, BRIDGE + "name": "br-net"}
            assert (await create(world, {"Options": named}))[0] == 201
            capture = await world.running_agent("node-1").captures.start_capture(
                CaptureFilter(expression="arp")
            )
            await start(world, "node-1", "web", "net")
            await settle(world, 5.0)
            rows = capture.take_frames().iter_frames()
            heard = [at for at, point, _, _ in rows if point.interface == "host br-net"]
            capture.close()
            assert [at - heard[0] for at in heard] == pytest.approx(times)
            await world.running_agent("node-1").containers.remove("web", force=True)
            await world.request("node-1", "DELETE", "/networks/net")

    play(scenario, nodes=1, swarm=False)


def test_the_auxiliary_address_of_the_gateway_is_the_default_route_of_a_bridge() -> None:
    async def scenario(world: World) -> None:
        assert (await create(world, {"IPAM": {"Config": [AWAY]}}))[0] == 201
        assert (await run(world, "node-1", "net", "ip", "route")).text.startswith("default via 10.79.0.250 ")
        await start(world, "node-1", "web", "net")
        shown = json.loads((await world.request("node-1", "GET", "/containers/web/json")).body)
        assert shown["NetworkSettings"]["Networks"]["net"]["Gateway"] == "10.79.0.250"

    play(scenario, nodes=1, swarm=False)


def test_containers_that_may_not_talk_to_each_other_wait_in_vain() -> None:
    async def scenario(world: World) -> None:
        assert (await create(world, {"Options": {BRIDGE + "enable_icc": "false"}}))[0] == 201
        await start(world, "node-1", "web", "net", "nginx")
        begun = world.clock.now()
        tried = await run(world, "node-1", "net", "wget", "-T", "8", "http://web")
        assert "timed out" in tried.text
        assert world.clock.now() - begun >= 8.0

    play(scenario, nodes=1, swarm=False)


def test_an_internal_bridge_without_an_address_of_the_host_sets_none_aside() -> None:
    async def scenario(world: World) -> None:
        body = {"Internal": True, "Options": {BRIDGE + "inhibit_ipv4": "true"}}
        assert (await create(world, body))[0] == 201
        assert await start(world, "node-1", "web", "net") == "172.18.0.1"

    play(scenario, nodes=1, swarm=False)


def test_a_macvlan_without_ipv4_has_no_addresses() -> None:
    async def scenario(world: World) -> None:
        body = {"Driver": "macvlan", "EnableIPv4": False, "Options": {"parent": "eth0"}}
        assert (await create(world, body))[0] == 201
        shown = json.loads((await world.request("node-1", "GET", "/networks/net")).body)
        assert shown["IPAM"]["Config"] is None
        text = (await run(world, "node-1", "net", "ip", "addr", "show", "eth0")).text
        assert "link/ether" in text
        assert "inet " not in text

    play(scenario, nodes=1, swarm=False)


def test_the_swarm_gives_the_lowest_address_where_it_is_told_to() -> None:
    async def scenario(world: World) -> None:
        options = {"com.docker.network.ipam.serial": "false"}
        body = {"Driver": "overlay", "Attachable": True, "IPAM": {"Options": options}}
        assert (await create(world, body))[0] == 201
        said = [(await run(world, "node-1", "net", "hostname", "-i")).text for _ in range(2)]
        assert said == ["10.0.1.2\n", "10.0.1.2\n"]

    play(scenario, nodes=1)


def test_a_swarm_forgets_auxiliary_addresses_and_says_so() -> None:
    async def scenario(world: World) -> None:
        pool = {"Subnet": "10.98.0.0/24", "AuxiliaryAddresses": {"printer": "10.98.0.2"}}
        body = {"Driver": "overlay", "Attachable": True, "IPAM": {"Config": [pool]}}
        status, answer = await create(world, body)
        assert (status, "auxiliary addresses" in answer["Warning"]) == (201, True)
        shown = json.loads((await world.request("node-1", "GET", "/networks/net")).body)
        assert shown["IPAM"]["Config"] == [{"Subnet": "10.98.0.0/24", "Gateway": "10.98.0.1"}]
        assert await start(world, "node-1", "web", "net") == "10.98.0.2"

    play(scenario, nodes=1)
