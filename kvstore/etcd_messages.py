"""Converts the Store's value types to etcd's protobuf messages and back (api/etcdserverpb/rpc.proto)."""

from aetcd import rpc

from .store import Compare, Delete, KeyChangeEvent, KeyValue, Put, Transaction

MATCHES_ALL = b"\0"
"""Used as both ``key`` and ``range_end``, it selects all keys."""


def encode_key(key: str) -> bytes:
    """Encode a key as UTF-8 for etcd.

    Another program may have stored a key that is not valid UTF-8. If decode_key() has decoded such a key,
    this function restores its original bytes.
    """
    return key.encode(errors="surrogateescape")


def decode_key(key: bytes) -> str:
    """Decode a key from etcd to text. This is the inverse of encode_key()."""
    return key.decode(errors="surrogateescape")


def prefix_range(prefix: str) -> tuple[bytes, bytes]:
    """Return the half-open key range that covers a prefix."""
    if not prefix:
        return MATCHES_ALL, MATCHES_ALL
    first = encode_key(prefix)
    # No byte of UTF-8 is 0xff, so the last byte can always be increased by one.
    return first, first[:-1] + bytes([first[-1] + 1])


def decode_key_value(message: rpc.KeyValue) -> KeyValue:
    """Convert etcd's KeyValue message to a KeyValue."""
    return KeyValue(
        decode_key(message.key), message.value, message.create_revision, message.mod_revision, message.lease
    )


def decode_event(message: rpc.Event) -> KeyChangeEvent:
    """Convert etcd's watch event to a KeyChangeEvent."""
    deleted = message.type == rpc.Event.DELETE
    return KeyChangeEvent(decode_key(message.kv.key), None if deleted else decode_key_value(message.kv))


def encode_transaction(transaction: Transaction) -> rpc.TxnRequest:
    """Convert a Transaction to etcd's TxnRequest message.

    If the transaction's conditions fail, the request makes etcd return the keys that they tested.
    """
    compared = dict.fromkeys(compare.key for compare in transaction.compares)
    return rpc.TxnRequest(
        compare=[encode_compare(compare) for compare in transaction.compares],
        success=[encode_operation(operation) for operation in transaction.operations],
        failure=[rpc.RequestOp(request_range=rpc.RangeRequest(key=encode_key(key))) for key in compared],
    )


def encode_compare(compare: Compare) -> rpc.Compare:
    """Convert a Compare to etcd's message.

    A test for an absent key needs no special case: etcd also gives such a key mod_revision 0
    (server/etcdserver/apply.go).
    """
    return rpc.Compare(
        result=rpc.Compare.EQUAL,
        target=rpc.Compare.MOD,
        key=encode_key(compare.key),
        mod_revision=compare.modified,
    )


def encode_operation(operation: Put | Delete) -> rpc.RequestOp:
    """Convert a Put or a Delete to etcd's RequestOp message."""
    key = encode_key(operation.key)
    if isinstance(operation, Put):
        put = rpc.PutRequest(key=key, value=operation.value, lease=operation.lease)
        return rpc.RequestOp(request_put=put)
    return rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key))


def decode_compared_keys(transaction: Transaction, response: rpc.TxnResponse) -> dict[str, KeyValue | None]:
    """Extract from etcd's response the values of the keys that a failed transaction's conditions tested."""
    items: dict[str, KeyValue | None] = {compare.key: None for compare in transaction.compares}
    for answer in response.responses:
        for message in answer.response_range.kvs:
            item = decode_key_value(message)
            items[item.key] = item
    return items
