"""A limit of a search may cost time or detail, but it never changes a verdict."""

import dataclasses

import pytest

from shoal.judge import CasRegister, Counter, Model, Operation, Outcome, contradiction, linearizable
from shoal.judge.contradiction import find_linearizability_violation
from tests.shoal.judge.clients import history
from tests.shoal.judge.test_by_model import done
from tests.shoal.judge.test_search_effort import Text, appends


@pytest.mark.parametrize(("last", "word"), [(2, "passed"), (1, "failed")])
def test_a_search_that_forgets_its_states_still_tries_each_unanswered_write_once(monkeypatch, last, word):
    monkeypatch.setattr("shoal.judge.search.STATES_MAX", 0)
    unanswered = [done(0, *asked).unanswered() for asked in (("cas", (5, 1)), ("write", 1), ("write", 2))]
    answered = [done(1, "read", None, 1), done(2, "write", 0), done(3, "read", None, last)]
    assert linearizable(unanswered + answered, CasRegister(0)).word == word


def test_an_explanation_out_of_steps_keeps_the_writes_that_it_has_not_tried(monkeypatch):
    found = [done(1, "write", 1), done(2, "write", 2), done(3, "write", 3), done(4, "read", None, 2)]
    for steps in range(1, 30):
        monkeypatch.setattr("shoal.judge.contradiction.STEPS_MAX", steps)
        (finding,) = linearizable(found, CasRegister()).findings
        assert found[2] in finding.operations, steps


def test_a_response_that_is_too_hard_to_check_is_not_blamed():
    right, wrong = appends("x", "abcd", "dcba"), Operation("b", "get", "x", None, "z", 4, 5, Outcome.OK)
    assert find_linearizability_violation(Text(), [*right, wrong], steps_max=10).last is wrong


def test_a_hard_key_that_is_right_up_to_the_first_violation_is_searched_no_further():
    slow = [
        Operation("a", "append", "hard", letter, None, at, 40 - at, Outcome.OK)
        for at, letter in enumerate("abcdefghijkl")
    ]
    slow += [Operation("b", "get", "hard", None, "lkjihgfedcba", 41, 42, Outcome.OK)]
    wrong = appends("hard", "mnopqrstu", "")
    later = [dataclasses.replace(one, begin=one.begin + 50, end=one.end + 50) for one in wrong]
    easy = Operation("c", "get", "easy", None, "z", 43, 44, Outcome.OK)
    verdict = linearizable([*slow, *later, easy], Text(), earliest=True, steps_max=30_000)
    assert ([finding.operations[-1] for finding in verdict.findings], verdict.undecided) == ([easy], ())


@pytest.mark.parametrize(("limit", "value"), [("STEPS_SAVED_MAX", 0), ("PLACES_MAX", 0), ("PLACES_MAX", 8)])
def test_a_heuristic_at_its_limit_leaves_the_verdict_to_the_search(monkeypatch, limit, value):
    monkeypatch.setattr(f"shoal.judge.witness.{limit}", value)
    model, operations = history("counter: -5 to +5, half are reads", 40, unanswered=0.1)
    assert linearizable(operations, model)
    adds = [done(1, "add", amount).unanswered() for amount in (2, -3, 5)]
    assert linearizable([*adds, done(2, "read", None, 4)], Counter()).word == "passed"
    assert linearizable([*adds, done(2, "read", None, 3)], Counter()).word == "failed"


@pytest.mark.parametrize("bits_max", [0, 1000])
@pytest.mark.parametrize(("total", "word"), [(0, "passed"), (7, "passed"), (6, "failed")])
def test_a_counter_is_a_sum_of_some_unanswered_additions(monkeypatch, bits_max, total, word):
    monkeypatch.setattr("shoal.judge.subset_sums.BITS_MAX", bits_max)
    adds = [done(1, "add", amount).unanswered() for amount in (3, 4, 5)]
    assert linearizable([*adds, done(2, "read", None, total)], Counter()).word == word


@dataclasses.dataclass(frozen=True)
class Page:
    text: str = ""


class Pages(Model):
    """A user's own model, whose state is a dataclass with a large field."""

    initial = Page()

    def step(self, state, operation):
        return Page(operation.argument * 100_000)


@pytest.mark.parametrize(("bytes_max", "word"), [(10_000_000, "passed"), (200_000, "undecided")])
def test_the_fields_of_a_state_count_against_the_limit_of_memory(monkeypatch, bytes_max, word):
    monkeypatch.setattr("shoal.judge.search.BYTES_MAX", bytes_max)
    writes = [done(at, "write", letter) for at, letter in enumerate("abcdefghijklmnopqrst")]
    assert linearizable(writes, Pages()).word == word


def test_a_later_write_is_cited_only_if_a_search_has_proved_it_to_be_evidence(monkeypatch):
    found = [done(1, "write", 1), done(2, "write", 2), done(3, "write", 3), done(4, "read", None, None)]
    model, cite = CasRegister(), contradiction._cite_latest_write_as_evidence
    assert cite(model, found, found[3], (found[0],)) == (found[2],)
    monkeypatch.setattr(contradiction, "STEPS_MAX", 0)
    assert cite(model, found, found[3], (found[0],)) == (found[0],)
