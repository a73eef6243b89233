"""Each kind of mistake has its own words, with times and names."""

from typing import Any

import pytest

from shoal.judge import (
    IMPOSSIBLE,
    CasRegister,
    Counter,
    Lock,
    Model,
    Operation,
    Outcome,
    Queue,
    Set,
    linearizable,
)

OK, FAILED, UNKNOWN = Outcome


def asked(text: str, argument: Any = None, result: Any = None, outcome: Outcome = OK) -> Operation:
    """One operation on key 11, from "client function server begin end"."""
    client, function, server, begin, end = text.split()
    ends = float("inf") if outcome is UNKNOWN else float(end)
    return Operation(client, function, 11, argument, result, float(begin), ends, outcome, server)


class Highest(Model):
    """A user's own model: a server that remembers the highest bid."""

    initial = 0

    def step(self, state: Any, operation: Operation) -> Any:
        if operation.function == "bid":
            return max(state, operation.argument)
        return state if operation.returned(state) else IMPOSSIBLE


REGISTER, QUEUE = CasRegister(), Queue()
WRITE_4 = asked("a write n1 1 2", 4)
WRITE_2 = asked("b write n1 8 8.71", 2)

CASES: dict[str, tuple[Model, list[Operation], str]] = {
    "a stale value": (
        REGISTER,
        [WRITE_4, WRITE_2, asked("c read n3 9 9.2", None, 4), asked("c read n1 10 11", None, 2)],
        "stale value: n3 answered 4 for key 11 at 9.20 s, although 2 had been confirmed at 8.71 s by n1, "
        "and nobody wrote 4 after that",
    ),
    "a lost write": (
        REGISTER,
        [WRITE_4, WRITE_2, asked("c read n3 9 9.2", None, 4), asked("c read n1 10 11", None, 4)],
        "lost write: n3 answered 4 for key 11 at 9.20 s, although 2 had been confirmed at 8.71 s by n1, "
        "and nobody wrote 4 after that",
    ),
    "a first write that is lost": (
        REGISTER,
        [WRITE_2, asked("c read n3 9 9.2")],
        "stale value: n3 answered nothing for key 11 at 9.20 s, although 2 had been confirmed at 8.71 s "
        "by n1",
    ),
    "two who change the same value": (
        REGISTER,
        [WRITE_4, asked("b cas n1 3 4", (4, 5), True), asked("c cas n2 5 6", (4, 6), True)],
        "lost write: n2 changed 4 to 6 for key 11 at 6.00 s, although 5 had been confirmed at 4.00 s by n1, "
        "and nobody wrote 4 after that",
    ),
    "a value that comes back": (
        REGISTER,
        [
            asked("a write n1 1 9", 4),
            asked("b write n1 1 9", 2),
            *(asked(f"c read n{n} {n} {n}.5", None, v) for n, v in ((2, 4), (3, 2), (4, 4))),
        ],
        "stale value: n4 answered 4 for key 11 at 4.50 s, although 2 had been read at 3.50 s from n3, "
        "and the 4 that had been written was overwritten by then",
    ),
    "a value that nobody wrote": (
        REGISTER,
        [WRITE_4, asked("c read n3 9 9.2", None, 7)],
        "value from nowhere: n3 answered 7 for key 11 at 9.20 s, but nobody ever wrote it",
    ),
    "the value of a refused cas": (
        CasRegister(),
        [WRITE_4, asked("b cas n2 8.8 8.9", (5, 7), False), asked("c read n3 9 9.2", None, 7)],
        "value from nowhere: n3 answered 7 for key 11 at 9.20 s, but nobody ever wrote it: "
        "b's cas of 8.80 s to that value was refused",
    ),
    "a number that comes back as a text": (
        REGISTER,
        [WRITE_4, asked("c read n3 9 9.2", None, "4")],
        "value from nowhere: n3 answered 4 for key 11 at 9.20 s as str, but it was written as another type",
    ),
    "a value that was written later": (
        REGISTER,
        [asked("c read n3 0.5 0.75", None, 4), WRITE_4],
        "value from nowhere: n3 answered 4 for key 11 at 0.75 s, but a began to write it only at 1.00 s",
    ),
    "a refused write that happened": (
        REGISTER,
        [asked("a write n1 1 2", 4, None, FAILED), asked("c read n3 9 9.2", None, 4)],
        "failed write that happened: n3 answered 4 for key 11 at 9.20 s, although a's request of 1.00 s to "
        "write it had failed for sure",
    ),
    "a retry that counts twice": (
        Counter(),
        [asked("a add n1 1 2", 3), asked("b add n1 1 2", 2), asked("c read n3 9 9.2", None, 8)],
        "doubled write: n3 answered 8 for key 11 at 9.20 s, although all additions until then make at most 5"
        ": as if a's +3 had counted twice",
    ),
    "a counter that answers a text": (
        Counter(),
        [asked("c read n3 9 9.2", None, "many")],
        "impossible answer: n3 answered many for key 11 at 9.20 s, which is no number",
    ),
    "a set that answers a number": (
        Set(),
        [asked("c read n3 9 9.2", None, 3)],
        "impossible answer: n3 answered 3 for key 11 at 9.20 s, which is no set",
    ),
    "a lost addition": (
        Counter(),
        [asked("a add n1 1 2", 3), asked("b add n1 1 2", 2), asked("c read n3 9 9.2", None, 3)],
        "lost write: n3 answered 3 for key 11 at 9.20 s, although the additions confirmed before "
        "make at least 5",
    ),
    "a counter that goes backwards": (
        Counter(),
        [asked("a add n1 1 9", 3), asked("c read n1 2 3", None, 3), asked("c read n3 4 5", None, 0)],
        "stale value: n3 answered 0 for key 11 at 5.00 s, although 3 had been read at 3.00 s from n1",
    ),
    "two holders of a lock": (
        Lock(),
        [asked("a acquire n1 1 2", None, True), asked("b acquire n2 3 4", None, True)],
        "two holders: b acquired the lock 11 at 4.00 s, although a had got it at 2.00 s "
        "and had not released it",
    ),
    "an item dequeued twice": (
        QUEUE,
        [
            asked("a enqueue n1 1 2", 7),
            asked("b dequeue n1 3 4", None, 7),
            asked("c dequeue n2 5 6", None, 7),
        ],
        "item dequeued twice: c dequeued 7 for key 11 at 6.00 s, although b had got it at 4.00 s, "
        "and it was enqueued only once",
    ),
    "an item that is lost": (
        QUEUE,
        [asked("a enqueue n1 1 2", 7), asked("b dequeue n1 3 4")],
        "lost item: 1 of 1 confirmed enqueues for key 11 is lost; the first is 7, confirmed at 2.00 s",
    ),
    "a queue in the wrong order": (
        QUEUE,
        [asked("a enqueue n1 1 2", 7), asked("a enqueue n1 3 4", 8), asked("b dequeue n1 5 6", None, 8)],
        "wrong order: b dequeued 8 for key 11 at 6.00 s, although 7 had been enqueued at 2.00 s by a",
    ),
    "an element that is missing": (
        Set(),
        [asked("a add n1 1 2", 7), asked("a add n1 1 2", 8), asked("b read n3 5 6", None, (7,))],
        "lost write: 1 of 2 confirmed adds for key 11 is lost; the first is 8, confirmed at 2.00 s",
    ),
    "an element that returns": (
        Set(),
        [asked("a add n1 1 2", 7), asked("a remove n1 3 4", 7), asked("b contains n3 5 6", 7, True)],
        "removed element: n3 answered True to contains 7 for key 11 at 6.00 s, "
        "although it had been removed at 4.00 s by a",
    ),
    "a model of one's own": (
        Highest(),
        [asked("a bid n1 1 2", 7), asked("b bid n1 1 2", 9), asked("c highest n3 5 6", None, 7)],
        "contradiction: n3 answered 7 to highest for key 11 at 6.00 s, "
        "which contradicts that n1 confirmed bid 9 for key 11 at 2.00 s",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_a_mistake_has_its_own_sentence(name: str) -> None:
    model, operations, sentence = CASES[name]
    assert str(linearizable(operations, model)) == sentence


def test_many_right_answers_around_a_wrong_one_are_not_mentioned() -> None:
    many = [asked(f"d write n1 {n / 100} {n / 100 + 0.005}", n) for n in range(700)]
    reads = [asked(f"d read n1 {n / 100 + 0.006} {n / 100 + 0.008}", None, n) for n in range(700)]
    (finding,) = linearizable([*many, *reads, WRITE_2, asked("c read n3 9 9.2", None, 44)], REGISTER).findings
    assert [operation.argument for operation in finding.operations] == [44, 2, None]
    assert finding.sentence.endswith("2 had been confirmed at 8.71 s by n1, and nobody wrote 44 after that")


def searched(kind: type[Model]) -> Model:
    """Return a model with a ``step`` of its own, for which only the general search is used."""
    return type("Own", (kind,), {"step": lambda *arguments: kind.step(*arguments)})()


@pytest.mark.parametrize("kind", [Counter, Set, Queue, Lock])
def test_the_search_refuses_a_function_that_the_model_lacks(kind: type[Model]) -> None:
    with pytest.raises(ValueError, match="pop"):
        linearizable([asked("a pop n1 1 2")], searched(kind))


ADD_7, REMOVE_7 = asked("a add n1 1 2", 7), asked("a remove n1 3 4", 7)


@pytest.mark.parametrize(
    ("kind", "operations", "finding"),
    [
        (
            Counter,
            [asked("a add n1 1 9", 1), asked("b read n1 2 3", None, 1), asked("b read n2 4 5", None, 0)],
            "stale value",
        ),
        (Set, [ADD_7, asked("b read n1 5 6", None, 7)], "impossible answer"),
        (Set, [ADD_7, REMOVE_7, asked("b read n1 5 6", None, (7,))], "removed element"),
        (Set, [ADD_7, REMOVE_7, asked("a add n1 5 6", 7), asked("b read n1 7 8", None, ())], "contradiction"),
    ],
)
def test_the_search_names_the_mistakes_of_counters_and_sets(
    kind: type[Model], operations: list[Operation], finding: str
) -> None:
    assert [found.kind for found in linearizable(operations, searched(kind)).findings] == [finding]
    assert not linearizable(operations[:-1], searched(kind)).findings


def test_an_unanswered_dequeue_can_have_taken_only_one_item() -> None:
    enqueues = [asked(f"a enqueue n1 {item} {item}.5", item) for item in (1, 2, 3)]
    unanswered, last = asked("b dequeue n1 4 5", outcome=UNKNOWN), asked("c dequeue n1 6 7", None, 3)
    assert linearizable([*enqueues, unanswered, unanswered, last], QUEUE)
    (finding,) = linearizable([*enqueues, unanswered, last], QUEUE).findings
    assert finding.kind == "wrong order"
    assert finding.sentence.endswith("the dequeues without an answer are too few to have taken it")


@pytest.mark.parametrize(("item", "word"), [(7, "passed"), (None, "failed")])
def test_an_item_that_left_before_its_enqueue_was_an_equal_one(item: int | None, word: str) -> None:
    first = [asked("a enqueue n1 0 1", 7, outcome=UNKNOWN), asked("b dequeue n1 2 3", None, 7)]
    second = [asked("c enqueue n1 4 5", 7), asked("b dequeue n1 6 7", None, item)]
    assert linearizable([*first, *second], QUEUE).word == word


def test_only_the_first_findings_are_printed() -> None:
    reads = [Operation("a", "read", key, None, 4, 1, 2, OK) for key in range(12)]
    verdict = linearizable(reads, REGISTER)
    assert (len(verdict.findings), str(verdict).splitlines()[10:]) == (12, ["and 2 more"])
