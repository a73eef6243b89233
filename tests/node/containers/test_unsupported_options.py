"""An option that no host applies is refused, or named in a warning."""

from shoal.engines.simulator.world import World
from tests.node.containers.test_limits import refused
from tests.node.containers.test_run_options import ask, running
from tests.shoal.engines.simulator.play import play

REFUSED = {
    "--storage-opt": {"StorageOpt": {"size": "5M"}},
    "real-time": {"CpuRealtimeRuntime": 500},
    "Maximum IO": {"IOMaximumIOps": 10},
}
WARNED = {
    "--cgroup-parent": {"CgroupParent": "/limited"},
    "--cgroupns host": {"CgroupnsMode": "host"},
    "--device-cgroup-rule": {"DeviceCgroupRules": ["c 1:3 mr"]},
    ":r of --device": {"Devices": [{"PathOnHost": "/dev/fuse", "CgroupPermissions": "r"}]},
    "apparmor=strict": {"SecurityOpt": ["apparmor=strict"]},
    "--cpu-count": {"CpuCount": 2},
}


def test_each_such_option_is_named() -> None:
    async def scenario(world: World) -> None:
        for words, host in REFUSED.items():
            body = {"Image": "alpine:built-in", "HostConfig": host}
            assert words in (await refused(world, "/containers/create", body))[1]
        for words, host in WARNED.items():
            body = {"Image": "alpine:built-in", "HostConfig": host}
            assert words in " ".join((await ask(world, "POST", "/containers/create", body))["Warnings"])

    play(scenario, nodes=1, swarm=False)


def test_a_container_with_its_network_disabled_has_none() -> None:
    async def scenario(world: World) -> None:
        shown = await running(world, "c1", NetworkDisabled=True)
        assert list(shown["NetworkSettings"]["Networks"]) == ["none"]

    play(scenario, nodes=1, swarm=False)
