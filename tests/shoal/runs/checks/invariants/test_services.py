"""What the invariants of services find, in a swarm made by hand."""

from shoal.kvstore.store import Put, Transaction
from shoal.node.state import keys
from shoal.runs.checks.invariants.services import NoStaleLeaderWritesInvariant, ReplicaCountInvariant
from shoal.testbed.exchanges import StoreTransactionRecord
from shoal.testbed.snapshot import ServiceSnapshot, SwarmSnapshot, TaskSnapshot
from tests.shoal.runs.checks.invariants.snapshots import moment

ELECTION = Transaction((), (Put(keys.LEADER, b""),))
CHANGE = Transaction((), (Put(keys.TASKS + "t1", b""),))
LONG_S = 10.0


def task(slot: str, **fields: object) -> TaskSnapshot:
    known = {"service_name": "web", "desired": "running", "state": "running", "node": "node-1", **fields}
    return TaskSnapshot(id=f"t{slot}", service="s1", slot=slot, **known)  # type: ignore[arg-type]


def found(*tasks: TaskSnapshot) -> list[str]:
    """What is told of a service that wants two replicas and has had these tasks for some time."""
    invariant, services = ReplicaCountInvariant(), (ServiceSnapshot("s1", "web", replicas=2),)

    def after(at: float) -> SwarmSnapshot:
        return moment(at, services=services, tasks=tasks, managers=("node-1",), leader="n1")

    assert not list(invariant.find_violations(after(0.0)))
    return [violation.sentence for violation in invariant.find_violations(after(LONG_S))]


def test_missing_double_and_misplaced_tasks_are_found() -> None:
    assert found(task("1"), task("2")) == []
    assert found(task("1"), task("2", state="failed")) == ["web has tasks in 1 slots, and wants 2"]
    assert found(task("1"), task("2"), task("2")) == ["2 tasks run in slot 2 of web"]
    wrong = "a task of web.2 is on node-1, which may not run it"
    assert found(task("1"), task("2", permitted=False)) == [wrong]


def test_who_changes_tasks_while_another_manager_leads_is_found() -> None:
    invariant = NoStaleLeaderWritesInvariant()

    def told(client: str, start: float, transaction: Transaction, *, succeeded: bool = True) -> list[str]:
        operation = StoreTransactionRecord(client, "swarm", start, start + 0.1, transaction, succeeded)
        return [violation.sentence for violation in invariant.check_store_operation(operation)]

    assert told("node-1", 1.0, ELECTION) == told("node-1", 2.0, CHANGE) == []
    assert told("node-2", 3.0, ELECTION) == told("node-2", 4.0, CHANGE) == []
    assert told("node-1", 5.0, CHANGE, succeeded=False) == []
    assert told("node-1", 5.0, CHANGE) == ["node-1 has changed tasks, but node-2 leads since 3.100 s"]
