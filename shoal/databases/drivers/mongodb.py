"""The ready client of MongoDB. It uses PyMongo, with a direct connection to one member.

Errors leave a write's outcome unknown, because a primary can step down after it has applied the write.
"""

import re
from typing import Any
from urllib.parse import quote

import pymongo
from pymongo import MongoClient, WriteConcern
from pymongo.collection import Collection
from pymongo.common import VALIDATORS
from pymongo.errors import ConfigurationError, ConnectionFailure, OperationFailure
from pymongo.read_concern import ReadConcern

from shoal.databases.drivers.unix_relay import unix_relay
from shoal.databases.session import (
    AccessDenied,
    MemberState,
    NotANumber,
    NotPrimary,
    OtherValue,
    Session,
    StoreMissing,
    Value,
    Write,
)

OWN_DATABASE = "shoal"
UNAUTHORIZED, AUTHENTICATION_FAILED, NOT_YET_INITIALIZED = 13, 18, 94
"""MongoDB's error codes."""
NO_REPLICA_SET = "this server is in no replica set yet: run rs.initiate() in `setup`"
BATCH_SIZE = 100_000
"""By default, a cursor's first reply has only 101 documents. With this, most reads take one round trip."""
MAJORITY = WriteConcern("majority", j=True)
JOURNALED = WriteConcern(1, j=True)
"""The safest concern without a replica set. There, MongoDB confirms MAJORITY before it is durable."""
WRITE_CONCERNS = {
    "linearizable": MAJORITY,
    "majority": MAJORITY,
    "local": WriteConcern(1),
    "default": WriteConcern(),
}
BARRIER = "barrier"
"""The id of the document whose update brings all earlier writes into the journal."""
SERVER_TIMEOUT_FACTOR = 2
"""After this many of the client's timeouts, the server gives up an operation, too (maxTimeMS)."""
TEMPORARY_SERVER = "docker-entrypoint-temp-mongod.pid"
"""The PID file of the server that the official image runs on the usual port while it creates the users."""
_NO_ADAPTIVE_RETRIES: dict[str, Any] = {"maxAdaptiveRetries": 0} if "maxadaptiveretries" in VALIDATORS else {}
"""An older PyMongo makes no such retries, and refuses the option."""
_NOISE = re.compile(r"/\S+/server\.sock:? ?|(, full error| \(configured timeouts|, Timeout): .*", re.DOTALL)


class MongodbSession(Session):
    """Keeps each element of a set, and each register, as a document of the collection STORE."""

    # PyMongo raises ConfigurationError for the features that a member lacks while it starts.
    fault_errors = (ConnectionFailure, OperationFailure, ConfigurationError)
    _is_primary = _is_standalone = _is_router = False
    _replica_set = ""

    def connect(self) -> None:
        path = self.cleanup.enter_context(unix_relay(self.tunnels))
        self._client: MongoClient[dict[str, Any]] = MongoClient(
            f"mongodb://{quote(path, safe='')}",
            username=self.login.user if self.login.password else None,
            password=self.login.password or None,
            authSource=self.login.database if self.spec.user and self.login.database else "admin",
            directConnection=True,
            retryReads=False,
            retryWrites=False,
            # Otherwise a wrong value could spoil its whole reply.
            unicode_decode_error_handler="replace",
            datetime_conversion="DATETIME_AUTO",
            serverMonitoringMode="poll",
            heartbeatFrequencyMS=3_600_000,
            serverSelectionTimeoutMS=int(self.timeout_s * 1000),
            **_NO_ADAPTIVE_RETRIES,
        )
        self.cleanup.callback(self._client.close)
        self._database = self._client[self.login.database or OWN_DATABASE]
        try:
            self._ask_role()
        except OperationFailure as error:
            raise self._classified(error) from None

    def has_store(self, store: str) -> bool:
        try:
            if self._is_temporary_server():
                raise ConnectionError("the image is still initializing its database")
            return store in self._database.list_collection_names()
        except OperationFailure as error:
            raise self._classified(error) from None

    def create_store(self, store: str) -> None:
        self.require_primary()
        if not self.has_store(store):
            try:
                with pymongo.timeout(SERVER_TIMEOUT_FACTOR * self.timeout_s):
                    self._database.create_collection(
                        store, write_concern=self._safest_concern, check_exists=False
                    )
            except OperationFailure as error:
                raise self._classified(error) from None
        if self._is_router:  # a hashed key gives each shard a part of an empty collection at once
            self._client.admin.command("enableSharding", self._database.name)
            self._client.admin.command(
                "shardCollection", f"{self._database.name}.{store}", key={"_id": "hashed"}
            )

    def leads_store(self, store: str) -> bool:
        self._ask_role()
        return self._is_primary

    def read_member_state(self, store: str, *, asks_for_data: bool) -> MemberState:
        state = super().read_member_state(store, asks_for_data=asks_for_data)
        return state._replace(
            leads=(self._replica_set,) if state.leads else ()
        )  # each shard is a replica set

    def read_settings(self) -> dict[str, str]:
        if not self._replica_set:
            return {"replica set": ""}
        config = self._client.admin.command("replSetGetConfig")["config"]
        concern = self._client.admin.command("getDefaultRWConcern").get("defaultWriteConcern", {})
        return {
            "replica set": self._replica_set,
            "w": str(concern.get("w", 1)),
            "electionTimeoutMillis": str(config["settings"]["electionTimeoutMillis"]),
        }

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        with pymongo.timeout(SERVER_TIMEOUT_FACTOR * self.timeout_s):
            value = self._read(store, key, may_lag=may_lag)
            if self._is_standalone and WRITE_CONCERNS[self.consistency] is MAJORITY and not may_lag:
                # A single server shows a write before it is durable, so a crash could take the value back.
                collection = self._database.get_collection(store, write_concern=JOURNALED)
                collection.update_one({"_id": BARRIER}, {"$inc": {"v": 1}}, upsert=True)
        return value

    def write(self, store: str, key: int, request: Write) -> None:
        with pymongo.timeout(SERVER_TIMEOUT_FACTOR * self.timeout_s):
            self._write(store, key, request)

    def _read(self, store: str, key: int, *, may_lag: bool) -> Value:
        level = None if self.consistency == "default" else self.consistency
        if may_lag or self._is_standalone:
            level = "local"
        else:
            self._is_primary &= level == "linearizable"  # a secondary would answer at the other levels
            self.require_primary()
        collection = self._database.get_collection(store, read_concern=ReadConcern(level))
        if self.spec.model == "set":
            # `distinct` answers from the index, in one reply.
            documents = collection.find({}, batch_size=BATCH_SIZE) if may_lag else ()
            elements = [document["_id"] for document in documents] if may_lag else collection.distinct("_id")
            return tuple(self._parse_integer(element) for element in elements if element != BARRIER)
        document = collection.find_one({"_id": key})
        return None if document is None else self._parse_integer(document.get("v"))

    def _parse_integer(self, stored: object) -> int:
        """Return a value of one of BSON's integer types. No client writes 7.0, "7" or true."""
        if not isinstance(stored, int) or isinstance(stored, bool):
            raise NotANumber(stored)
        return self.parse_number(str(int(stored)))

    def _write(self, store: str, key: int, request: Write) -> None:
        self.require_primary()
        is_safest = self.consistency == "linearizable"
        concern = self._safest_concern if is_safest else WRITE_CONCERNS[self.consistency]
        collection: Collection[dict[str, Any]] = self._database.get_collection(store, write_concern=concern)
        if self.spec.model == "set":
            collection.insert_one({"_id": request.argument})
        elif request.function == "cas":
            old, new = request.argument
            if not collection.update_one({"_id": key, "v": old}, {"$set": {"v": new}}).matched_count:
                raise OtherValue
        else:
            operator = "$inc" if self.spec.model == "counter" else "$set"
            collection.update_one({"_id": key}, {operator: {"v": request.argument}}, upsert=True)

    @property
    def _safest_concern(self) -> WriteConcern:
        return JOURNALED if self._is_standalone else MAJORITY

    def require_primary(self) -> None:
        """Raise NotPrimary on a secondary. If a primary steps down, the next error ends the session."""
        if not self._is_primary:
            self._ask_role()
        if not self._is_primary:
            raise NotPrimary

    def _ask_role(self) -> None:
        hello = self._client.admin.command("isMaster")
        if hello.get("isreplicaset"):
            raise (StoreMissing if self._lacks_configuration() else ConnectionError)(NO_REPLICA_SET)
        self._is_primary, self._replica_set = hello["ismaster"], hello.get("setName", "")
        self._is_router = hello.get("msg") == "isdbgrid"
        self._is_standalone = not (self._replica_set or self._is_router)

    def _lacks_configuration(self) -> bool:
        """Return whether the server has no replica set at all, as with an empty data folder."""
        try:
            self._client.admin.command("replSetGetStatus")
        except OperationFailure as error:
            return error.code == NOT_YET_INITIALIZED
        return False

    def _is_temporary_server(self) -> bool:
        try:
            arguments = self._client.admin.command("getCmdLineOpts")["argv"]
        except OperationFailure as error:
            if error.code != UNAUTHORIZED:
                raise
            return False  # the temporary server allows everything
        return any(argument.endswith(TEMPORARY_SERVER) for argument in arguments)

    def _classified(self, error: OperationFailure) -> Exception:
        is_denied = error.code in (UNAUTHORIZED, AUTHENTICATION_FAILED)
        return AccessDenied(self.describe_error(error)) if is_denied else error

    def describe_error(self, error: Exception) -> str:
        return _NOISE.sub("", super().describe_error(error))
