"""Faults at random times, and single containers that end and return."""

import pytest

from shoal.engines.simulator.play import play
from shoal.judge import Finding
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema import model

CHAOS = """\
title: x
containers:
  a: {on: node-1, image: python}
  b: {on: node-2, image: python}
  c: {on: node-3, image: python}
chaos:
  - {%s, every: [200ms, 5s], for: [100ms, 2s], from: 1s, until: 60s}
"""
CONTAINERS = "containers: [a, b, c], do: [partition, one-way, kill, lose-files, pause, loss, delay, reorder]"
NODES = "nodes: [node-1, node-2, node-3], do: [partition, kill, restart, clock-skew, duplicate]"
PROGRAMS = "containers: [a, b, c], do: [clock-skew, slow-disk, full-disk]"


@pytest.mark.parametrize("what", [CONTAINERS, NODES, PROGRAMS])
@pytest.mark.long
def test_each_seed_has_its_own_faults_and_always_the_same(what: str) -> None:
    scenario = parse(CHAOS % what)
    runs = [generate_scenario_for_seed(scenario, seed) for seed in range(40)]
    assert runs == [generate_scenario_for_seed(scenario, seed) for seed in range(40)]
    counts = sorted(len(run.timeline) for run in runs)
    assert counts[0] < 25 < 100 < counts[-1], "some runs are calm, others wild"
    assert min(len({type(step) for step in run.timeline}) for run in runs) < 4, "some have few kinds"
    for run in runs[:8]:
        assert parse(scenario_to_yaml(run)).timeline == run.timeline, "a timeline that a file can have"
    for run in runs:
        assert all(step.at >= 1 and step.at + getattr(step, "lasts", 0) <= 60.001 for step in run.timeline)


@pytest.mark.parametrize(
    ("what", "reason"),
    [
        ("do: [kill]", "either nodes or containers"),
        ("nodes: [node-9], do: [kill]", 'no host "node-9"'),
        ("nodes: [node-1], do: [lose-files]", "write containers for lose-files"),
        ("nodes: [node-1], do: [explode]", "explode"),
        ("nodes: [node-1], do: []", "it does nothing"),
    ],
)
def test_chaos_that_cannot_be_is_refused(what: str, reason: str) -> None:
    with pytest.raises(ScenarioError, match="line 7") as told:
        parse(CHAOS % what)
    assert reason in str(told.value)


LIVES = """\
title: x
nodes: 2
containers:
  one:
    on: node-1
    image: python
    command:
      - python
      - -c
      - |
        import os, signal, sys, time
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(print("asked to stop")))
        before = os.path.exists("file")
        open("file", "w").close()
        print("starts with its file" if before else "starts", flush=True)
        while True:
            time.sleep(1)
            print("tick", flush=True)
timeline:
%s
  - {at: 9s, do: exec, container: one, command: [python, -c, ""], code: 1}
"""


def printed(steps: str) -> list[tuple[float, str]]:
    """What the container has printed until 9 s, without the ticks before 1 s."""
    scenario = parse(LIVES % steps)
    (failure,) = play(scenario).result.failures
    assert isinstance(failure, Finding)
    return [(line.at, line.what) for line in failure.printed if line.at >= 1]


def test_a_container_is_killed_and_starts_again_with_its_files() -> None:
    lines = printed("  - {at: 1500ms, do: kill, container: one, for: 2s}")
    assert [what for _, what in lines[:2]] == ["tick", "starts with its file"]
    assert 3.5 <= lines[1][0] < 3.6


def test_a_container_stops_gracefully_and_starts_again() -> None:
    lines = printed("  - {at: 1500ms, do: restart, container: one}")
    assert [what for _, what in lines[:3]] == ["tick", "asked to stop", "starts with its file"]


def test_a_container_can_lose_its_files() -> None:
    lines = printed("  - {at: 1500ms, do: restart, container: one, loses_files: true}")
    assert [what for _, what in lines[:2]] == ["tick", "starts"]


def test_a_container_freezes() -> None:
    lines = printed("  - {at: 1500ms, do: pause, container: one, for: 3s}")
    assert [round(at, 1) for at, _ in lines[:3]] == [1.0, 4.5, 5.5]


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ("  - {at: 1s, do: kill}", "either a node or a container"),
        ("  - {at: 1s, do: kill, node: node-1, container: one}", "either a node or a container"),
        ("  - {at: 1s, do: pause, container: two, for: 1s}", 'no container "two"'),
        ("  - {at: 1s, do: restart, node: node-1, loses_files: true}", "only a container can lose its files"),
    ],
)
def test_steps_that_cannot_be_are_refused(steps: str, reason: str) -> None:
    with pytest.raises(ScenarioError, match=reason):
        parse(LIVES % steps)


def test_a_killed_node_starts_again_after_its_time() -> None:
    scenario = parse(
        "title: x\nnodes: 2\ncontainers:\n  web: {on: node-1}\n  db: {on: node-2, restart: always}\n"
        "timeline:\n"
        "  - {at: 1s, do: kill, node: node-2, for: 3s}\n"
        "  - {at: 3s, do: exec, container: db, command: ['true'], code: -1}\n"
        "  - {at: 6s, do: exec, container: db, command: ['true'], within: 5s}\n"
    )
    result = play(scenario).result
    assert result.passed, result.failures
    assert isinstance(scenario.timeline[0], model.KillStep)


DISK = """\
title: x
nodes: 1
containers:
  writer:
    on: node-1
    image: python
    command:
      - python
      - -c
      - |
        import os, time
        with open("/file", "w") as file:
            while True:
                time.sleep(1)
                before = time.monotonic()
                try:
                    os.write(file.fileno(), bytes(4096))
                    os.fsync(file.fileno())
                except OSError as error:
                    print(error.strerror, flush=True)
                else:
                    print(f"synced in {time.monotonic() - before:.1f} s", flush=True)
timeline:
  - {at: 1500ms, do: disk, node: node-1, delay: 300ms, for: 1s}
  - {at: 2900ms, do: disk, node: node-1, full: true, for: 1s}
  - {at: 6s, do: exec, container: writer, command: [python, -c, ""], code: 1}
"""


def test_programs_notice_a_slow_and_a_full_disk() -> None:
    (failure,) = play(parse(DISK)).result.failures
    assert [line.what for line in failure.printed][:4] == [
        "synced in 0.0 s",
        "synced in 0.3 s",
        "No space left on device",
        "synced in 0.0 s",
    ]


def test_programs_have_the_clock_of_their_node() -> None:
    program = "import time; print(int(time.time()) // 3600 % 24, 'o clock')"
    steps = "".join(
        f"  - {{at: {at}s, do: exec, container: {name}, prints: '{hour} o', "
        f'command: [python, -c, "{program}"]}}\n'
        for at, name, hour in ((2, "ahead", 5), (3, "right", 0), (9, "ahead", 0))
    )
    skew = "  - {at: 1s, do: clock-skew, on: [node-1], offset: 5h, for: 5s}\n"
    containers = "  ahead: {on: node-1, image: python}\n  right: {on: node-2, image: python}\n"
    result = play(parse(f"title: x\nnodes: 2\ncontainers:\n{containers}timeline:\n{skew}{steps}")).result
    assert result.passed, result.failures
