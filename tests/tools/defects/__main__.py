"""`make explore`: every planted defect, by which invariant it is found, and after how many seeds.

python -m tests.tools.defects [--only NAME] [--seeds COUNT|RANGES] [--healthy N] [--json] [--docs]
"""

from __future__ import annotations

import argparse
import inspect
import json
import sys
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path

from shoal.cli.seed_ranges import is_count, parse_seeds
from shoal.scenario.invariants.catalogue import KINDS
from shoal.simulator.play import play
from tests.tools.defects.defects import DEFECTS
from tests.tools.defects.explore import NAMES, ORDINARY, Find, alone, explore, ordinary, scenario, showing

DOCUMENT = Path(__file__).parents[3] / "docs" / "invariants.md"
HEAD = """# Invariants

An invariant is a rule that must always hold in Shoal's swarm. Every run of a scenario checks all of them, in
a simulation after every change. A violation fails the run. If an invariant gives up, or no snapshot was
consistent, the run is undecided. So is a live run that names `linear`, `led`, `apart` or `cuts` under
`invariants`: these need a simulation.

`shoal scenario list-invariants` lists them, and their code is in `shoal/scenario/invariants/`.
`make explore ARGS=--docs` writes this page.

| invariant | rule | notes |
|---|---|---|
"""
BUGS = """
## Planted bugs

`make explore` tests the invariants. It plants each bug of `tests/tools/defects/` in turn, and plays scenarios
with one seed after another until the bug is found. Without a planted bug, {healthy} seeds of each
scenario gave no false alarm.

* "Found first by" can also be *crash*: an assertion in a node failed; or *step*: a user's action failed.
  "Found by" lists each invariant that finds the bug without the others.
* The number after a scenario is the first seed that shows the bug, or `-` for none. The busy scenarios do
  many things at once, so almost every seed does.
* The ordinary scenarios resemble those that users write. The last column counts their seeds that show the
  bug: only some for a race, and none for something that the scenario never does.

| bug | what is wrong | found first by | found by | busy scenario | ordinary scenario | seeds |
|---|---|---|---|--:|--:|--:|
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
        reports = [{**asdict(find), "ordinary_seeds": shown[find.defect]} for find in finds]
        print(json.dumps({"finds": reports, "false_alarms": false_alarms}, indent=1))
    else:
        print("\n".join(_lines(finds, shown, len(options.seeds))))
        print(
            f"\n{options.healthy} seeds of each scenario without a defect: {len(false_alarms)} false alarms"
        )
        print("\n".join(false_alarms))
    if options.docs:
        rows = [_row(find, shown[find.defect], len(options.seeds)) for find in finds]
        DOCUMENT.write_text(_document(rows, options.healthy))
    return 0 if all(find.by for find in finds) and not false_alarms else 1


def _options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="make explore", description=str(__doc__).partition("\n")[0])
    parser.add_argument("--only", default="", metavar="NAME", choices=["", *DEFECTS])
    parser.add_argument("--seeds", default="20", help="a count (starting at 1), or ranges: 1-100, 3,7,20-25")
    parser.add_argument("--healthy", type=int, default=10, help="played of each scenario without a defect")
    parser.add_argument("--json", action="store_true", help="for programs")
    parser.add_argument("--docs", action="store_true", help=f"write docs/{DOCUMENT.name}")
    options = parser.parse_args(arguments)
    if options.docs and not is_count(options.seeds):
        parser.error("--docs reports how many seeds each bug took: give --seeds a count")
    try:
        options.seeds = parse_seeds(options.seeds, count_from=1)
    except ValueError as error:
        parser.error(f"--seeds: {error}")
    return options


def _lines(finds: list[Find], shown: dict[str, list[int]], seeds: int) -> list[str]:
    lines = [f"{'defect':30} {'dense':>5}  {'ordinary':12}  {'found by':11} what was seen"]
    for find in finds:
        seen = find.what if len(find.what) <= 80 else f"{find.what[:77]}..."
        often = f"{_first(shown[find.defect]):>2}, {len(shown[find.defect]):2}/{seeds}"
        lines.append(f"{find.defect:30} {find.seeds:5}  {often:12}  {find.by or 'NOT FOUND':11} {seen}")
    return [*lines, "", "dense, ordinary: the first seed that shows it, and how many of all that were played"]


def _first(seeds: list[int]) -> str:
    return str(seeds[0]) if seeds else "-"


def _document(rows: list[tuple[str, ...]], healthy: int) -> str:
    rules = [(f"`{kind.name}`", kind.description, inspect.getdoc(kind) or "") for kind in KINDS]
    return HEAD + _table(rules) + BUGS.format(healthy=healthy) + _table(rows)


def _table(rows: Iterable[tuple[str, ...]]) -> str:
    return "".join(f"| {' | '.join(row)} |".replace("\n", " ") + "\n" for row in rows)


def _row(find: Find, shown: list[int], seeds: int) -> tuple[str, ...]:
    defect = DEFECTS[find.defect]
    finders = [kind.name for kind in KINDS if find.by and alone(defect, find.seeds, kind.name)]
    return (
        f"`{defect.name}`",
        defect.sentence,
        find.by or "not found",
        ", ".join(finders),
        f"{find.scenario}: {find.seeds if find.by else '-'}",
        f"{ORDINARY[find.scenario]}: {_first(shown)}",
        f"{len(shown)}/{seeds}",
    )


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
