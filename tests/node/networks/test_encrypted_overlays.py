"""Encrypted overlays on virtual time: what the wire carries, the key ring, faults, and older releases."""

import base64
from collections.abc import Awaitable, Callable

import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.kvstore.store import Delete, Transaction
from shoal.node.chaos.fast_path_policy import FastPathPolicy
from shoal.node.chaos.faults import IpProtocol
from shoal.node.chaos.impairments.agent import StalledWatch
from shoal.node.chaos.impairments.link import MtuLimit
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Corrupt
from shoal.node.chaos.kinds import Plane
from shoal.node.datapath.drops import DropReason
from shoal.node.errors import Failed, InvalidParameter
from shoal.node.interfaces import Channel
from shoal.node.model.address import parse_ipv4
from shoal.node.model.capture import CaptureFilter
from shoal.node.model.network import NetworkSpec
from shoal.node.state import keys
from shoal.node.wire import esp, super_frame, vxlan
from tests.node.forming.test_forming import ask
from tests.shoal.engines.simulator.breaking import fault, fetch, heal, sandbox, serving
from tests.shoal.engines.simulator.play import overlay, reaches, run, settle, start

MTU = "com.docker.network.driver.mtu"


def play(scenario: Callable[[World], Awaitable[None]], nodes: int = 2, **settings: object) -> None:
    async def main() -> None:
        async with World(1, nodes, settings=settings) as world:
            await settle(world)
            await scenario(world)
            assert "node.bug" not in world.log.as_text()
            assert not any(
                host.agent.counters.unaccounted_frame_count() for host in world.hosts.values() if host.agent
            )

    loop.run(main())


async def create(world: World, name: str = "safe", **options: str) -> str:
    spec = NetworkSpec(name=name, driver="overlay", attachable=True, options={"encrypted": "", **options})
    return (await world.running_agent("node-1").controller.create(spec))[0]


async def pair(world: World) -> tuple[str, str]:
    await create(world)
    return await start(world, "node-1", "web-a", "safe"), await start(world, "node-2", "web-b", "safe")


def tap(world: World) -> list[bytes]:
    """Collect all datagrams of overlays from now on."""
    seen: list[bytes] = []
    world.transport.taps.append(lambda channel, _a, _b, data: channel is Channel.DATA and seen.append(data))
    return seen


def dropped(world: World, node: str, drop: DropReason) -> int:
    return world.running_agent(node).counters.total_dropped(drop)


def tag(world: World, node: str) -> int:
    return world.running_agent(node).switchboard.encryption.ring.sending_key.tag


@pytest.mark.parametrize("in_super_frames", [False, True])
def test_no_payload_is_on_the_wire_and_a_full_frame_makes_1500_bytes(in_super_frames: bool) -> None:
    async def scenario(world: World) -> None:
        _, there = await pair(world)
        seen = tap(world)
        sandbox(world, "node-2", "web-b").stack.tcp.sends_super_frames = in_super_frames
        async with serving(sandbox(world, "node-2", "web-b"), b"password" * 2000):
            assert "password" in await fetch(sandbox(world, "node-1", "web-a"), there)
        assert all(datagram.startswith(esp.LABEL) and b"password" not in datagram for datagram in seen)
        assert max(map(len, seen)) - esp.LABEL_BYTES + 20 == 1500

    play(scenario)


@pytest.mark.parametrize(
    ("options", "mtu"), [({}, 1424), ({"encrypted": "false"}, 1424), ({MTU: "1450"}, 1372)]
)
def test_the_mtu_leaves_room_for_esp(options: dict[str, str], mtu: int) -> None:
    async def scenario(world: World) -> None:
        await create(world, **options)
        assert f"mtu {mtu} " in (await run(world, "node-1", "safe", "ip", "link", "show", "eth0")).text

    play(scenario, nodes=1)


def test_a_host_that_is_alone_accepts_no_clear_frame() -> None:
    async def scenario(world: World) -> None:
        identity = await create(world)
        address = parse_ipv4(await start(world, "node-1", "web-a", "safe"))
        agent = world.running_agent("node-1")
        header = vxlan.header(agent.swarm_cache.view.networks[identity].vnis[0])
        ip = b"\x45\0\x0b\xe0" + bytes(4) + b"\x40\6\0\0" + bytes(4) + address
        tcp = bytes(12) + b"\x50\x10" + bytes(3006)
        datagram = header + b"\2\x42" + address + bytes(6) + b"\x08\0" + ip + tcp
        delivered = agent.counters.delivered
        for payload in (datagram[:100], super_frame.parse(datagram, 1000, ethernet_at=8)):
            agent.switchboard.receive(Channel.DATA, "127.0.0.9", payload, world.clock.now())
        assert (dropped(world, "node-1", DropReason.NOT_ENCRYPTED), agent.counters.delivered) == (
            4,
            delivered,
        )

    play(scenario, nodes=1)


def test_without_keys_nothing_is_sent_and_nobody_joins_until_the_leader_makes_new_ones() -> None:
    async def scenario(world: World) -> None:
        here, _ = await pair(world)
        fault(world, "node-1", StalledWatch(), Plane.STORE)
        await world.store.new_client("user").commit(Transaction((), (Delete(keys.NETWORK_KEYS),)))
        await settle(world)
        seen = tap(world)
        assert not await reaches(world, "node-2", "web-b", here)
        assert (seen, dropped(world, "node-2", DropReason.NO_KEY)) == ([], 1)
        with pytest.raises(Failed, match="cannot join secure network: encryption keys not present"):
            await start(world, "node-2", "web-c", "safe")
        heal(world, "node-1")
        await settle(world)
        assert await reaches(world, "node-2", "web-b", here)

    play(scenario)


def test_the_ring_turns_without_losing_a_packet_also_under_a_new_leader() -> None:
    async def scenario(world: World) -> None:
        _, there = await pair(world)
        first = tag(world, "node-2")
        said = await run(world, "node-1", "safe", "ping", "-q", "-c", "500", "-i", "0.01", there)
        assert "500 packets received" in said.text
        assert tag(world, "node-2") >= first + 4
        await world.kill_node("node-1")
        first = tag(world, "node-2")
        await settle(world, 8.0)
        assert tag(world, "node-2") > first

    play(scenario, nodes=3, key_rotation_s=1.0)


def test_one_turn_behind_is_harmless_and_two_are_fatal_until_the_host_catches_up() -> None:
    async def scenario(world: World) -> None:
        here, there = await pair(world)
        fault(world, "node-2", StalledWatch(), Plane.STORE)
        for behind, works in ((1, True), (2, False)):
            await settle(world, 10.5)
            assert tag(world, "node-1") - tag(world, "node-2") == behind
            assert await reaches(world, "node-1", "web-a", there) is works
            assert await reaches(world, "node-2", "web-b", here) is works
        assert [dropped(world, node, DropReason.ESP_UNKNOWN_KEY) for node in world.hosts] == [1, 1]
        heal(world, "node-2")
        await settle(world)
        assert await reaches(world, "node-1", "web-a", there)

    play(scenario, key_rotation_s=10.0)


def test_the_fast_path_connects_only_hosts_that_seal_with_the_same_key_and_have_no_firewall() -> None:
    async def scenario(world: World) -> None:
        await pair(world)
        first, second = (
            FastPathPolicy(
                agent.switchboard,
                agent.faults,
                agent.container_faults,
                world.clock,
                agent.address_book,
                agent.config.underlay_address,
            )
            for agent in map(world.running_agent, world.hosts)
        )

        def safe(policy: FastPathPolicy) -> tuple[str, int]:
            """The segment's name, and how many hosts it may reach."""
            return next(
                (name, len(nodes))
                for name, nodes in policy.current_allowlist().nodes.items()
                if "key" in name
            )

        assert safe(first) == safe(second)
        heard = []
        first.listeners.append(lambda: heard.append(safe(first)))
        fault(world, "node-2", StalledWatch(), Plane.STORE)
        await settle(world, 11.0)
        assert heard == [safe(first)] != [safe(second)]
        fault(world, "node-1", Partition(), Plane.DATA, ports=(4789,))
        fault(world, "node-1", Partition(), Plane.DATA, protocols=(IpProtocol.ESP,))
        assert [hosts for _, hosts in heard] == [2, 2, 1]

    play(scenario, key_rotation_s=10.0)


def test_no_nonce_is_used_twice_also_after_a_restart() -> None:
    async def scenario(world: World) -> None:
        here, _ = await pair(world)
        seen = tap(world)
        for number in range(3):
            await start(world, "node-2", f"c{number}", "safe")
            assert await reaches(world, "node-2", f"c{number}", here)
            await world.kill_node("node-2")
            await world.start("node-2")
            await settle(world)
        assert len({datagram[8:16] for datagram in seen}) < len(seen)  # it counts from 1 again
        assert len({datagram[8:12] + datagram[16:24] for datagram in seen}) == len(seen)

    play(scenario)


def test_a_firewall_tells_esp_from_vxlan() -> None:
    async def scenario(world: World) -> None:
        _, there = await pair(world)
        await overlay(world, "open")
        clear = await start(world, "node-2", "web-d", "open")
        await start(world, "node-1", "web-c", "open")
        esp_only, vxlan_only = {"protocols": (IpProtocol.ESP,)}, {"ports": (4789,)}
        for scope, expected in (
            (esp_only, [False, True]),
            (vxlan_only, [True, False]),
            ({"protocols": (IpProtocol.ESP, IpProtocol.UDP), **vxlan_only}, [False, False]),
            ({"networks": ("open",), **esp_only}, [True, True]),
        ):
            for plane in (Plane.CONTAINERS, Plane.DATA):
                fault(world, "node-2", Partition(), plane, **scope)
                found = [
                    await reaches(world, "node-1", "web-a", there),
                    await reaches(world, "node-1", "web-c", clear),
                ]
                assert found == expected, (scope, plane)
                heal(world, "node-2")

    play(scenario)


def test_faults_see_the_true_size_and_a_flipped_bit_never_arrives() -> None:
    async def scenario(world: World) -> None:
        _, there = await pair(world)
        for limit, code in ((1500, 0), (1499, 1)):
            fault(world, "node-2", MtuLimit(limit), Plane.DATA)
            ping = await run(world, "node-1", "safe", "ping", "-c", "1", "-W", "1", "-s", "1396", there)
            assert ping.code == code
            heal(world, "node-2")
        fault(world, "node-1", Corrupt(1.0), Plane.DATA)
        assert not await reaches(world, "node-1", "web-a", there)
        assert dropped(world, "node-2", DropReason.ESP_DAMAGED) == 1

    play(scenario)


def test_captures_filter_clear_frames_and_keys_go_only_to_those_who_ask() -> None:
    async def scenario(world: World) -> None:
        _, there = await pair(world)
        agent = world.running_agent("node-2")
        options = {}, {"sealed": True}, {"sealed": True, "with_keys": True}
        captures = [
            await agent.captures.start_capture(CaptureFilter(expression="icmp", **capture_options))
            for capture_options in options
        ]
        assert await reaches(world, "node-1", "web-a", there)
        fault(world, "node-2", Partition(), Plane.DATA)
        assert not await reaches(world, "node-1", "web-a", there)
        clear, sealed, keyed = (capture.take_frames() for capture in captures)
        for caught, is_readable in ((clear, True), (sealed, False)):
            tunnelled = [(point, frame) for _, point, _, frame in caught.iter_frames() if point.outer]
            assert [point.stage for point, _ in tunnelled] == ["receive", "encapsulate", "drop"]
            assert {(point.outer.is_sealed, b"probe" in frame) for point, frame in tunnelled} == {
                (True, is_readable)
            }
        assert (clear.keys, sealed.keys, len(keyed.keys)) == ((), (), 2)
        ring = agent.swarm_cache.view.key_ring
        shown = [world.log.as_text(), ring, keyed.keys, agent.status.read(), agent.overview.read()]
        shown += [await ask(world, "node-2", "GET", path) for path in ("/info", "/swarm", "/networks/safe")]
        for secret in (key.secret for key in ring.keys):
            assert not any(
                form in str(shown) for form in (secret.hex(), repr(secret), base64.b64encode(secret).decode())
            )

    play(scenario)


def test_an_encrypted_ingress_carries_the_routing_mesh() -> None:
    async def scenario(world: World) -> None:
        assert (await world.request("node-1", "DELETE", "/networks/ingress")).status == 204
        spec = NetworkSpec(name="ingress", driver="overlay", ingress=True, options={"encrypted": ""})
        await world.running_agent("node-1").controller.create(spec)
        task = {"ContainerSpec": {"Image": "nginx"}, "Placement": {"Constraints": ["node.hostname==node-2"]}}
        ports = {"Ports": [{"TargetPort": 80, "PublishedPort": 8080}]}
        await world.request(
            "node-1", "POST", "/services/create", {"Name": "web", "TaskTemplate": task, "EndpointSpec": ports}
        )
        await settle(world, 3.0)
        seen = tap(world)
        assert "Server name" in (await run(world, "node-1", "host", "wget", "-qO-", "192.168.65.2:8080")).text
        assert {captured[:2] for captured in seen} == {esp.LABEL}

    play(scenario)


def test_older_releases_can_never_read_the_key_that_every_new_endpoint_writes() -> None:
    """They accept only addresses there, and refuse a change that writes a key which they cannot read."""

    async def scenario(world: World) -> None:
        key, store = keys.LAST_ADDRESS + await create(world), world.store.new_client("user")
        task = {"ContainerSpec": {"Image": "nginx"}, "Networks": [{"Target": "safe"}]}
        values = [(await store.get(key)).value]
        await start(world, "node-1", "web-a", "safe")
        values.append((await store.get(key)).value)
        await world.request("node-1", "POST", "/services/create", {"Name": "web", "TaskTemplate": task})
        await settle(world)
        values.append((await store.get(key)).value)
        assert len(set(values)) == 3
        for value in values:
            with pytest.raises(ValueError, match="upgrade-shoal"):
                [parse_ipv4(word) for word in value.decode().split(" ")]

    play(scenario, nodes=1)


def test_what_cannot_be_encrypted_is_refused() -> None:
    async def scenario(world: World) -> None:
        with pytest.raises(InvalidParameter, match="static_peers of this host have no keys"):
            await create(world)
        with pytest.raises(InvalidParameter, match="an MTU below 68"):
            await create(world, "tiny", **{MTU: "140"})

    play(scenario, nodes=1, static_peers={"safe": ("10.1.1.1",)})
