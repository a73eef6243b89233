"""The options `never_falls` and `same_at_end` of a watch in web and db."""

from shoal.runs.checks.automatic.watch_rules import check_never_falls, check_same_at_end
from shoal.scenario.results.result import WatchAnswer
from shoal.scenario.schema import model
from tests.shoal.runs.checks.automatic.builders import cases, facts, gist

RUN = facts(watch={"n": model.ScenarioWatch(containers=("web", "db"), command=("true",))})


def says(words, container="web", watch="n", *, ok=True):
    return [
        WatchAnswer(watch=watch, container=container, at=at, said=word, ok=ok)
        for at, word in enumerate(words.split())
    ]


NUMBERS = {
    "held": {
        "it rises or stays": says("-2 +1.5 9 9.0 10 1e3"),
        "a failed command is ignored": says("5") + says("1", ok=False),
        "another watch is ignored": says("5") + says("1", watch="m"),
    },
    "violated": {
        "it falls, but not below its first value": says("1 9 5"),
        "it falls across a word": says("9 down 5"),
        "it falls across a failure": says("9") + says("down", ok=False) + says("5"),
        "a huge number falls by one": says(f"{2**64 + 1} {2**64}"),
    },
    "unchecked": {"more than a number": says("1 2nd 3"), "a container never answers": says("1", ok=False)},
}
ENDS = {
    "held": {"they agree": (says("a a"), 0)},
    "violated": {
        "they differ for half of settle": (says("a b"), 10),
        "two differ, and one fails": (says("a b") + says("c", ok=False), 20),
        "they differ beyond what is quoted": (says(f"{'a' * 9999}1 {'a' * 9999}2"), 20),
    },
    "unchecked": {
        "one container runs": (says("a"), 20),
        "one fails": (says("a") + says("b", ok=False), 20),
        "all fail alike": (says("a a", ok=False), 20),
        "they still change": (says("a b"), 9.9),
    },
}


@cases(NUMBERS)
def test_never_falls(given, expected):
    assert gist(check_never_falls(RUN, "n", says("99", "db") + given)) == expected


@cases(ENDS)
def test_same_at_end(given, expected):
    assert gist(check_same_at_end(RUN, "n", *given)) == expected


def test_a_finding_has_the_time_of_the_last_answer():
    for outcome in (
        check_never_falls(RUN, "n", says("1 9 5")),
        check_same_at_end(RUN, "n", says("a b c"), 20),
    ):
        assert [(finding.at, finding.subject) for finding in outcome.verdict.findings] == [(2, "n")]
