"""The record of NATS JetStream."""

import json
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
    UserAndPassword,
    read_greeting,
)

_VALUE = r"""\s*[:=\s]\s*("[^"]*"|'[^']*'|[^\s,}]+)"""
_USER = rf"""\buser(?:name)?"?{_VALUE}[\s,]*"?pass(?:word)?"?{_VALUE}"""
_TOKEN = rf"""\btoken"?{_VALUE}"""


async def _handshake(probe: Probe) -> Role | None:
    greeting = await read_greeting(probe)
    if not greeting.startswith(b"INFO {"):
        return None
    try:
        has_store = json.loads(greeting.partition(b"\r\n")[0].removeprefix(b"INFO ")).get("jetstream")
    except ValueError:
        return None
    return Role("member" if has_store else "no store")


def _logins_in_file(text: str) -> Iterator[UserAndPassword]:
    for user, password in re.findall(_USER, text):
        yield UserAndPassword(user.strip("\"'"), password.strip("\"'"))
    for token in re.findall(_TOKEN, text):
        yield UserAndPassword("", token.strip("\"'"))


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    if "power failure" in occasions and (interval := settings.get("sync_interval", "2m")) != "always":
        yield f"NATS documents that JetStream syncs only every {interval}: set `sync_interval: always`."


RECORD = Database(
    name="nats",
    driver="nats:NatsSession",
    library="nats",
    models=KEY_VALUE_MODELS,
    consistencies=("leader",),
    port=4222,
    images=("nats",),
    programs=("nats-server",),
    handshake=_handshake,
    handshake_rank=3,
    data_files=r"(.*/jetstream)/[^/]+/(?:streams|_js_)/.+",
    accounts=(Account("--pass", "--user"), Account("--auth")),
    logins_in_file=_logins_in_file,
    setting_patterns={"sync_interval": r"""(?m)^[^#\n]*\bsync(?:_interval)?"?\s*[:= ]\s*["']?(\w+)"""},
    remedies=_remedies,
)
