"""The record of Redis. It also stands for the forks that have no record of their own."""

import contextlib
import re
import shlex
from collections.abc import Collection, Iterator

from shoal.databases.record import (
    KEY_VALUE_MODELS,
    Account,
    Database,
    FailoverSetting,
    Occasion,
    Probe,
    Role,
    Settings,
    Shell,
    UserAndPassword,
    has_crash,
)

_CLI = Shell("echo {mark}", notice=r"^-> Redirected to slot \[\d+\] located at \S+\r?\n")


async def _handshake(probe: Probe) -> Role | None:
    role = await probe.exchange(b"*1\r\n$4\r\nROLE\r\n")
    if re.match(rb"\*\d+\r\n\$8\r\nsentinel\r\n", role):
        masters = await probe.exchange(b"*2\r\n$8\r\nSENTINEL\r\n$7\r\nMASTERS\r\n")
        waits_ms = re.findall(rb"down-after-milliseconds\r\n\$\d+\r\n(\d+)", masters)
        return Role("coordinator", max(map(int, waits_ms), default=0) / 1000)
    if re.match(rb"\*\d+\r\n\$\d\r\n(master|slave)\r\n|-(NOAUTH|NOPERM|DENIED|LOADING|ERR) ", role):
        return Role()
    return None


def _logins_in_file(text: str) -> Iterator[UserAndPassword]:
    for line in text.splitlines():
        if not line.lstrip().startswith(("requirepass", "user ")):
            continue
        with contextlib.suppress(ValueError):  # an open quote
            match shlex.split(line):
                case ["requirepass", password]:
                    yield UserAndPassword("", password)
                case ["user", user, *rules] if "on" in rules:
                    yield from (UserAndPassword(user, rule[1:]) for rule in rules if rule.startswith(">"))


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    if "failover" in occasions:
        sentence = "Redis replicates asynchronously, and documents that no setting prevents such a loss."
        if settings.get("min-replicas-to-write") == "0":
            sentence += " `min-replicas-to-write 1`, with a small `min-replicas-max-lag`, limits it."
        yield sentence
    if has_crash(occasions) and settings.get("appendonly") == "no":
        yield "Redis documents this loss for `appendonly no`: set `appendonly yes` and `appendfsync always`."
    elif has_crash(occasions) and (policy := settings.get("appendfsync", "always")) != "always":
        yield f"Redis documents this loss for `appendfsync {policy}`: set `appendfsync always`."


RECORD = Database(
    name="redis",
    driver="redis:RedisSession",
    library="redis",
    models=(*KEY_VALUE_MODELS, "counter", "queue", "log"),
    consistencies=("primary", "wait", "save", "local"),
    shells={"redis-cli": _CLI, "valkey-cli": _CLI},
    port=6379,
    peer_port_offset=10_000,  # each attempt at the bus of a Redis Cluster would leave a warning in the log
    images=("redis", "valkey", "keydb"),
    programs=("redis-server", "valkey-server", "keydb-server"),
    coordinator_programs=("redis-sentinel", "valkey-sentinel"),
    coordinator_marks=("--sentinel", "[sentinel]"),
    handshake=_handshake,
    handshake_rank=1,  # Redis logs a request of HTTP as an attack
    works_in_data_folder=True,  # it has no file open there, unless it appends to one
    accounts=(
        Account("--requirepass"),
        Account("REDIS_PASSWORD"),
        Account("VALKEY_PASSWORD"),
        Account("REDISCLI_AUTH"),
    ),
    logins_in_file=_logins_in_file,
    has_one_writer=True,
    primary_word="master",
    replicates_late=True,
    failover_setting=FailoverSetting("cluster-node-timeout", 0.001, needs_shards=True),
    remedies=_remedies,
)
