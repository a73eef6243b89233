"""Plays the seeds of a scenario as `shoal sim --budget` does, and prints a line of JSON for each.

The command itself would not do: it gives the logs of only one failure, and one bug can hide another.
"""

import json
import signal
import sys
from contextlib import closing, suppress
from pathlib import Path

from shoal.engines.guest.experiment import Experiment
from shoal.scenario.files.load import load
from shoal.scenario.results.result import SET_UP, Result

SEEDS = 100_000


def evidence(result: Result) -> str:
    """Return the findings, faults and logs of a run. The first word of a line says which it is."""
    lines = [f"finding {finding.kind}: {finding.sentence}" for finding in result.verdict.findings]
    lines += [f"undecided {reason}" for reason in result.undecided]
    lines += [f"workload {workload.sentence}" for workload in result.workloads]
    lines += [f"fault {fault.at:.3f} {fault}" for fault in result.faults]
    for finding in result.verdict.findings:
        if harm := finding.harm:
            lines += [
                f"suspect {fault.what}" for fault in result.faults if harm.since <= fault.at <= harm.until
            ]
    lines += [f"log {line.at:.3f} {line.who}: {line.what}" for line in result.run_log]
    return "\n".join(lines)


def main(file: Path, first_seed: int) -> None:
    scenario, seeds = load(file), range(first_seed, first_seed + SEEDS)
    with (
        closing(Experiment(scenario)) as experiment,
        closing(experiment.play_seeds(scenario, seeds)) as results,
    ):
        for result in results:
            if any(finding.subject == SET_UP for finding in result.verdict.findings):
                sys.exit(f"the system does not start:\n{evidence(result)[:3000]}")
            replay = result.guest.id if result.guest else ""
            print(json.dumps([result.seed, result.verdict.word, replay, evidence(result)]), flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a job in the background ignores it
    with suppress(KeyboardInterrupt):
        main(Path(sys.argv[1]), int(sys.argv[2]))
