"""The data path port, firewalls between hosts, and swarm settings without an effect, on virtual time."""

import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.faults import IpProtocol, Scope
from shoal.node.chaos.kinds import Plane
from shoal.node.errors import InvalidParameter
from shoal.node.interfaces import Channel
from shoal.node.model.capture import CaptureFilter
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.injections import fault_injection_requests
from shoal.scenario.schema.values import Seconds
from tests.node.forming.test_forming import ask, init, joining, refusal, token
from tests.shoal.engines.simulator.breaking import heal, two
from tests.shoal.engines.simulator.play import play, reaches, settle, start

UDP, TCP = (IpProtocol.UDP,), (IpProtocol.TCP,)


async def form(world: World, **options: object) -> None:
    await init(world, **options)
    await ask(world, "node-2", "POST", "/swarm/join", joining(await token(world)))


def close(world: World, **scope: object) -> None:
    """`shoal chaos partition`."""
    step = PartitionStep(at=Seconds(0), lasts=Seconds(600), **scope)
    for node, injection in fault_injection_requests(step, list(world.hosts), {}):
        world.running_agent(node).faults.inject_fault(injection, world.clock.now())


def ports(world: World) -> list[int]:
    return [ports[Channel.DATA] for ports in world.transport.udp_ports.values()]


async def warnings(world: World, node: str = "node-1") -> str:
    return "\n".join((await ask(world, node, "GET", "/info"))["Warnings"] or ())


def test_the_port_moves_with_init_and_join_survives_a_restart_and_moves_back() -> None:
    async def scenario(world: World) -> None:
        await form(world, DataPathPort=7789)
        here, _ = await two(world)
        await world.kill_node("node-2")
        await world.start("node-2")
        await start(world, "node-2", "later", "app")
        capture = await world.running_agent("node-2").captures.start_capture(CaptureFilter(network="app"))
        assert await reaches(world, "node-2", "later", here)
        assert {point.outer.udp_port for point in capture.take_frames().points if point.outer} == {7789}
        assert (ports(world), await warnings(world)) == ([7789, 7789], "")
        world.running_agent("node-2").underlay.change_udp_port(Channel.DATA, 4789)
        assert not await reaches(world, "node-2", "later", here)
        await ask(world, "node-1", "POST", "/swarm/leave?force=1")
        assert ports(world) == [4789, 4789]

    play(scenario, nodes=2, swarm=False)


def test_a_port_in_use_refuses_init_and_join() -> None:
    async def scenario(world: World) -> None:
        other = world.running_agent("node-2").host.udp_socket()
        other.bind("0.0.0.0", 7789)
        assert (
            "the hosts' LAN"
            in (await refusal(world, "node-1", "POST", "/swarm/init", {"DataPathPort": 8472}))[1]
        )
        await init(world, DataPathPort=7789)
        for path, body in (("init", {"DataPathPort": 7789}), ("join", joining(await token(world)))):
            assert (
                "cannot open the data path port 7789/udp"
                in (await refusal(world, "node-2", "POST", f"/swarm/{path}", body))[1]
            )
            assert (await ask(world, "node-2", "GET", "/info"))["Swarm"]["LocalNodeState"] == "inactive"
        other.close()
        await ask(world, "node-2", "POST", "/swarm/join", joining(await token(world)))

    play(scenario, nodes=2, swarm=False)


@pytest.mark.parametrize("port", [4789, 7789])
def test_a_firewall_closes_only_the_port_in_force(port: int) -> None:
    async def scenario(world: World) -> None:
        await form(world, DataPathPort=port)
        _, there = await two(world)
        for where in ({}, {"on": ("node-1",), "peers": ("node-2",)}, {"groups": (("node-1",), ("node-2",))}):
            for closed in (4789, 7789):
                close(world, ports=(closed,), protocols=UDP, **where)
                assert await reaches(world, "node-1", "web-1", there) is (closed != port), (where, closed)
                for node in world.hosts:
                    heal(world, node)
        close(world, protocols=UDP)  # without a port: the UDP of containers
        close(world, ports=(port,), protocols=TCP)
        close(world, ports=(port,), on=("node-3",), peers=("node-1", "node-2"))
        assert await reaches(world, "node-1", "web-1", there)

    play(scenario, swarm=False)


def test_a_firewall_at_2377_stops_joins_and_probes_but_no_container() -> None:
    async def scenario(world: World) -> None:
        await form(world)
        _, there = await two(world)
        close(world, ports=(2377,), protocols=TCP)
        assert (
            "Timeout was reached"
            in (await refusal(world, "node-3", "POST", "/swarm/join", joining(await token(world))))[1]
        )
        assert world.running_agent("node-1").membership.probes.health["node-2"].failures
        assert await reaches(world, "node-1", "web-1", there)

    play(scenario, swarm=False)


@pytest.mark.parametrize(
    ("scope", "reason"),
    [
        ({"planes": (Plane.DATA,), "ports": (80,)}, "hosts send only"),
        ({"planes": (Plane.CONTROL,), "protocols": UDP}, "hosts send only"),
        ({"planes": (Plane.STORE,), "ports": (2379,)}, "and to no other"),
        ({"planes": (Plane.CONTAINERS,), "protocols": (IpProtocol.ESP,), "ports": (50,)}, "esp has no ports"),
        (
            {"planes": (Plane.CONTAINERS,), "protocols": (IpProtocol.ESP,), "containers": ("a",)},
            "between hosts",
        ),
    ],
)
def test_a_firewall_that_could_hit_nothing_is_refused(scope: dict, reason: str) -> None:
    with pytest.raises(InvalidParameter, match=reason):
        Scope(**scope)


def test_settings_without_an_effect_warn_in_docker_info_and_once_in_the_log() -> None:
    async def scenario(world: World) -> None:
        await init(world, DataPathAddr="eth0", Spec={"CAConfig": {"NodeCertExpiry": 7200 * 10**9}})
        swarm = await ask(world, "node-1", "GET", "/swarm")
        path = f"/swarm/update?version={swarm['Version']['Index']}"
        assert (
            "--ca-cert"
            in (await refusal(world, "node-1", "POST", path, {"CAConfig": {"SigningCACert": "x"}}))[1]
        )
        changes = {
            "Raft": {"SnapshotInterval": 5, "KeepOldSnapshots": 2, "ElectionTick": 20},
            "CAConfig": {"ExternalCAs": [{"Protocol": "cfssl", "URL": "https://ca.example"}]},
            "TaskDefaults": {"LogDriver": {"Name": "none"}},
        }
        await ask(world, "node-1", "POST", path, changes)
        await settle(world)
        said = await warnings(world)
        flags = "--data-path-addr", "--cert-expiry", "--external-ca", "--snapshot-interval", "--max-snapshots"
        for name in (*flags, "Raft.ElectionTick", "TaskDefaults"):
            assert f"WARNING: {name} has no effect" in said
            assert world.log.as_text().count(f"{name} has no effect") == 1

    play(scenario, nodes=1, swarm=False)


def test_a_member_at_another_port_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(world: World) -> None:
        stubborn = world.running_agent("node-2").formation.participation.data_path
        monkeypatch.setattr(stubborn, "bind_swarm_port", lambda *_: None)
        await form(world, DataPathPort=7789)
        await settle(world)
        assert "overlays do not reach node-2: the data path port there is not 7789" in await warnings(world)

    play(scenario, nodes=2, swarm=False)
