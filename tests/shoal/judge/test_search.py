"""The search against a naive one that tries every order."""

import math
from collections.abc import Callable, Hashable
from itertools import permutations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from shoal.judge.contradiction import find_linearizability_violation
from shoal.judge.explanations import finding_from_violation
from shoal.judge.history import Operation, Outcome
from shoal.judge.models import IMPOSSIBLE, CasRegister, Counter, Lock, Model, Queue, Set
from shoal.judge.search import STEPS_MAX, LinearizationSearch

EXAMPLES = 50
VALUE = st.integers(0, 2)
MAYBE = st.booleans()

FUNCTIONS: dict[str, tuple[Model, dict[str, tuple[st.SearchStrategy[object], st.SearchStrategy[object]]]]] = {
    "register": (
        CasRegister(0),
        {
            "read": (st.none(), VALUE),
            "write": (VALUE, st.none()),
            "cas": (st.tuples(VALUE, VALUE), MAYBE),
        },
    ),
    "counter": (Counter(), {"read": (st.none(), VALUE), "add": (st.integers(-1, 2), st.none())}),
    "set": (
        Set(),
        {
            "add": (VALUE, st.none()),
            "remove": (VALUE, st.none()),
            "contains": (VALUE, MAYBE),
            "read": (st.none(), st.frozensets(VALUE)),
        },
    ),
    "queue": (Queue(), {"enqueue": (VALUE, st.none()), "dequeue": (st.none(), st.none() | VALUE)}),
    "lock": (Lock(), {"acquire": (st.none(), MAYBE), "release": (st.none(), MAYBE)}),
}


def histories(name: str) -> st.SearchStrategy[list[Operation]]:
    """A few operations of two clients, some overlapping, some never answered."""

    @st.composite
    def draw_one(draw: Callable[[st.SearchStrategy[object]], object]) -> Operation:
        functions = FUNCTIONS[name][1]
        function = str(draw(st.sampled_from(sorted(functions))))
        argument, result = (draw(strategy) for strategy in functions[function])
        begin = float(str(draw(st.integers(0, 8))))
        client = str(draw(st.sampled_from("ab")))
        if draw(st.integers(0, 3)) == 0:
            return Operation(client, function, "x", argument, begin=begin)
        end = begin + float(str(draw(st.integers(0, 4))))
        return Operation(client, function, "x", argument, result, begin, end, Outcome.OK)

    return st.lists(draw_one(), min_size=1, max_size=5)


def every_order(model: Model, found: list[Operation]) -> set[Hashable]:
    """The possible states at the end, by trying all orders of all subsets."""
    states: set[Hashable] = set()
    must = {index for index, operation in enumerate(found) if math.isfinite(operation.end)}
    for size in range(len(must), len(found) + 1):
        for order in permutations(range(len(found)), size):
            if not must <= {*order} or any(
                found[later].end < found[earlier].begin
                for place, earlier in enumerate(order)
                for later in order[place + 1 :]
            ):
                continue
            state = model.initial
            for index in order:
                state = model.step(state, found[index])
                if state is IMPOSSIBLE:
                    break
            else:
                states.add(state)
    return states


@pytest.mark.parametrize("name", FUNCTIONS)
def test_the_search_finds_what_trying_every_order_finds(name: str) -> None:
    model = FUNCTIONS[name][0]

    @settings(max_examples=EXAMPLES)
    @given(histories(name))
    def check(found: list[Operation]) -> None:
        states = every_order(model, found)
        assert set(LinearizationSearch(model, found).final_states([model.initial])) == states
        assert LinearizationSearch(model, found).has_linearization() == bool(states)

    check()


@pytest.mark.parametrize("name", FUNCTIONS)
def test_the_answers_that_are_named_contradict_each_other(name: str) -> None:
    model = FUNCTIONS[name][0]

    @settings(max_examples=EXAMPLES)
    @given(histories(name))
    def check(found: list[Operation]) -> None:
        if not LinearizationSearch(model, found).has_linearization():
            finding = finding_from_violation(find_linearizability_violation(model, found, STEPS_MAX))
            rest = [
                operation if operation in finding.operations else operation.unanswered()
                for operation in found
            ]
            assert every_order(model, rest) == set()
            assert finding.sentence

    check()


@pytest.mark.parametrize("begins", [(0.0, 0.5), (0.5, 0.0)])
def test_it_matters_which_unanswered_operation_explains_an_answer(begins: tuple[float, float]) -> None:
    """Both explain the first read, but only the write explains the last one."""
    write, cas = begins
    answers = [("read", None, 1), ("write", 2, None), ("read", None, 2), ("read", None, 1)]
    found = [
        Operation("a", "write", "x", 1, begin=write),
        Operation("b", "cas", "x", (0, 1), begin=cas),
        *(
            Operation("c", function, "x", argument, result, at, at + 0.5, Outcome.OK)
            for at, (function, argument, result) in enumerate(answers, start=1)
        ),
    ]
    assert LinearizationSearch(CasRegister(0), found).has_linearization()
    assert not LinearizationSearch(CasRegister(0), found[1:]).has_linearization()
