"""What nodes asked and were told, in words, and which of it is kept for a failure."""

import pytest

from shoal.kvstore.store import (
    CommitResult,
    Compare,
    Delete,
    KeyChangeEvent,
    KeyValue,
    Put,
    Transaction,
    WatchEventBatch,
    absent,
)
from shoal.node.state import keys
from shoal.testbed.exchanges import (
    KEPT,
    OWN,
    SWARM,
    NodeRequestLog,
    NodeRequestRecord,
    describe_request_and_response,
    store_operation_of,
)

IDENTITY = "0123456789ab" + 52 * "c"
CHANGE = Transaction(
    (Compare(keys.NETWORKS_GUARD, 7), absent(keys.NETWORKS + IDENTITY)),
    (Put(keys.NETWORKS + IDENTITY, b"secret"), Delete(keys.NODES + "node-1")),
)
ASKED = "swarm store: commit put networks/0123456789ab; delete nodes/node-1"
RELIED = "if networks_guard at 7, networks/0123456789ab absent"


def item(key: str, revision: int) -> KeyValue:
    return KeyValue(key, b"", revision, revision)


@pytest.mark.parametrize(
    ("exchange", "line"),
    [
        (
            NodeRequestRecord("a", SWARM, "commit", CHANGE, CommitResult(True, 8)),
            f"{ASKED} {RELIED} -> revision 8",
        ),
        (
            NodeRequestRecord(
                "a",
                SWARM,
                "commit",
                CHANGE,
                CommitResult(
                    False,
                    9,
                    {keys.NETWORKS_GUARD: item(keys.NETWORKS_GUARD, 9), keys.NETWORKS + IDENTITY: None},
                ),
            ),
            f"{ASKED} {RELIED} -> refused: networks_guard at 9",
        ),
        (
            NodeRequestRecord("a", SWARM, "commit", CHANGE, problem="no answer", unsure=True, took_s=4.0),
            f"{ASKED} {RELIED} -> after 4.00 s no answer",
        ),
        (
            NodeRequestRecord(
                "a",
                SWARM,
                "watch event",
                WatchEventBatch(
                    8, [KeyChangeEvent(keys.NODES + "b", None), KeyChangeEvent("x", item("x", 8))]
                ),
            ),
            "swarm store: watch event of revision 8: put x; delete nodes/b",
        ),
        (
            NodeRequestRecord("a", OWN, "get", keys.IDENTITY, item(keys.IDENTITY, 2)),
            "own store: get identity -> at 2",
        ),
        (NodeRequestRecord("a", "b", "probe", problem="silence"), "b: probe -> nobody answered: silence"),
    ],
)
def test_an_exchange_is_one_line(exchange: NodeRequestRecord, line: str) -> None:
    assert describe_request_and_response(exchange) == line


def test_of_a_large_transaction_some_keys_are_named() -> None:
    many = Transaction((), tuple(Put(f"k{number}", b"") for number in range(100)))
    line = describe_request_and_response(NodeRequestRecord("a", SWARM, "commit", many, CommitResult(True, 2)))
    assert line.endswith("k10, k11 and 88 more -> revision 2")


def test_what_is_kept_explains_something_and_is_bounded() -> None:
    last = NodeRequestLog(lambda: 1.5)
    last.record_request(NodeRequestRecord("a", SWARM, "commit", CHANGE, CommitResult(True, 8)))
    last.record_request(NodeRequestRecord("a", SWARM, "renew", "lease 1"))
    for _ in range(3):
        last.record_request(NodeRequestRecord("a", SWARM, "renew", "lease 1", problem="cut off"))
    assert [(line.at, line.who, line.what) for line in last.report_lines()] == [
        (1.5, "a", f"{ASKED} {RELIED} -> revision 8"),
        (1.5, "a", "swarm store: renew lease 1 -> cut off"),
    ]
    for revision in range(9, 99):
        last.record_request(NodeRequestRecord("a", SWARM, "watch event", WatchEventBatch(revision, ())))
    assert len(last.report_lines()) == KEPT


@pytest.mark.parametrize(
    ("exchange", "succeeded"),
    [
        (NodeRequestRecord("a", SWARM, "commit", CHANGE, CommitResult(True, 8), took_s=0.5), True),
        (NodeRequestRecord("a", SWARM, "commit", CHANGE, CommitResult(False, 8), took_s=0.5), False),
        (NodeRequestRecord("a", SWARM, "commit", CHANGE, problem="cut off", took_s=0.5), False),
        (NodeRequestRecord("a", SWARM, "commit", CHANGE, problem="no answer", unsure=True, took_s=0.5), None),
    ],
)
def test_checkers_of_histories_are_told_what_is_known(
    exchange: NodeRequestRecord, succeeded: bool | None
) -> None:
    found = store_operation_of(exchange, 2.0)
    assert found is not None
    assert (found.start, found.end, found.succeeded) == (1.5, 2.0, succeeded)
