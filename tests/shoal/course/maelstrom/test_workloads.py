"""Right programs pass under faults, and wrong ones are told apart, each with its reason."""

import pytest

from tests.shoal.course.maelstrom.runs import run

RIGHT = [
    ("echo", "echo.py", ("pause",)),
    ("unique-ids", "ids.py", ("crash", "partition")),
    ("broadcast", "gossip.py", ("crash", "partition", "duplicate")),
    ("lin-kv", "store.py", ("pause",)),
]
RIGHT_IN_JAVASCRIPT = [
    ("pn-counter", "counter.js", ("partition", "loss", "duplicate")),
    ("g-counter", "counter.js", ("one-way", "pause")),
    ("kafka", "log.js", ("pause",)),
    ("txn-list-append", "txn.js", ("crash", "partition")),
    ("txn-rw-register", "txn.js", ("pause",)),
]
WRONG = [
    ("echo", "echo.py shout", (), "wrong echo: n1 answers 'PLEASE ECHO "),
    ("echo", "echo.py chatter", (), '"got an echo" is not a message: JSON is malformed'),
    ("echo", "echo.py exit", (), "has ended by itself, with exit code 1. Its last lines on standard error:"),
    (
        "echo",
        "echo.py silent",
        (),
        "has not answered init within 10 s. Its last lines on standard error:\n  I sleep",
    ),
    ("echo", "echo.py endless", (), "has written more than 1 MiB without a newline"),
    ("unique-ids", "ids.py counter", ("crash",), "ids are given more than once: the first is 'n"),
    ("unique-ids", "ids.py clock", (), "doubled id: "),
    ("broadcast", "gossip.py once", ("partition",), "missing value: n"),
    ("broadcast", "gossip.py storm", (), "the nodes flood the network"),
    ("broadcast", "gossip.py memory", ("crash", "partition"), "on no node any more"),
    ("broadcast", "gossip.py invent", (), "shows 1000000000 at"),
    ("lin-kv", "store.py copy", (), "contradiction: "),
]
WRONG_IN_JAVASCRIPT = [
    ("pn-counter", "counter.js last", (), "wrong sum: "),
    ("pn-counter", "counter.js twice", ("duplicate",), "wrong sum: "),
    ("kafka", "log.js local", (), "two messages: offset 0 of key"),
    ("kafka", "log.js early", (), "lost message: "),
    ("kafka", "log.js holes", (), "skipped message: "),
    ("kafka", "log.js again", (), "doubled message: "),
    ("txn-list-append", "txn.js copy", (), "lost append: "),
    ("txn-list-append", "txn.js dirty", (), "aborted read: "),
    ("txn-rw-register", "txn.js copy", (), "So T1 would come before itself"),
    ("kafka", "log.js reverse", (), "backwards: the offsets of key"),
]


def check_right(workload: str, program: str, faults: tuple[str, ...]) -> None:
    for seed in (1, 2):
        result = run(workload, program, *faults, seed=seed)
        assert result.passed, result
        assert result.faults


def check_wrong(workload: str, program: str, faults: tuple[str, ...], reason: str) -> None:
    found = ""
    for seed in range(5):  # not every seed breaks the network when it matters
        result = run(workload, program, *faults, seed=seed)
        found = "\n".join(f"{mistake.kind}: {mistake.sentence}" for mistake in result.mistakes)
        if reason in found:
            return
    pytest.fail(f"no run says {reason!r}; the last says {found!r}")


@pytest.mark.parametrize(("workload", "program", "faults"), RIGHT, ids=lambda value: str(value))
@pytest.mark.long
def test_a_right_program_passes(workload: str, program: str, faults: tuple[str, ...]) -> None:
    check_right(workload, program, faults)


@pytest.mark.parametrize(("workload", "program", "faults"), RIGHT_IN_JAVASCRIPT)
@pytest.mark.long
def test_a_right_program_in_javascript_passes(
    node_js: str, workload: str, program: str, faults: tuple[str, ...]
) -> None:
    check_right(workload, program, faults)


@pytest.mark.parametrize(("workload", "program", "faults", "reason"), WRONG)
@pytest.mark.long
def test_a_wrong_program_is_told_its_reason(
    workload: str, program: str, faults: tuple[str, ...], reason: str
) -> None:
    check_wrong(workload, program, faults, reason)


@pytest.mark.parametrize(("workload", "program", "faults", "reason"), WRONG_IN_JAVASCRIPT)
@pytest.mark.long
def test_a_wrong_program_in_javascript_is_told_its_reason(
    node_js: str, workload: str, program: str, faults: tuple[str, ...], reason: str
) -> None:
    check_wrong(workload, program, faults, reason)
