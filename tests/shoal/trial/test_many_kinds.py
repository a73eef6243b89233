"""The work for a baseline and a plan grows only linearly with the number of kinds of call."""

import random
import sys

import pytest

from shoal.node.calls.kinds import KindCounter, matches_kind
from tests.shoal.trial.logs import call
from tests.shoal.trial.test_sites import planned


@pytest.mark.parametrize("seed", range(5))
def test_a_kind_counter_counts_what_a_pattern_matches(seed):
    rng, counter, kinds = random.Random(seed), KindCounter(), []
    for _ in range(150):
        path = "/" + "/".join(rng.choices(["a", "A", "b", "*", "17", ""], k=rng.randint(1, 3)))
        words = [
            rng.choice(["GET", "get", "EVAL", "EVALSHA", "*", ""]),
            rng.choice([path, path, "t1", "a/b", ""]),
        ]
        kind = " ".join(words).strip()
        assert counter.count_matches(kind) == sum(matches_kind(kind, other) for other in kinds), kind
        counter.add(kind)
        kinds.append(kind)


def lines_run_for(verb, count):
    calls = []
    for number in range(count):
        kind = f"{verb} /docs/" + "".join("ghijklmnop"[int(digit)] for digit in str(number))
        began = number / count
        calls += [
            call(">web", kind, began, began + 0.9 / count),
            call("web>db", kind, began, began + 0.5 / count),
        ]
    lines, earlier = 0, sys.gettrace()

    def count_line(*_):
        nonlocal lines
        lines += 1
        return count_line

    sys.settrace(count_line)
    try:
        planned(*calls)
    finally:
        sys.settrace(earlier)
    return lines


@pytest.mark.parametrize("verb", ["GET", "POST"])
def test_each_further_path_takes_the_same_work(verb):
    lines_run_for(verb, 1)  # fills caches
    few, more, most = (lines_run_for(verb, count) for count in (20, 50, 80))
    assert most - more < 1.01 * (more - few)
