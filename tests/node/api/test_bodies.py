"""Every field of every body that the Engine API takes, with values of other kinds and of extreme size.

A field of the wrong kind is refused, as Go's decoder refuses it, and what is refused leaves nothing behind.
"""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.node.api.http import Response
from shoal.node.api.shapes import CONFIG, RESOURCES
from tests.shoal.engines.simulator.play import play, start
from tests.shoal.engines.simulator.tables import tables

KINDS: tuple[Any, ...] = (True, 1, 1.5, "x", ["x"], {"x": "y"})
EXTREMES: dict[type, tuple[Any, ...]] = {
    bool: (),
    int: (-1, 2**63 - 1, 2**63, -(2**63), 2**70),
    str: ("", "9" * 5000, "\x00²"),
    list: ([], [1], [None], [[]], [{}]),
    dict: ({}, {"x": 1}, {"": ""}, {"x": None}),
}
HEALTHCHECK = {
    "Test": ["CMD", "true"],
    "Interval": 10**9,
    "Timeout": 10**9,
    "StartPeriod": 0,
    "StartInterval": 10**9,
    "Retries": 3,
}
MOUNT = {
    "Type": "volume",
    "Source": "data",
    "Target": "/data",
    "ReadOnly": True,
    "Consistency": "default",
    "BindOptions": {"Propagation": "rprivate", "NonRecursive": True, "CreateMountpoint": True},
    "VolumeOptions": {"NoCopy": True, "Labels": {"a": "b"}, "DriverConfig": {"Name": "local", "Options": {}}},
    "TmpfsOptions": {"SizeBytes": 1, "Mode": 1},
}
DEVICE_REQUEST = {
    "Driver": "nvidia",
    "Count": -1,
    "DeviceIDs": ["0"],
    "Capabilities": [["gpu"]],
    "Options": {"a": "b"},
}
HOST_CONFIG: dict[str, Any] = {
    "Binds": ["/a:/b"],
    "ContainerIDFile": "/id",
    "LogConfig": {"Type": "json-file", "Config": {"max-size": "10m"}},
    "NetworkMode": "app",
    "PortBindings": {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8080"}]},
    "RestartPolicy": {"Name": "on-failure", "MaximumRetryCount": 3},
    "AutoRemove": False,
    "VolumeDriver": "local",
    "VolumesFrom": ["other"],
    "ConsoleSize": [24, 80],
    "Annotations": {"a": "b"},
    "CapAdd": ["NET_ADMIN"],
    "CapDrop": ["MKNOD"],
    "CgroupnsMode": "private",
    "Dns": ["1.1.1.1"],
    "DnsOptions": ["ndots:1"],
    "DnsSearch": ["example.org"],
    "ExtraHosts": ["far:10.1.1.1"],
    "GroupAdd": ["audio"],
    "IpcMode": "private",
    "Cgroup": "",
    "Links": ["standing:other"],
    "OomScoreAdj": 100,
    "PidMode": "host",
    "Privileged": True,
    "PublishAllPorts": True,
    "ReadonlyRootfs": True,
    "SecurityOpt": ["label=disable"],
    "StorageOpt": {"size": "1G"},
    "Tmpfs": {"/tmp": "rw"},
    "UTSMode": "",
    "UsernsMode": "host",
    "ShmSize": 2**26,
    "Sysctls": {"net.ipv4.ip_forward": "1"},
    "Runtime": "runc",
    "Isolation": "",
    **dict.fromkeys(("CpuShares", "Memory", "NanoCpus", "CpuPeriod", "CpuQuota", "CpuRealtimePeriod"), 2**28),
    **dict.fromkeys(
        ("CpuRealtimeRuntime", "MemoryReservation", "MemorySwap", "CpuCount", "CpuPercent"), 2**28
    ),
    **dict.fromkeys(("IOMaximumIOps", "IOMaximumBandwidth", "MemorySwappiness", "PidsLimit"), 10),
    "OomKillDisable": True,
    "CgroupParent": "/x",
    "BlkioWeight": 100,
    "BlkioWeightDevice": [{"Path": "/dev/sda", "Weight": 100}],
    "BlkioDeviceReadBps": [{"Path": "/dev/sda", "Rate": 100}],
    "CpusetCpus": "0",
    "CpusetMems": "0",
    "Devices": [{"PathOnHost": "/dev/x", "PathInContainer": "/dev/x", "CgroupPermissions": "rwm"}],
    "DeviceCgroupRules": ["c 1:3 rwm"],
    "DeviceRequests": [DEVICE_REQUEST],
    "Ulimits": [{"Name": "nofile", "Soft": 1, "Hard": 2}],
    "Mounts": [MOUNT],
    "MaskedPaths": ["/proc/kcore"],
    "ReadonlyPaths": ["/proc/bus"],
    "Init": True,
}
ENDPOINT = {
    "IPAMConfig": {"IPv4Address": "10.77.0.9", "LinkLocalIPs": ["169.254.8.8"]},
    "Links": ["standing:other"],
    "Aliases": ["web"],
    "MacAddress": "02:42:0a:4d:00:09",
    "DriverOpts": {"com.docker.network.endpoint.ifname": "eth7"},
    "GwPriority": 1,
}
CREATE = {
    "Hostname": "web",
    "Domainname": "example.org",
    "User": "nobody",
    **dict.fromkeys(("AttachStdin", "AttachStdout", "AttachStderr", "Tty", "OpenStdin", "StdinOnce"), True),
    "ExposedPorts": {"81/tcp": {}},
    "Env": ["A=b"],
    "Cmd": ["sleep", "1000"],
    "Healthcheck": HEALTHCHECK,
    "Image": "alpine",
    "Volumes": {"/data": {}},
    "WorkingDir": "/",
    "Entrypoint": ["env"],
    "Labels": {"a": "b"},
    "StopSignal": "SIGTERM",
    "StopTimeout": 10,
    "Shell": ["/bin/sh", "-c"],
    "HostConfig": HOST_CONFIG,
    "NetworkingConfig": {"EndpointsConfig": {"app": ENDPOINT}},
}
NETWORK = {
    "Name": "made",
    "Driver": "bridge",
    "Scope": "local",
    **dict.fromkeys(("Internal", "Attachable", "Ingress", "ConfigOnly", "EnableIPv6"), False),
    "EnableIPv4": True,
    "ConfigFrom": {"Network": ""},
    "IPAM": {
        "Driver": "default",
        "Options": {"a": "b"},
        "Config": [
            {
                "Subnet": "10.88.0.0/16",
                "IPRange": "10.88.1.0/24",
                "Gateway": "10.88.0.1",
                "AuxiliaryAddresses": {"printer": "10.88.0.7"},
            }
        ],
    },
    "Options": {"com.docker.network.driver.mtu": "1400", "com.docker.network.bridge.enable_icc": "true"},
    "Labels": {"a": "b"},
}
EXEC = {
    "Cmd": ["true"],
    "Env": ["A=b"],
    "WorkingDir": "/",
    "User": "",
    **dict.fromkeys(("Privileged", "Tty", "AttachStdin", "AttachStdout", "AttachStderr"), True),
    "DetachKeys": "ctrl-p",
    "ConsoleSize": [24, 80],
}
BODIES: dict[str, dict[str, Any]] = {
    "/containers/create": CREATE,
    "/networks/create": NETWORK,
    "/networks/app/connect": {"Container": "beside", "EndpointConfig": ENDPOINT},
    "/networks/app/disconnect": {"Container": "standing", "Force": False},
    "/containers/standing/exec": EXEC,
    "/containers/standing/update": {
        **{key: HOST_CONFIG[key] for key in HOST_CONFIG if key in RESOURCES},
        "RestartPolicy": {"Name": "no", "MaximumRetryCount": 0},
    },
}
REFUSED = (400, 403, 404, 409, 500, 501)
"""The engine itself answers some of it with 500. A bug is no answer here, but an exception."""
ACTED_UPON = (
    *("NetworkMode", "PortBindings", "RestartPolicy", "AutoRemove", "PublishAllPorts", "UTSMode"),
    *("Dns", "DnsOptions", "DnsSearch", "ExtraHosts", "Links"),
)
"""Of HostConfig; all else is only kept for `inspect`."""
ONE_WORD = ("Cmd", "Entrypoint", "Shell", "CapAdd", "CapDrop")
"""Lists for which a string may stand (moby: strslice); but not in an exec."""


def places(value: Any, at: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """Where something stands in a body."""
    parts = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for key, part in parts:
        yield *at, key
        yield from places(part, (*at, key))


def replaced(value: Any, place: tuple[Any, ...], new: Any) -> Any:
    if not place:
        return new
    copy = value.copy()
    copy[place[0]] = replaced(value[place[0]], place[1:], new)
    return copy


def at(value: Any, place: tuple[Any, ...]) -> Any:
    for key in place:
        value = value[key]
    return value


def acted_upon(place: tuple[Any, ...]) -> bool:
    """What is only kept shows all it can do when it is looked at."""
    return place[1] in ACTED_UPON if place[0] == "HostConfig" and place[1:] else place[0] not in CONFIG


async def lived(world: World, path: str, answer: Response, *, runs: bool) -> None:
    """What was made can be looked at, run and removed: no answer is a bug."""
    agent = world.running_agent("node-1")
    if path == "/containers/create":
        identity = json.loads(answer.body)["Id"]
        assert (await world.request("node-1", "GET", f"/containers/{identity}/json")).status == 200
        if runs:
            await world.request("node-1", "POST", f"/containers/{identity}/start")
            await world.request("node-1", "GET", "/containers/json?all=1")
        await agent.containers.remove(identity, force=True)
    elif path == "/networks/create":
        identity = json.loads(answer.body)["Id"]
        assert (await world.request("node-1", "GET", f"/networks/{identity}")).status == 200
        await agent.controller.remove_network(identity)
    elif path.endswith("/connect"):
        await agent.container_networks.disconnect("app", "beside", force=True)
    elif path.endswith("/disconnect"):
        await world.request("node-1", "POST", "/networks/app/connect", {"Container": "standing"})


@pytest.mark.parametrize("path", BODIES)
def test_no_value_of_any_field_breaks_a_node_or_leaves_anything_behind(path: str) -> None:
    async def scenario(world: World) -> None:
        subnet = {"Subnet": "10.77.0.0/16"}
        app = {"Name": "app", "IPAM": {"Config": [subnet]}}
        assert (await world.request("node-1", "POST", "/networks/create", app)).status == 201
        await start(world, "node-1", "standing", "app")
        await start(world, "node-1", "beside", "bridge")
        body, before = BODIES[path], tables(world.running_agent("node-1"))
        for place in [(), *places(body)]:
            standing = at(body, place)
            for value in (*KINDS, *EXTREMES[type(standing)]):
                what = f"{path}: {'.'.join(map(str, place))} = {value!r:.60}"
                answer = await world.request("node-1", "POST", path, replaced(body, place, value))
                assert answer.status in (200, 201, *REFUSED), f"{what}: {answer.status} {answer.body!r:.300}"
                is_one_word = isinstance(value, str) and place[-1:] in {(key,) for key in ONE_WORD}
                if type(value) is not type(standing) and not (is_one_word and "exec" not in path):
                    assert answer.status == 400, f"{what} was taken"
                if answer.status in REFUSED:
                    assert json.loads(answer.body)["message"], what
                else:
                    await lived(world, path, answer, runs=place != () and acted_upon(place))
                assert len(world.running_agent("node-1").container_records.all_newest_first()) == 2, what
        if not path.endswith("/disconnect"):  # who comes back has another endpoint
            assert tables(world.running_agent("node-1")) == before

    play(scenario, nodes=1)
