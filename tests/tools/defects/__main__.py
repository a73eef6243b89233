"""`make explore`: every planted defect, by which invariant it is found, and after how many seeds.

python -m tests.tools.defects [--only NAME] [--seeds N] [--healthy N] [--json] [--docs]
"""

from __future__ import annotations

import argparse
import inspect
import json
import sys
from dataclasses import asdict
from pathlib import Path

from shoal.scenario.invariants.catalogue import KINDS
from shoal.simulator.play import play
from tests.tools.defects.defects import DEFECTS
from tests.tools.defects.explore import NAMES, ORDINARY, Find, alone, explore, ordinary, scenario, showing

DOCUMENT = Path(__file__).parents[3] / "docs" / "invariants.md"
HEAD = """# Invariants

An invariant is a rule that must always be true in a swarm. Shoal checks all invariants in every run of a
scenario, in simulated time after every change. If one is violated, the run fails.
If one gives up, or no snapshot was consistent, the run is undecided. `linear`, `led`, `apart` and `cuts`
need a simulation: a live run that names one of them under `invariants` is undecided, too.

How do we know that an invariant finds mistakes? We plant bugs on purpose. `make explore` plants one bug after
the other, and plays a scenario with different seeds until an invariant finds the bug.

The invariants are in `shoal/scenario/invariants/`, the bugs in `tests/tools/defects/`. This page is
written by `make explore ARGS=--docs`.

"""


def main(arguments: list[str]) -> int:
    """Exit code 0 if all were found, and nothing where there is nothing."""
    options = _options(arguments)
    planted = [defect for name, defect in DEFECTS.items() if options.only in ("", name)]
    finds = [explore(defect, options.seeds) for defect in planted]
    shown = {defect.name: showing(ordinary(defect), options.seeds) for defect in planted}
    false_alarms = [
        f"{name}, seed {seed}: {failure.text}"
        for name in NAMES
        for seed in range(options.healthy)
        for failure in play(scenario(name), seed).result.failures
    ]
    if options.json:
        told = [{**asdict(find), "ordinary_seeds": shown[find.defect]} for find in finds]
        print(json.dumps({"finds": told, "false_alarms": false_alarms}, indent=1))
    else:
        print("\n".join(_lines(finds, shown, options.seeds)))
        print(
            f"\n{options.healthy} seeds of each scenario without a defect: {len(false_alarms)} false alarms"
        )
        print("\n".join(false_alarms))
    if options.docs:
        table = _table(finds, shown, options.seeds)
        DOCUMENT.write_text(_document(_matrix(finds), table, options.healthy))
    return 0 if all(find.by for find in finds) and not false_alarms else 1


def _options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="make explore", description=str(__doc__).partition("\n")[0])
    parser.add_argument("--only", default="", metavar="NAME", choices=["", *DEFECTS])
    parser.add_argument("--seeds", type=int, default=20, help="played at most of each scenario")
    parser.add_argument("--healthy", type=int, default=10, help="played of each scenario without a defect")
    parser.add_argument("--json", action="store_true", help="for programs")
    parser.add_argument("--docs", action="store_true", help=f"write docs/{DOCUMENT.name}")
    return parser.parse_args(arguments)


def _lines(finds: list[Find], shown: dict[str, list[int]], seeds: int) -> list[str]:
    lines = [f"{'defect':30} {'dense':>5}  {'ordinary':12}  {'found by':11} what was seen"]
    for find in finds:
        seen = find.what if len(find.what) <= 80 else f"{find.what[:77]}..."
        often = f"{_first(shown[find.defect]):>2}, {len(shown[find.defect]):2}/{seeds}"
        lines.append(f"{find.defect:30} {find.seeds:5}  {often:12}  {find.by or 'NOT FOUND':11} {seen}")
    return [*lines, "", "dense, ordinary: the first seed that shows it, and how many of all that were played"]


def _first(seeds: list[int]) -> str:
    return str(seeds[0]) if seeds else "-"


def _matrix(finds: list[Find]) -> dict[str, list[str]]:
    """Each invariant, and the defects that it finds by itself in the seed in which they were found."""
    return {
        kind.name: [
            find.defect for find in finds if find.by and alone(DEFECTS[find.defect], find.seeds, kind.name)
        ]
        for kind in KINDS
    }


def _document(matrix: dict[str, list[str]], table: str, healthy: int) -> str:
    parts = [HEAD]
    for kind in KINDS:
        caught = [f"`{name}`" for name in matrix[kind.name]]
        about = inspect.getdoc(kind) or ""
        module = kind.__module__.replace(".", "/")
        parts.append(
            f"## {kind.name}\n\n**{kind.sentence}**\n\n{about} (`{module}.py`)\n\n"
            f"Finds these planted bugs alone: {', '.join(caught) or 'nothing yet'}.\n\n"
        )
    parts.append(f"## The planted bugs\n\n{table}\n{_legend(healthy)}")
    return "".join(parts)


def _table(finds: list[Find], shown: dict[str, list[int]], seeds: int) -> str:
    rows = [
        "| bug | what is wrong | found first by | busy scenario | ordinary scenario | seeds that show it |",
        "|---|---|---|--:|--:|--:|",
    ]
    for find in finds:
        defect, often = DEFECTS[find.defect], shown[find.defect]
        dense = f"{find.scenario}: {find.seeds if find.by else '-'}"
        usual = f"{ORDINARY[find.scenario]}: {_first(often)}"
        by = find.by or "not found"
        rows.append(
            f"| `{defect.name}` | {defect.sentence} | {by} | {dense} | {usual} | {len(often)}/{seeds} |"
        )
    return "".join(f"{row}\n" for row in rows)


def _legend(healthy: int) -> str:
    return f"""The number behind a scenario says how many seeds it took to find the bug. `-`
means that none of them showed it.

* In the busy scenarios (`churn`, `outages`, `services`), many things happen at the same time, so almost every
  seed shows the bug.
* The ordinary scenarios (`rollout`, `bad-night`) are like those that users write. A race condition shows only
  with some seeds. A bug in something that the scenario never does is not found.

"Found first by" can also be *crash* (an assertion in a node failed before an invariant was checked) or *step*
(an action of a user failed).

Without a planted bug, {healthy} seeds of each scenario gave no false alarm.
"""


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
