"""The record of etcd."""

from collections.abc import Collection, Iterator

from shoal.databases.record import KEY_VALUE_MODELS, Account, Database, Occasion, Probe, Role, Settings


async def _handshake(probe: Probe) -> Role | None:
    versions = await probe.get_json("/version")
    return Role() if isinstance(versions, dict) and "etcdserver" in versions else None


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    if "power failure" in occasions and "unsafe-no-fsync" in settings:
        yield "etcd documents this loss for `--unsafe-no-fsync`: remove that option."


RECORD = Database(
    name="etcd",
    driver="etcd:EtcdSession",
    models=KEY_VALUE_MODELS,
    consistencies=("linearizable", "serializable"),
    port=2379,
    images=("etcd",),
    programs=("etcd",),
    handshake=_handshake,
    handshake_rank=4,
    data_files=r"(.*/member)/(?:snap/db|wal/.+)|(.*)/[0-9a-f-]+\.wal",
    accounts=(Account("ETCD_ROOT_PASSWORD", default_user="root"),),
    coordinates_others=True,
    setting_patterns={"unsafe-no-fsync": r"(?i)(--unsafe-no-fsync(?!=false)|ETCD_UNSAFE_NO_FSYNC=true)"},
    remedies=_remedies,
)
