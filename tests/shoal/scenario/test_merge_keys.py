"""Scenarios accept YAML's merge key, as Compose files do."""

import pytest

from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.located_yaml import parse_yaml
from shoal.scenario.files.write import scenario_to_yaml

ANCHORS = "a: &a {p: 1, q: 1}\nb: &b {<<: *a, q: 2, r: 2}\n"


@pytest.mark.parametrize(
    ("mapping", "merged"),
    [
        ("{<<: *b}", {"p": 1, "q": 2, "r": 2}),
        ("{q: 3, <<: *b}", {"p": 1, "q": 3, "r": 2}),
        ("{<<: [*a, *b]}", {"p": 1, "q": 1, "r": 2}),
        ("{<<: {p: 5}}", {"p": 5}),
        ('{"<<": 1}', {"<<": 1}),
    ],
)
def test_own_keys_win_and_then_the_earlier_mapping(mapping, merged):
    assert parse_yaml(f"{ANCHORS}c: {mapping}", "file")[0]["c"] == merged


def test_members_share_their_keys():
    scenario = parse(
        "title: t\nx-member: &member {on: node-1, command: [echo, <<]}\n"
        "containers: {n1: *member, n2: {<<: *member, on: node-2}}"
    )
    assert (scenario.containers["n2"].on, scenario.containers["n2"].command) == ("node-2", ("echo", "<<"))
    assert parse(scenario_to_yaml(scenario)) == scenario


@pytest.mark.parametrize(
    ("mapping", "reason"),
    [
        ("{<<: a}", "takes a mapping"),
        ("{<<: [[*a]]}", "takes a mapping"),
        ("{<<: *a, <<: *b}", "write one list"),
        ("{<<: *a, p: 1, p: 2}", 'duplicate key "p"'),
        ("&c {<<: *c}", "a part of"),
        ("&c {d: {<<: *c}}", "a part of"),
        (f"{{<<: [&c {dict.fromkeys(range(800))}{', *c' * 800}]}}", "at most 1,000,000 keys"),
    ],
    ids=lambda text: text[:20],
)
def test_a_wrong_merge_is_refused_with_its_line(mapping, reason):
    with pytest.raises(ScenarioError, match=f"line 3, .*{reason}"):
        parse_yaml(f"{ANCHORS}c: {mapping}", "file")
