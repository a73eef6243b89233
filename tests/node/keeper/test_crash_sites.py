"""The draw of crash points."""

import random
from collections import Counter

import pytest

from shoal.node.disk_faults.crash_points import (
    Call,
    CrashPointChooser,
    CrashPointSpec,
    DiskCallPattern,
    mask_variable_path_parts,
)


def crash(
    calls: list[tuple[Call, str]], wanted: CrashPointSpec, seed: int
) -> tuple[int, CrashPointSpec] | None:
    chooser = CrashPointChooser(wanted, random.Random(seed), 0)
    for index, (call, path) in enumerate(calls):
        if point := chooser.crash_point_at(
            DiskCallPattern(call, mask_variable_path_parts(path)), [path], len(calls) - index
        ):
            return index, point
    return None


@pytest.mark.long
def test_a_rare_rename_is_hit_as_often_as_a_sync_and_each_point_repeats() -> None:
    calls: list[tuple[Call, str]] = []
    for number in range(8):
        calls += [("sync", f"/data/{number}.log")] * 20 + [("rename", "/data/state")]
    hits = Counter()
    for seed in range(400):
        index, point = crash(calls, CrashPointSpec(), seed)
        assert crash(calls, point, seed + 1) == (index, point)
        hits[point.when, point.call] += 1
    assert len(hits) == 4
    assert min(hits.values()) > 75, hits


@pytest.mark.parametrize(("nth", "index"), [(None, 1), (1, 1), (2, 3), (3, 5)])
def test_nth_counts_the_matching_calls_from_one(nth: int | None, index: int) -> None:
    calls: list[tuple[Call, str]] = [("sync", "/data/state"), ("sync", "/data/log")] * 4
    assert crash(calls, CrashPointSpec("after", "sync", "/data/log", nth), 0)[0] == index


def test_each_call_of_a_recovery_is_reached() -> None:
    calls: list[tuple[Call, str]] = [("create", f"/data/{letter}") for letter in "abcdefgh"]
    calls += [("sync", "/data/log")] * 30
    assert {crash(calls, CrashPointSpec(), seed)[1].file for seed in range(100)} == {
        path for _, path in calls
    }
    assert crash(calls, CrashPointSpec(call="rename"), 0) is None


def test_a_recovery_that_begins_late_is_not_always_hit_at_its_first_call() -> None:
    calls: list[tuple[Call, str]] = [("sync", "/data/log")] * 100
    calls += [("create", f"/data/{letter}") for letter in "wxyz"] + [("sync", "/data/log")] * 30
    crashes = (crash(calls, CrashPointSpec(call="create"), seed) for seed in range(400))
    hits = Counter(found[1].file for found in crashes if found)
    assert len(hits) == 4
    assert max(hits.values()) < 2 * min(hits.values()), hits


@pytest.mark.parametrize(
    ("path", "pattern"),
    [
        ("wal/000000000000000a-00000000000003e8.wal", "wal/#-#.wal"),
        ("version-2/log.1a", "version-#/log.#"),
        ("log.e", "log.#"),
        ("snap/db.tmp.3021", "snap/db.tmp.#"),
        ("tmpxq_wzabk", "tmp#"),
        ("snap.XkQzPa", "snap.#"),
        ("tmp.AbCdEfGhIj", "tmp.#"),
        ("store.Manifest", "store.Manifest"),
        ("ib_logfile0", "ib_logfile#"),
        ("currentEpoch.tmp", "currentEpoch.tmp"),
    ],
)
def test_a_pattern_has_no_numbers_or_random_names(path: str, pattern: str) -> None:
    assert mask_variable_path_parts(path) == pattern
