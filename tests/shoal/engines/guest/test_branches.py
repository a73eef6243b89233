"""A branch of a snapshot is the run from boot, and its holder ends with Shoal."""

import os
import signal
import subprocess
import sys
from contextlib import closing

import pytest
from msgspec.structs import replace

from shoal.engines.choice import load_scenario_and_choose_engine
from shoal.engines.guest.experiment import Experiment
from tests.shoal.engines.guest.processes import command_of, descendants, until
from tests.shoal.engines.guest.scenarios import SMALL
from tests.tools.branches import compare

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
WITHOUT_JAIL = """
import runpy
from shoal.engines.guest import modes
modes.detect_jail_method = lambda: modes.JailMethod("plain", "it is forbidden")
runpy.run_module("shoal", run_name="__main__")
"""


def kernels(pid):
    return [child for child in descendants(pid) if command_of(child).startswith("linux\0")]


def running(folder, command):
    """Return the scenario SMALL with one command as its timeline."""
    step = f"{{at: 0s, do: exec, container: one, command: [sh, -c, '{command}']}}"
    (folder / "it.yaml").write_text(f"{SMALL}timeline: [{step}]")
    return load_scenario_and_choose_engine(folder / "it.yaml")[0]


@pytest.mark.release
def test_branches_of_c_go_and_java_equal_their_runs_from_boot(sh):
    branches, differences = zip(*compare(sh.folder, (4, 5)), strict=True)
    assert differences == ("", "")
    assert branches[0].guest.fingerprint != branches[1].guest.fingerprint


def test_seeds_and_other_timelines_share_a_snapshot_until_a_branch_reaches_a_limit(sh, monkeypatch):
    monkeypatch.setenv("SHOAL_GUEST_MEMORY_MB", "600")
    scenario = running(sh.folder, "mkdir /once && cat /proc/sys/kernel/random/uuid")
    with closing(Experiment(scenario)) as experiment:
        first = experiment.play_from_snapshot(scenario, 1)
        holder = kernels(os.getpid())[0]
        second, shorter = (
            experiment.play_from_snapshot(scenario, 2),
            experiment.play_from_snapshot(replace(scenario, lasts=0), 2),
        )
        assert (first.passed, second.passed, shorter.passed) == (True, True, True)
        assert first.steps[0].said != second.steps[0].said
        until(lambda: kernels(os.getpid()) == [holder])

        greedy = experiment.play_from_snapshot(
            running(sh.folder, "dd if=/dev/zero of=/big bs=1M count=2000"), 1
        )
        assert "has used its 600 MB of memory" in greedy.undecided[0]
        until(lambda: not command_of(holder))
        assert experiment.play_from_snapshot(scenario, 1).guest == first.guest
    assert not kernels(os.getpid())


@pytest.mark.release
def test_the_changes_of_a_service_are_seen_soon_without_polling(sh):
    service = "{image: alpine, command: [sleep, '99'], healthcheck: {test: 'test ! -e /ill', %s}}"
    (sh.folder / "compose.yaml").write_text(f"services: {{web: {service % 'interval: 100ms, retries: 1'}}}")
    steps = "{at: 300ms, do: exec, container: web, command: [sh, -c, 'touch /ill; sleep 1; rm /ill']}"
    (sh.folder / "it.yaml").write_text(
        f"{{title: t, nodes: 1, compose: compose.yaml, timeline: [{steps}], lasts: 3s}}"
    )
    (web,) = (found for found in sh.sim("it.yaml")["services"] if found["name"] == "web")
    (outage,) = web["outages"]
    assert outage["why"] == "unhealthy"
    assert (outage["began"], outage["ended"]) == pytest.approx((0.55, 1.55), abs=0.3)  # virtual seconds


@pytest.mark.parametrize(
    ("number", "program"),
    [
        pytest.param(signal.SIGINT, ["-m", "shoal"], marks=pytest.mark.release),
        (signal.SIGKILL, ["-m", "shoal"]),
        pytest.param(signal.SIGKILL, ["-c", WITHOUT_JAIL], marks=pytest.mark.release),
    ],
    ids=["interrupt", "kill", "kill-without-jail"],
)
def test_no_holder_outlives_a_search(sh, number, program):
    (sh.folder / "it.yaml").write_text(SMALL.replace("2s", "1h"))
    processor = str(min(os.sched_getaffinity(0)))
    command = ["taskset", "--cpu-list", processor, sys.executable, *program, "sim", "it.yaml", "--seeds", "3"]
    with subprocess.Popen(command, cwd=sh.folder, env=sh.environment) as sim:
        try:
            # A branch is a kernel below a kernel, with stubs of its own.
            until(lambda: any([*descendants(branch)] for branch in kernels(sim.pid)[1:]))
            started = [*descendants(sim.pid)]
        finally:
            sim.send_signal(number)
    until(lambda: not any(map(command_of, started)))
