"""The record of MongoDB."""

import struct
from collections.abc import Collection, Iterator

lazy import bson

from shoal.databases.record import (
    KEY_VALUE_MODELS,
    LOGIN_KEYS,
    Account,
    Database,
    FailoverSetting,
    Occasion,
    Probe,
    Role,
    Settings,
    has_crash,
)

_OP_QUERY, _OP_REPLY, _REQUEST_ID = 2004, 1, 0x5A0A1
"""MongoDB has dropped OP_QUERY for all but this first question, which every version therefore answers."""


async def _handshake(probe: Probe) -> Role | None:
    query = struct.pack("<i", 0) + b"admin.$cmd\0" + struct.pack("<ii", 0, -1) + bson.encode({"isMaster": 1})
    request = struct.pack("<iiii", 16 + len(query), _REQUEST_ID, 0, _OP_QUERY) + query
    reply = await probe.exchange(
        request, lambda data: len(data) >= max(4, int.from_bytes(data[:4], "little"))
    )
    if reply[8:16] != struct.pack("<ii", _REQUEST_ID, _OP_REPLY):
        return None
    try:
        hello = bson.decode(reply[36:])  # after the header and the fixed fields of OP_REPLY
    except bson.InvalidBSON:
        return None
    if hello.get("msg") == "isdbgrid":
        return Role("router")
    return Role("coordinator" if hello.get("arbiterOnly") or "configsvr" in hello else "member")


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    consistency = settings["consistency"]
    waits_for_minority = consistency == "local" or (
        consistency == "default" and settings.get("w", "majority") != "majority"
    )
    if settings.get("replica set") == "":
        if has_crash(occasions) and consistency != "linearizable":
            yield "MongoDB documents this loss for writes that skip the journal: write with `j: true`."
    elif waits_for_minority and (has_crash(occasions) or "failover" in occasions):
        yield (
            "MongoDB documents this loss for a write concern below the majority: "
            "write with `w: majority`, or make that the default with `setDefaultRWConcern`."
        )


RECORD = Database(
    name="mongodb",
    driver="mongodb:MongodbSession",
    library="pymongo",
    models=(*KEY_VALUE_MODELS, "counter"),
    consistencies=("linearizable", "majority", "local", "default"),
    login_keys=LOGIN_KEYS,
    port=27017,
    images=("mongo", "mongodb"),
    programs=("mongod",),
    client_programs=("mongo", "mongosh"),
    handshake=_handshake,
    data_files=r"(.*?)/(?:WiredTiger\.wt|(?:journal/)?WiredTigerLog\.\d+)",
    data_folders=("/data/db",),
    accounts=(
        Account("MONGO_INITDB_ROOT_PASSWORD", "MONGO_INITDB_ROOT_USERNAME"),
        Account("MONGODB_ROOT_PASSWORD", "MONGODB_ROOT_USER", "root"),
    ),
    has_one_writer=True,
    primary_word="primary",
    failover_setting=FailoverSetting("electionTimeoutMillis", 0.001),
    derived_consistency="default",
    remedies=_remedies,
)
