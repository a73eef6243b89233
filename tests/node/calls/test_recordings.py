"""Replays the traffic of real drivers. The recordings that end in "-oracle" are with MySQL, not MariaDB."""

import random

import pytest

from shoal.node.calls.events import RequestBegan, RequestEnded
from tests.node.calls.fuzz import NAMES, check_damaged, split
from tests.node.calls.replay import check_truth, describe, load, replay
from tests.node.calls.truth import DRIVERS
from tests.support.choice import one_in


@pytest.mark.parametrize("name", one_in(4, NAMES))
def test_the_calls_are_read_however_the_bytes_are_split(name):
    pieces = load(name)
    check_truth(pieces, DRIVERS[name.removesuffix("-oracle")])
    for longest in (1, 7, 50):
        assert replay(split(pieces, random.Random(1), longest))[1] == replay(pieces)[1]


@pytest.mark.parametrize("name", NAMES)
def test_damage_crashes_no_parser(name):
    pieces = load(name)
    for seed in range(20):
        check_damaged(pieces, seed)


@pytest.mark.parametrize("name", [name for name, driver in DRIVERS.items() if "SQL" in driver.protocol])
def test_only_a_repeated_insert_has_the_same_digest(name):
    events = [event for _, event in replay(load(name))[1]]
    digests = {event.number: event.digest for event in events if isinstance(event, RequestEnded)}
    writes = [digests[event.number] for event in events if isinstance(event, RequestBegan) and event.is_write]
    assert len(set(writes[:7])) == 7
    assert writes[7] == writes[6]


@pytest.mark.parametrize("name", ["pg8000", "pymysql", "gomysql", "redis2", "gohttp1", "pymongo"])
def test_an_open_connection_is_joined(name):
    pieces = load(name)
    for start in range(1, len(pieces) // 4):
        lines = describe(replay(pieces[start:], is_from_start=False)[1])
        assert set(DRIVERS[name].calls[-4:]) <= set(lines)
