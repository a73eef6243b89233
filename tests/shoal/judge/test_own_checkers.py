"""The checkers of sets, counters and queues: against the general search, and on long histories."""

import json
import math
import tracemalloc
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from shoal.judge import (
    IMPOSSIBLE,
    Counter,
    Model,
    Operation,
    Outcome,
    Queue,
    Register,
    Set,
    linearizable,
    read_history,
    search,
)
from shoal.judge.linearizability import CHECKS
from shoal.judge.search import LinearizationSearch
from tests.shoal.judge.clients import WORKLOADS, Server, history
from tests.shoal.judge.test_explanations import asked

OK, FAILED, UNKNOWN = Outcome
SMALL, NOTHING = st.integers(0, 2), st.none()
READ = st.tuples(st.just("read"), NOTHING)


def calls(functions, arguments):
    return st.tuples(st.sampled_from(functions.split()), arguments)


KINDS = {
    "set without removes": (Set(), READ | calls("add add contains", SMALL), True),
    "set": (Set(), READ | calls("add remove contains", SMALL), False),
    "counter with one amount": (Counter(3), READ | calls("add", st.sampled_from([0, 2, 2])), True),
    "counter that falls": (Counter(), READ | calls("add", st.just(-1)), True),
    "counter that grows": (Counter(), READ | calls("add", st.integers(1, 3)), False),
    "counter": (Counter(), READ | calls("add", st.integers(-2, 3)), False),
    "queue of unique items": (Queue(), calls("enqueue dequeue", st.just("unique")), True),
    "queue": (Queue(), calls("enqueue dequeue", st.sampled_from([0, 1, 2, 2, None])), False),
}
"""The model, what clients ask, and whether its checker must decide every history."""


@st.composite
def nearly_right(draw, model, requests):
    """A right server's history, in which some operations were then moved, refused or answered otherwise."""
    server, found = Server(), []
    server.total = model.initial
    for at, (function, argument) in enumerate(draw(st.lists(requests, min_size=1, max_size=9))):
        argument = None if function == "dequeue" else at if argument == "unique" else argument
        outcome = draw(st.sampled_from([OK] * 6 + [UNKNOWN, UNKNOWN, FAILED]))
        result = server.do(model, function, argument) if outcome is OK or draw(st.booleans()) else None
        result = tuple(result) if isinstance(result, list) else result
        begin = at - draw(st.integers(0, 3)) + draw(st.sampled_from([0, 0, 0, 0, 4, -4]))
        operation = Operation(
            "a", function, "", argument, result, begin, begin + draw(st.integers(0, 4)), outcome
        )
        if outcome is OK and draw(st.integers(0, 5)) == 0:
            others = [other.result for other in found if other.function == function]
            operation = replace(operation, result=draw(st.sampled_from([*others, 2, (1,), None])))
        found.append(operation.unanswered() if outcome is UNKNOWN else operation)
    return found


@pytest.mark.parametrize("examples", [30, pytest.param(300, marks=pytest.mark.release)])
@pytest.mark.parametrize("kind", KINDS)
def test_a_checker_agrees_with_the_general_search(kind, examples):
    model, requests, is_complete = KINDS[kind]

    @settings(max_examples=examples, deadline=None)
    @given(nearly_right(model, requests))
    def compare(found):
        is_right = LinearizationSearch(model, found).has_linearization()
        findings = CHECKS[type(model)][0](model, found)
        assert findings is not None or not is_complete
        assert findings is None or (not findings) == is_right
        verdict = linearizable(found, model)
        assert bool(verdict.findings) != is_right
        assert all(
            math.isfinite(finding.at) and "inf" not in finding.sentence for finding in verdict.findings
        )

    compare()


@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_long_history_needs_no_general_search(workload):
    model, operations = history(workload, 3000)
    assert linearizable(operations, model, steps_max=0)


@pytest.mark.parametrize(
    ("workload", "sentence"),
    [
        ("set: adds, one last read", "lost write: 36 of 2,967 confirmed adds are lost; the first is "),
        ("set: adds, a read for each 1,000", "lost write: 36 of "),
        ("counter: +1, half are reads", "lost write: "),
        ("counter: +1 to +5, half are reads", "lost write: "),
        ("queue: unique items", "lost item: at least "),
    ],
)
def test_lost_writes_in_a_long_history_are_one_short_sentence(workload, sentence):
    model, operations = history(workload, 3000, forgets=range(1000, 1037))  # one of them has no answer
    text = str(linearizable(operations, model, steps_max=0))
    assert text.startswith(sentence)
    assert len(text) < 200


def test_an_unanswered_remove_excuses_only_one_loss():
    operations = [asked("a remove n1 0 1", 7, None, UNKNOWN), ADD_7, asked("b read n1 3 4", None, ())]
    assert linearizable(operations, Set(), steps_max=0)
    operations += [asked("a add n1 5 6", 7), asked("b read n1 7 8", None, ())]
    assert linearizable(operations, Set(), steps_max=0).findings


def test_lost_adds_are_counted_in_what_clients_print():
    lines = []
    for number in range(200):
        lines.append((number, "c", json.dumps({"begin": number, "function": "add", "argument": number})))
        if not 20 <= number < 30:
            lines.append((number + 0.5, "c", json.dumps({"end": number})))
    kept = [number for number in range(200) if not 25 <= number < 75]
    lines += [
        (300, "c", '{"begin": 0, "function": "read"}'),
        (301, "c", json.dumps({"end": 0, "result": kept})),
    ]
    assert str(linearizable(read_history(lines), Set())) == (
        "lost write: 45 of 190 confirmed adds are lost; the first is 30, confirmed at 30.50 s"
    )


@pytest.mark.parametrize("line", ['{"end": 2, "result": [4, 5', '{"end": 2, "value": []}'])
def test_an_answer_that_cannot_be_read_is_no_pass(line):
    texts = ['{"begin": 1, "function": "read"}', '{"end": 1}', '{"begin": 2, "function": "read"}', line]
    verdict = linearizable(read_history((at, "c", text) for at, text in enumerate(texts)), Set())
    assert str(verdict) == f"not decided: c at 3.00 s: this answer cannot be read: {line}"


ADD_7, ADD_8 = asked("a add n1 1 2", 7), asked("a add n1 3 4", 8)
SENTENCES = {
    "stale value: n3 answered a set without 7 for key 11 at 6.00 s, "
    "although it had been added at 2.00 s by a": (
        Set(),
        [ADD_7, asked("b read n3 5 6", None, ()), asked("b read n1 7 8", None, (7,))],
    ),
    "value from nowhere: n3 answered a set with 8 for key 11 at 6.00 s, but nobody had added it "
    "(the first of 2 such elements)": (Set(), [ADD_7, asked("b read n3 5 6", None, (7, 8, 9))]),
    "failed write that happened: n3 answered a set with 7 for key 11 at 6.00 s, although a's request of "
    "1.00 s to add it had failed for sure": (
        Set(),
        [replace(ADD_7, outcome=FAILED), asked("b read n3 5 6", None, (7,))],
    ),
    "contradiction: n2 answered a set with 7 for key 11 at 5.00 s but without 8, and n3 the opposite at "
    "6.00 s; nobody removed either": (
        Set(),
        [ADD_7, ADD_8, asked("b read n2 0 5", None, (7,)), asked("c read n3 0 6", None, (8,))],
    ),
    "contradiction: the reads for key 11 put a's add 8, begun at 3.00 s, before a's add 7, which had ended "
    "at 2.00 s": (Set(), [ADD_7, ADD_8, asked("b read n2 0 5", None, (8,))]),
    "lost write: n1 answered 1 for key 11 at 7.00 s, which lacks at least 1 of the confirmed additions: "
    "1 had been read at 3.00 s from n1": (
        Counter(),
        [
            asked("a add n1 1 2", 1, None, UNKNOWN),
            asked("b read n1 2 3", None, 1),
            asked("b add n1 4 5", 1),
            asked("b read n1 6 7", None, 1),
        ],
    ),
    "lost item: at least 1 of 2 confirmed enqueues for key 11 is lost (2 missing, 1 unanswered dequeue); "
    "the first missing is 7, confirmed at 2.00 s": (
        Queue(),
        [
            asked("a enqueue n1 1 2", 7),
            asked("a enqueue n1 3 4", 8),
            asked("b dequeue n1 5 6", None, None, UNKNOWN),
            asked("b dequeue n1 7 8"),
        ],
    ),
}


@pytest.mark.parametrize("sentence", SENTENCES, ids=lambda sentence: sentence[:30])
def test_a_mistake_is_one_sentence(sentence):
    model, operations = SENTENCES[sentence]
    assert str(linearizable(operations, model)) == sentence


@pytest.mark.parametrize(("begin", "word"), [(5, "passed"), (9, "failed")])
def test_an_unanswered_dequeue_may_take_the_item_until_the_empty_dequeue_ends(begin, word):
    operations = [
        asked("a enqueue n1 1 2", 7),
        asked("a dequeue n1 3 8"),
        asked(f"b dequeue n1 {begin} 10", None, None, UNKNOWN),
    ]
    assert linearizable(operations, Queue()).word == word


@pytest.mark.parametrize(
    ("model", "write"), [(Set(), "add"), (Counter(), "add"), (Queue(), "enqueue"), (Register(), "write")]
)
def test_writes_that_nobody_has_read_are_no_pass(model, write):
    read = asked(f"b {'dequeue' if write == 'enqueue' else 'read'} n1 3 4", None, None, UNKNOWN)
    verdict = linearizable([asked(f"a {write} n1 1 2", 7), read], model)
    assert verdict.undecided == (
        "only writes were answered, so there is nothing to judge: let a client read",
    )


def test_a_history_that_is_meant_to_have_only_writes_is_linearizable_unless_reads_are_required():
    writes = [asked("a add n1 1 2", 7)]
    assert linearizable(writes, Set(), must_read=False).word == "passed"
    assert linearizable(writes, Set()).word == "undecided"


class Saturating(Counter):
    def step(self, state, operation):
        after = super().step(state, operation)
        return after if after is IMPOSSIBLE else min(after, 10)


class Filled(Set):
    initial = frozenset({1})


class Waiting(Queue):
    initial = (1,)


class Named(Set):
    """It changes no rule."""


@pytest.mark.parametrize(
    ("model", "operations", "right", "wrong"),
    [
        (Saturating(), [ADD_7, ADD_8], 10, 15),
        (Filled(), [ADD_7], (1, 7), (7,)),
        (Waiting(), [asked("a enqueue n1 1 2", 7)], 1, 7),
        (Counter(), [asked("a add n1 1 2", 0.5)], 0.5, 0),
    ],
)
def test_a_model_keeps_its_own_rules(model, operations, right, wrong):
    read = f"b {'dequeue' if isinstance(model, Queue) else 'read'} n1 5 6"
    assert linearizable([*operations, asked(read, None, right)], model)
    assert linearizable([*operations, asked(read, None, wrong)], model).findings


def test_a_subclass_with_the_same_rules_is_as_fast():
    assert linearizable(history("set: adds, one last read", 100)[1], Named(), steps_max=0)


def test_a_function_that_a_checker_does_not_know_is_refused():
    with pytest.raises(ValueError, match='Set does not know the function "pop" of a'):
        linearizable([ADD_7, asked("a pop n1 3 4")], Set())


class Log(Model):
    initial = ()

    def step(self, state, operation):
        if operation.function == "read":
            return state if operation.returned(len(state)) else IMPOSSIBLE
        return (*state, operation.argument)


def test_the_general_search_stops_at_its_limit_of_memory(monkeypatch):
    monkeypatch.setattr(search, "BYTES_MAX", 5_000_000)
    operations = [asked(f"a append n1 {number} {number}.5", number) for number in range(3000)]
    tracemalloc.start()
    try:
        verdict = linearizable([*operations, asked("a read n1 4000 4001", None, 3000)], Log())
        assert tracemalloc.get_traced_memory()[1] < 5_000_000
    finally:
        tracemalloc.stop()
    assert "MB of memory" in verdict.undecided[0]


def test_a_mistake_that_was_found_stays_one_if_explaining_it_takes_too_long():
    """With all answers, the first ends the search. With few, the unanswered writes have many orders."""
    operations = [
        *(asked(f"a append n1 0 {20 + number}", number) for number in range(4)),
        asked("b read n1 1 2", None, 4),
        asked("b read n1 30 31", None, 3),
    ]
    whole = LinearizationSearch(Log(), operations)
    assert not whole.has_linearization()
    for steps_max in whole.steps, 10 * whole.steps:
        assert linearizable(operations, Log(), steps_max=steps_max).findings


@pytest.mark.parametrize(("shown", "is_right"), [(2, True), (3, True), (4, False)])
def test_a_read_of_a_counter_is_a_sum_of_some_adds(shown, is_right):
    adds = [Operation(f"c{amount}", "add", "", amount, None, 0, 9, Outcome.OK) for amount in (2, 3)]
    read = Operation("reader", "read", "", None, shown, 1, 2, Outcome.OK)
    assert bool(linearizable([*adds, read], Counter())) == is_right
