"""The crash point that a run reports hits the same call again."""

import random

import pytest

from shoal.node.disk_faults import crash_points
from shoal.node.disk_faults.crash_points import CrashPointChooser, CrashPointSpec, DiskCallPattern

FILES = ["/d/log.1", "/d/log.2", "/d/log.3", "/d/a", "/d/b", "/d/[a]"]


def crash(wanted, calls, rng):
    chooser = CrashPointChooser(wanted, rng, 3)
    for number, (call, paths) in enumerate(calls):
        site = DiskCallPattern(call, crash_points.mask_variable_path_parts(paths[-1]))
        if point := chooser.crash_point_at(site, paths, len(calls) - number):
            return number, point
    return None


@pytest.mark.parametrize("sites_max", [2, 1000])
def test_a_reported_point_repeats_its_crash(sites_max, monkeypatch):
    monkeypatch.setattr(crash_points, "SITES_MAX", sites_max)
    hits = 0
    for rng in map(random.Random, range(200)):
        kinds = rng.choices([("sync", 1), ("rename", 2)], k=40)
        calls = [(call, rng.sample(FILES, names)) for call, names in kinds]
        file = rng.choice(["", "*.[23]", "/d/log.#", *FILES])
        wanted = CrashPointSpec(None, rng.choice([None, "sync", "rename"]), file, rng.choice([None, 3]))
        if hit := crash(wanted, calls, rng):
            hits += 1
            assert crash(hit[1], calls, rng)[0] == hit[0], wanted
    assert hits > 100
