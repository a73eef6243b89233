"""The record of ZooKeeper."""

from collections.abc import Collection, Iterator

from shoal.databases.record import KEY_VALUE_MODELS, Database, Occasion, Probe, Role, Settings


async def _handshake(probe: Probe) -> Role | None:
    reply = await probe.exchange(b"srvr")
    is_server = reply.startswith((b"Zookeeper version:", b"This ZooKeeper instance", b"srvr is not executed"))
    return Role() if is_server else None


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    if "power failure" in occasions and settings.get("forceSync") == "no":
        yield "ZooKeeper documents this loss for `forceSync=no`: set it to `yes`."


RECORD = Database(
    name="zookeeper",
    driver="zookeeper:ZookeeperSession",
    library="kazoo",
    models=KEY_VALUE_MODELS,
    consistencies=("quorum", "sync", "local"),
    port=2181,
    images=("zookeeper", "cp-zookeeper"),
    programs=("QuorumPeerMain", "ZooKeeperServerMain"),
    launchers=("zkServer.sh",),
    handshake=_handshake,
    data_files=r"(.*/version-2)/(?:log|snapshot)\.[0-9a-f]+",
    closes_data_files=True,
    coordinates_others=True,
    setting_patterns={"forceSync": r"(?m)^[^#\n]*forceSync=(\w+)"},
    remedies=_remedies,
)
