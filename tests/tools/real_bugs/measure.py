"""Searches one build with one scenario, and counts the CPU time of all processes until each bug shows."""

import ctypes
import json
import os
import shlex
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from tests.tools.bench import cpu
from tests.tools.real_bugs.table import Bug

PLAYER = Path(__file__).with_name("player.py")
SHOAL = Path(sys.executable).with_name("shoal")


class Run(NamedTuple):
    """A seed, and the CPU time of the search until its end."""

    seed: int
    verdict: str
    replay_id: str
    evidence: str
    cpu_s: float


@dataclass
class Outcome:
    """What a search has seen within its budget."""

    found: dict[str, Run] = field(default_factory=dict)
    """The first run that shows each bug."""
    verdicts: Counter[str] = field(default_factory=Counter)
    unexplained: list[int] = field(default_factory=list)
    """The failed seeds that show none of the bugs."""
    cpu_s: float = 0.0


@dataclass(frozen=True)
class Subject:
    """A scenario with the variables of a build."""

    scenario: Path
    variables: Mapping[str, str]

    def runs(self, first_seed: int, kept: Path) -> Iterator[Run]:
        """Play seeds on one core, and keep the evidence of each. Raises CalledProcessError."""
        cpu.adopt_orphans()
        kept.mkdir(parents=True, exist_ok=True)
        core, before_s = ctypes.CDLL(None).sched_getcpu(), cpu.tree_s(os.getpid())
        command = ["taskset", "-c", str(core), sys.executable, PLAYER, self.scenario, str(first_seed)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, env=os.environ | self.variables) as player:
            try:
                for line in player.stdout:
                    run = Run(*json.loads(line), round(cpu.tree_s(os.getpid()) - before_s, 1))
                    (kept / f"{run.seed}.txt").write_text(f"{self.command(run)}\n{run.evidence}\n")
                    print(f"  seed {run.seed}: {run.verdict}, after {run.cpu_s:.0f} CPU s", file=sys.stderr)
                    yield run
            except GeneratorExit:
                player.send_signal(signal.SIGINT)
                player.communicate()
                raise
        raise subprocess.CalledProcessError(player.returncode, PLAYER.name)

    def command(self, run: Run) -> str:
        """Return the shell command that replays a run."""
        assignments = [f"{name}={shlex.quote(value)}" for name, value in self.variables.items()]
        words = (
            SHOAL,
            "sim",
            self.scenario,
            "--seed",
            run.seed,
            "--random-latencies",
            "--replay",
            run.replay_id,
        )
        return " ".join([*assignments, shlex.join(map(str, words))])

    def replays(self, run: Run) -> bool:
        """Return whether that command gives the same run, and fails. Print its finding, with the cause."""
        done = subprocess.run(["sh", "-c", f"{self.command(run)} --json"], capture_output=True, check=False)
        if done.returncode != 1 or not done.stdout:
            print(done.stderr.decode()[-1000:], file=sys.stderr)
            return False
        result = json.loads(done.stdout)
        print(f"  replay of seed {run.seed}: {result['failures'][0]['text']}", file=sys.stderr)
        return result["guest"]["id"] == run.replay_id


def search(runs: Iterator[Run], bugs: Mapping[str, Bug], budget_s: float) -> Outcome:
    """Take runs until all bugs are found. The run that exceeds the budget does not count."""
    outcome = Outcome()
    with closing(runs):
        for run in runs:
            if run.cpu_s > budget_s:
                break
            outcome.cpu_s = run.cpu_s
            outcome.verdicts[run.verdict] += 1
            if run.verdict == "failed":
                shown = [name for name, bug in bugs.items() if bug.explains(run.evidence)]
                outcome.found = dict.fromkeys(shown, run) | outcome.found
                if not shown:
                    outcome.unexplained.append(run.seed)
            if len(outcome.found) == len(bugs):
                break
    return outcome
