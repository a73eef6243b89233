"""The same file and seed give the same story, to the last byte, whatever the process."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.engines.simulator.play import ResultWithEventLog, play
from shoal.scenario.files.load import load

pytestmark = pytest.mark.slow

RICH = Path(__file__).parent / "rich.yaml"
EXAMPLE = Path(__file__).parents[4] / "examples" / "one-way.yaml"
TELL = """
import sys
from pathlib import Path
from shoal.scenario.files.load import load
from shoal.engines.simulator.play import play
sys.stdout.write(play(load(Path(sys.argv[1])), int(sys.argv[2]), trace=True).trace)
"""


def trace(seed: int, hash_seed: str) -> str:
    """The whole trace, from a process of its own."""
    return subprocess.run(
        [sys.executable, "-c", TELL, str(RICH), str(seed)],
        capture_output=True,
        text=True,
        check=True,
        env={"PYTHONHASHSEED": hash_seed, "PYTHONPATH": "."},
    ).stdout


@pytest.fixture(scope="module")
def played() -> ResultWithEventLog:
    return play(load(RICH), 3, trace=True)


@pytest.mark.long
def test_two_processes_tell_the_same_story(played: ResultWithEventLog) -> None:
    assert played.result.passed, [failure.text for failure in played.result.failures]
    assert trace(3, "20") == trace(3, "21") == played.trace
    assert played.trace.count("transport sent") > 500, "every datagram is in it"
    assert " at 0x" not in played.trace, "nothing is told by its place in memory"


@pytest.mark.parametrize(
    "line",
    [
        "node-1 own store: commit put identity if identity absent -> revision 2",
        "node-1 swarm store: grant for 3 s -> lease 1",
        "node-1 swarm store: renew lease 1 -> done",
        r"node-2 swarm store: commit put members/node-2, nodes/node-2 if nodes/node-2 absent -> revision \d+",
        r"node-1 swarm store: watch event of revision \d+: put members/node-2, nodes/node-2",
        r"node-3 swarm store: watch event of revision \d+: delete members/node-2",
        r"node-\d swarm store: commit .* -> refused: addresses/\w+/[\d.]+ .*",
        "node-1 swarm store: renew lease 1 -> a fault cuts this host off from the store",
        "node-1 node-3: probe -> answered",
        r"node-1 node-3: announce revision \d+ -> it knows revision \d+",
        "node-1 node-3: probe -> after 0.50 s nobody answered: node-3 cannot be reached: a fault cuts it off",
        "node-[13] node-4: probe -> after 0.50 s nobody answered: no host answers at 10.99.0.5",
    ],
)
def test_a_trace_tells_what_nodes_asked_and_what_they_were_told(
    played: ResultWithEventLog, line: str
) -> None:
    assert re.search(rf"^ *\d+\.\d{{6}} {line}$", played.trace, re.MULTILINE)


@pytest.mark.long
def test_tracing_changes_nothing(played: ResultWithEventLog) -> None:
    assert play(load(RICH), 3).result == played.result


@pytest.mark.long
def test_another_seed_tells_another_story() -> None:
    scenario = load(EXAMPLE)
    stories = [play(scenario, seed, trace=True).trace for seed in (3, 4, 3)]
    assert stories[0] != stories[1]
    assert stories[0] == stories[2]
