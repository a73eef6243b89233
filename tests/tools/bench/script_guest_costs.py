"""Prints the CPU milliseconds of idle seconds and power failures in the guest. Both versions run it."""

import functools
import json
import tempfile
from contextlib import closing
from pathlib import Path

import cpu
from moved import Experiment

from shoal.scenario.files.load import load

SHORT_S, MORE_S, KILLS = 6, 120, 10
PROGRAM = "echo >/data/file; sync /data/file; exec sleep infinity"
SERVICE = {"image": "host", "restart": "always", "init": True, "command": ["sh", "-c", PROGRAM]}


def costs_ms(nodes, *variants):
    """Return the cost of a branch for each variant of a project with a sleeping container on each host."""
    place = {f"db{number}": f"node-{number}" for number in range(1, nodes + 1)}
    common = {
        "title": "Idle",
        "compose": "./compose.yaml",
        "nodes": nodes,
        "place": place,
        "data": {"db1": "/data"},
    }
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "compose.yaml").write_text(json.dumps({"services": dict.fromkeys(place, SERVICE)}))
        scenarios = []
        for variant in variants:
            (file := Path(folder, "idle.yaml")).write_text(json.dumps(common | variant))
            scenarios.append(load(file))
        with closing(Experiment(scenarios[0])) as experiment:

            def play(scenario):
                result = experiment.play_from_snapshot(scenario, 0)
                assert result.guest is not None, result.undecided
                assert not result.verdict.findings, result.verdict
                assert not any(step.problem for step in result.steps), result.steps

            play(scenarios[0])  # it boots
            return [1000 * cpu.spent_s(functools.partial(play, scenario)) for scenario in scenarios]


def partition(seconds):
    cut = {"at": "0s", "do": "partition", "groups": [["node-1", "node-2"], ["node-3"]], "for": f"{seconds}s"}
    cut["planes"] = ["data", "cable", "control"]
    return {"lasts": f"{seconds}s", "timeline": [cut]}


def main():
    cpu.adopt_orphans()
    kill = {"do": "kill", "container": "db1", "for": "100ms", "power": True}
    kills = {"lasts": f"{SHORT_S}s", "timeline": [kill | {"at": f"{number / 2}s"} for number in range(KILLS)]}
    short, long, killed = costs_ms(1, {"lasts": f"{SHORT_S}s"}, {"lasts": f"{SHORT_S + MORE_S}s"}, kills)
    short_cut, long_cut = costs_ms(3, partition(SHORT_S), partition(SHORT_S + MORE_S))
    seconds = {"idle": (long - short) / MORE_S, "partition": (long_cut - short_cut) / MORE_S}
    print(json.dumps(seconds | {"power": (killed - short) / KILLS}))


if __name__ == "__main__":
    main()
