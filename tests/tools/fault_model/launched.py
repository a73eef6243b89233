"""Plays cases on the Compose cluster and on two machines, from a user's terminal there (in_terminal.py)."""

import json
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

from tests.tools.compose.engine import compose_cluster
from tests.tools.compose.images import ROOT
from tests.tools.compose.machines import two_machines
from tests.tools.compose.terminal import Terminal
from tests.tools.fault_model.cases import Case
from tests.tools.fault_model.paths import LEASE_S, SETTINGS, Report

CASES_MAX = 50
"""So many cases fit the time limit of a terminal's script."""
VARIABLES = {
    f"SHOAL_NODE_{name.upper()}": value for name, value in {**SETTINGS, "lease_s": str(LEASE_S)}.items()
}
PLAYER = "python -P -m tests.tools.fault_model.in_terminal"


@contextmanager
def _on_compose(show: Callable[[str], None]) -> Iterator[tuple[Terminal, str]]:
    with compose_cluster(VARIABLES, show) as console:
        console.run("mkdir /tmp/player; ln -s /files/tests /tmp/player")
        yield console, f"PYTHONPATH=/tmp/player {PLAYER} --has-fast-path"


@contextmanager
def _on_machines(show: Callable[[str], None]) -> Iterator[tuple[Terminal, str]]:
    with two_machines(host_variables=VARIABLES) as terminal:
        show("two machines have formed a swarm")
        yield terminal, f"PYTHONPATH={ROOT} {PLAYER}"


LAUNCHES = {"compose": _on_compose, "machines": _on_machines}


def explore(launch: str, cases: Iterable[Case], show: Callable[[str], None]) -> Report:
    """Play cases. ``show`` gets each disagreement, and the progress. Raises Failed."""
    report, all_cases = Report(), list(cases)
    while waiting := all_cases[report.played :][:CASES_MAX]:
        with LAUNCHES[launch](show) as (terminal, player):
            output = terminal.run(f"{player} {' '.join(str(case.seed) for case in waiting)}")
        played, counts, disagreement = json.loads(output.splitlines()[-1])
        report.played += played
        report.counts += Counter(counts)
        if disagreement:
            report.disagreements[waiting[played - 1]] = disagreement
            show(f"{waiting[played - 1]}\n{disagreement}\n")
        show(f"{report.played:,} of {len(all_cases):,} cases")
    return report
