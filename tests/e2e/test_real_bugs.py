"""The common recipe finds a published bug, and the yardstick counts only what shows a bug's cause."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.scenario.files.load import load
from tests.support.session import need_command
from tests.tools.real_bugs.measure import Run, search
from tests.tools.real_bugs.table import BUGS, SCENARIOS

LOST = "finding traffic: 1 of 9 confirmed writes was lost"
RENAME_LOST = f"{LOST}\nfault 1.0 db loses its power, and lost changes of dump.rdb, temp-1.rdb"


@pytest.mark.release
@pytest.mark.timeout(1800)
@pytest.mark.usefixtures("needs_root", "docker_cli", "crun")
def test_the_common_recipe_finds_that_redis_loses_a_saved_write(tmp_path: Path) -> None:
    need_command("micromamba", "micromamba")
    options = "--builds", "buggy", "--budget", "10m", "--keep", tmp_path, "--json"
    command = sys.executable, "-m", "tests.tools.real_bugs", "redis-10737", *options
    done = subprocess.run(command, cwd=SCENARIOS.parents[2], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert json.loads(done.stdout)["replays"]


@pytest.mark.parametrize("name", BUGS)
def test_a_scenario_has_only_the_common_recipe(name: str) -> None:
    file = SCENARIOS / BUGS[name].scenario
    scenario = load(file)
    (recipe,) = scenario.chaos
    assert recipe == type(recipe)(
        containers=recipe.containers, without=recipe.without, command=recipe.command, disk=recipe.disk
    )
    assert not scenario.timeline


@pytest.mark.parametrize(("budget_s", "found"), [(30, [3]), (29, [])])
def test_a_bug_counts_only_with_its_cause_and_within_the_budget(budget_s: int, found: list[int]) -> None:
    seen = [("undecided", RENAME_LOST), ("failed", LOST), ("failed", RENAME_LOST), ("failed", RENAME_LOST)]
    runs = (Run(seed, word, "", evidence, 10 * seed) for seed, (word, evidence) in enumerate(seen, start=1))
    outcome = search(runs, {"redis": BUGS["redis-10737"]}, budget_s)
    assert [run.seed for run in outcome.found.values()] == found
    assert outcome.unexplained == [2]
