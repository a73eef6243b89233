"""Says what the commands and the replies of MongoDB mean."""

import re
import zlib
from dataclasses import dataclass, field

from ..model.call_protocols import Repeat
from .bson import Document
from .conversation import OK, Outcome, Request
from .kinds import name_with_table
from .stream import Content, Unreadable


def _names(text: str) -> frozenset[bytes]:
    return frozenset(text.encode().split())


MAX_TRANSACTIONS = 256
MEANINGFUL_FIELDS = _names("""
    autocommit code collection lastErrorObject lsid maxAwaitTimeMS maxTimeMS n nErrors nModified ok pipeline
    sort txnNumber update updates upserted writeConcernError writeErrors
""")
VARYING_FIELDS = _names("""
    $clusterTime $configServerState $configTime $gleStats $topologyTime electionId lastCommittedOpTime lsid
    maxTimeMS operationTime opTime readConcern recoveryToken txnNumber writeConcern
""")
"""The fields that differ between equal calls. Drivers put the time that is left into maxTimeMS and
writeConcern, and a cluster time into readConcern."""
_SETUP = _names("""
    aborttransaction authenticate buildinfo connectionstatus endsessions getcmdlineopts getlog getnonce
    getparameter hello hostinfo ismaster killcursors killsessions logout ping refreshsessions replsetheartbeat
    replsetupdateposition saslcontinue saslstart startsession whatsmyuri
""")
_READS = _names("""
    collstats count currentop datasize dbhash dbstats distinct explain filemd5 find getlasterror
    listcollections listcommands listdatabases listindexes listsearchindexes listshards replsetgetconfig
    replsetgetstatus serverstatus top
""")
_WRITES = _names("""
    bulkwrite collmod create createindexes delete drop dropdatabase dropindexes findandmodify insert
    renamecollection update
""")
_COMMAND = re.compile(rb"[A-Za-z_]\w{0,63}")
_WRITING_STAGE = re.compile(rb"[\x02\x03]\$(out|merge)\0")
_ADDING_OPERATOR = re.compile(rb"\x03\$(inc|mul|push|pop)\0")
_UPDATE_PIPELINE = re.compile(rb"\x04u\0")
_NO_DOCUMENT = b"\x10n\0\0\0\0\0"
_ARRAY = 0x04
_NESTED_CODE = re.compile(rb"\x10code\0(.{4})", re.DOTALL)
_OWN_TROUBLE = frozenset({
    1, 8, 146, 14031,  # internal errors, the memory and the disk
    6, 7, 89, 9001,  # of the network between the servers
    50, 91, 262, 11600, 11601, 11602,  # interrupted
    64, 133, 134, 189, 10107, 13435, 13436,  # no primary, or no majority
})  # fmt: skip


def describe_command(document: Document) -> Request:
    """Describe a command outside a transaction."""
    name = next(iter(document.fields), b"")
    if not _COMMAND.fullmatch(name):
        raise Unreadable("a command has no name")
    verb, command = name.decode(), name.lower()
    if command in _SETUP:
        return Request(verb, is_blocking=b"maxAwaitTimeMS" in document.fields, is_setup=True)
    if command == b"getmore":
        kind = name_with_table(verb, document.get(b"collection").text)
        return Request(kind, is_blocking=b"maxTimeMS" in document.fields)
    kind = name_with_table(verb, document.get(name).text)
    if command == b"aggregate":
        pipeline = document.get(b"pipeline")
        if _WRITING_STAGE.search(pipeline.head):
            return Request(kind, is_write=True, repeat="unknown")
        return Request(kind, is_write=pipeline.is_cut_short, is_effect_unknown=pipeline.is_cut_short)
    if command in _READS or command in _WRITES:
        is_write = command in _WRITES
        return Request(kind, is_write=is_write, repeat=_repeat_of(command, document) if is_write else "")
    # The value of an unknown command may be a user's data rather than a collection.
    return Request(verb, is_write=True, is_effect_unknown=True, repeat="unknown")


def _repeat_of(command: bytes, document: Document) -> Repeat:
    """Say what a write does if it is executed again."""
    if command == b"insert":
        return "adds"
    if command == b"bulkwrite":
        return "unknown"
    if command not in (b"update", b"findandmodify"):
        return "same"
    change = document.get(b"updates" if command == b"update" else b"update")
    if _ADDING_OPERATOR.search(change.head):
        return "adds"
    is_pipeline = _UPDATE_PIPELINE.search(change.head) if command == b"update" else change.type_code == _ARRAY
    takes_next = b"sort" in document.fields  # as a worker takes the oldest job
    return "unknown" if is_pipeline or takes_next or change.is_cut_short else "same"


def retry_key_of(document: Document) -> int:
    """Return a checksum of the session and number by which the server recognizes a retryable write."""
    if b"txnNumber" not in document.fields:
        return 0
    return zlib.crc32(document.get(b"lsid").head + document.get(b"txnNumber").head)


def has_changed_nothing(reply: Document) -> bool:
    """Return whether the reply to a write reports no changed document."""
    if b"nModified" in reply.fields:
        return not reply.get(b"nModified").number and b"upserted" not in reply.fields
    if b"n" in reply.fields:
        return not reply.get(b"n").number
    return _NO_DOCUMENT in reply.get(b"lastErrorObject").head


def outcome_of_reply(document: Document) -> Outcome:
    """Return the outcome of a command. The status of an error is its code, such as "11000"."""
    if not document.get(b"ok").number:
        return _outcome_of_code(document.get(b"code").number)
    if code := _nested_code(document, b"writeErrors"):
        return _outcome_of_code(code)
    if code := _nested_code(document, b"writeConcernError"):
        return Outcome("failed", str(code))  # the write was made, so it was not refused
    return Outcome("refused") if document.get(b"nErrors").number else OK


def _nested_code(document: Document, name: bytes) -> int:
    found = _NESTED_CODE.search(document.get(name).head)
    return int.from_bytes(found[1], "little") if found else 0


def _outcome_of_code(code: float) -> Outcome:
    return Outcome("failed" if code in _OWN_TROUBLE else "refused", f"{code:.0f}" if code else "")


@dataclass(slots=True)
class _Writes:
    first: Request
    """The first known write, or else the first command with an unknown effect."""
    content: Content = field(default_factory=Content)


class Transactions:
    """Follows the latest transactions of a connection. Each belongs to a session, and may use others too."""

    def __init__(self) -> None:
        self._writes: dict[bytes, _Writes] = {}

    def describe(self, document: Document) -> Request:
        """Describe a command. A commit adds its writes to its content, so only equal ones look alike."""
        request = describe_command(document)
        if not request.is_write or b"autocommit" not in document.fields:
            return request
        transaction = document.get(b"lsid").head[:128] + document.get(b"txnNumber").head[:8]
        if request.kind != "commitTransaction":
            self._add_write(transaction, request, document.content)
            return Request(request.kind, repeat=request.repeat)
        if writes := self._writes.get(transaction):
            document.content.add_to_digest(writes.content.digest.to_bytes(4))
            return writes.first._replace(kind=f"commitTransaction of {writes.first.kind}", repeat="")
        document.content.add_to_digest(transaction)  # nothing else tells such commits apart
        return request

    def _add_write(self, transaction: bytes, request: Request, content: Content) -> None:
        writes = self._writes.setdefault(transaction, _Writes(request))
        if writes.first.is_effect_unknown and not request.is_effect_unknown:
            writes.first = request
        writes.content.include(content)
        if len(self._writes) > MAX_TRANSACTIONS:
            del self._writes[next(iter(self._writes))]
