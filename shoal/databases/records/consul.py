"""The record of Consul's key-value store."""

import re
from collections.abc import Collection, Iterator

from shoal.databases.record import (
    KEY_VALUE_MODELS,
    Account,
    Database,
    Occasion,
    Probe,
    Role,
    Settings,
    has_crash,
)


async def _handshake(probe: Probe) -> Role | None:
    leader = await probe.get_json("/v1/status/leader")
    return Role() if isinstance(leader, str) and re.fullmatch(r"(.+:\d+)?", leader) else None


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    if "dev" in settings and (has_crash(occasions) or "replacement" in occasions):
        yield "Consul documents that `-dev` keeps all data in memory: run it with `-server` and `-data-dir`."


RECORD = Database(
    name="consul",
    driver="consul:ConsulSession",
    models=KEY_VALUE_MODELS,
    consistencies=("consistent", "default", "stale"),
    login_keys=("password",),
    port=8500,
    images=("consul",),
    programs=("consul",),
    handshake=_handshake,
    data_files=r"(.*/raft)/.+",
    accounts=(Account("CONSUL_HTTP_TOKEN"),),
    coordinates_others=True,
    setting_patterns={"dev": r"(?:^|\s)(--?dev)(?:\s|$)"},
    remedies=_remedies,
)
