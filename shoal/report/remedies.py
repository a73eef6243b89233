"""Names the setting that prevents a loss which the system documents for the settings that it has.

The rules read the settings that the servers have shown. The sources are in
docs/reference/experiments/clients.md.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Literal

from shoal.scenario.results.stores import StoreResult, join_names

type Occasion = Literal["crash", "power failure", "failover", "replacement", "other"]
type Settings = Mapping[str, str]
type Rules = Callable[[Settings, Collection[str]], Iterator[str]]
_ON = ("true", "on", "yes", "1", "quorum")


def remedies_for(store: StoreResult, occasions: Collection[str], hit: Collection[str]) -> list[str]:
    """Return a sentence for each setting that explains a loss on these occasions. The faults have ``hit``."""
    sentences = [*_unkept_data(store, occasions, hit)]
    members = [name for name in store.settings if name in hit] or list(store.settings)
    for name in members if store.system in _RULES else ():
        settings = {**store.settings[name], "consistency": store.consistency}
        sentences += _RULES[store.system](settings, occasions)
    return list(dict.fromkeys(sentences))


def _unkept_data(store: StoreResult, occasions: Collection[str], hit: Collection[str]) -> Iterator[str]:
    containers: dict[str, list[str]] = {}
    for place in store.places:
        is_lost = place.storage == "memory" or ("replacement" in occasions and place.storage != "volume")
        if is_lost and place.container in hit:
            containers.setdefault(place.folder, []).append(place.container)
    for folder, names in containers.items():
        yield f"The data of {join_names(names)} lie in {folder}, outside every named volume: mount one there."


def _has_crash(occasions: Collection[str]) -> bool:
    return "crash" in occasions or "power failure" in occasions


def _redis(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    if "failover" in occasions:
        sentence = "Redis replicates asynchronously, and documents that no setting prevents such a loss."
        if settings.get("min-replicas-to-write") == "0":
            sentence += " `min-replicas-to-write 1`, with a small `min-replicas-max-lag`, limits it."
        yield sentence
    if _has_crash(occasions) and settings.get("appendonly") == "no":
        yield "Redis documents this loss for `appendonly no`: set `appendonly yes` and `appendfsync always`."
    elif _has_crash(occasions) and (policy := settings.get("appendfsync", "always")) != "always":
        yield f"Redis documents this loss for `appendfsync {policy}`: set `appendfsync always`."


def _postgres(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    commit = settings.get("synchronous_commit")
    if "failover" in occasions and "patroni.synchronous_mode" in settings:
        if settings["patroni.synchronous_mode"] not in _ON:
            yield (
                "Patroni documents this loss for asynchronous replication: "
                "set `synchronous_mode: true` and `synchronous_mode_strict: true`."
            )
        elif settings["patroni.synchronous_mode_strict"] not in _ON:
            yield (
                "Patroni documents that a primary without a standby goes on alone: "
                "set `synchronous_mode_strict: true`."
            )
    elif "failover" in occasions and settings.get("synchronous_standby_names") == "":
        yield "PostgreSQL documents this loss for asynchronous replication: set `synchronous_standby_names`."
    waits_for_nothing = commit == "off" and _has_crash(occasions)
    if waits_for_nothing or (commit in ("off", "local") and "failover" in occasions):
        yield f"PostgreSQL documents this loss for `synchronous_commit={commit}`: set it to `on`."
    if "power failure" in occasions and settings.get("fsync") == "off":
        yield "PostgreSQL documents this loss for `fsync=off`: set it to `on`."


def _mysql(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    flushing = settings.get("innodb_flush_log_at_trx_commit")
    if (flushing == "0" and _has_crash(occasions)) or (flushing == "2" and "power failure" in occasions):
        yield f"This loss is documented for `innodb_flush_log_at_trx_commit={flushing}`: set it to 1."
    logs_lazily = settings.get("log_bin") == "ON" and settings.get("sync_binlog", "1") != "1"
    if "power failure" in occasions and logs_lazily:
        yield f"This loss is documented for `sync_binlog={settings['sync_binlog']}`: set it to 1."
    semi_sync = (settings.get(f"rpl_semi_sync_{role}_enabled") for role in ("master", "source"))
    is_group = bool(settings.get("group_replication_group_name"))
    if "failover" in occasions and flushing and "ON" not in semi_sync and not is_group:
        yield "This loss is documented for asynchronous replication: turn on semisynchronous replication."


def _mongodb(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    consistency = settings["consistency"]
    waits_for_minority = consistency == "local" or (
        consistency == "default" and settings.get("w", "majority") != "majority"
    )
    if settings.get("replica set") == "":
        if _has_crash(occasions) and consistency != "linearizable":
            yield "MongoDB documents this loss for writes that skip the journal: write with `j: true`."
    elif waits_for_minority and (_has_crash(occasions) or "failover" in occasions):
        yield (
            "MongoDB documents this loss for a write concern below the majority: "
            "write with `w: majority`, or make that the default with `setDefaultRWConcern`."
        )


def _nats(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    if "power failure" in occasions and (interval := settings.get("sync_interval", "2m")) != "always":
        yield f"NATS documents that JetStream syncs only every {interval}: set `sync_interval: always`."


def _etcd(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    if "power failure" in occasions and "unsafe-no-fsync" in settings:
        yield "etcd documents this loss for `--unsafe-no-fsync`: remove that option."


def _consul(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    if "dev" in settings and (_has_crash(occasions) or "replacement" in occasions):
        yield "Consul documents that `-dev` keeps all data in memory: run it with `-server` and `-data-dir`."


def _zookeeper(settings: Settings, occasions: Collection[str]) -> Iterator[str]:
    if "power failure" in occasions and settings.get("forceSync") == "no":
        yield "ZooKeeper documents this loss for `forceSync=no`: set it to `yes`."


_RULES: dict[str, Rules] = {
    "consul": _consul,
    "etcd": _etcd,
    "mariadb": _mysql,
    "mongodb": _mongodb,
    "mysql": _mysql,
    "nats": _nats,
    "postgres": _postgres,
    "redis": _redis,
    "zookeeper": _zookeeper,
}
