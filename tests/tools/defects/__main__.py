"""Prints for each planted defect which invariant finds it, and after how many seeds.

python -m tests.tools.defects [--only NAME] [--seeds COUNT|RANGES] [--healthy N] [--json] [--docs]
"""

import argparse
import json
import sys
from dataclasses import asdict
from pathlib import Path

from shoal.cli.seed_ranges import is_seed_count, parse_seeds
from shoal.engines.simulator.play import play
from shoal.runs.checks.invariants.catalogue import KINDS
from tests.tools.defects.defects import DEFECTS
from tests.tools.defects.explore import NAMES, Find, alone, explore, ordinary, scenario, showing

DOCUMENT = Path(__file__).parents[3] / "docs/reference/experiments/invariants.md"
BEGIN, END = "<!-- python -m tests.tools.defects --docs writes from here ... -->", "<!-- ... to here -->"
PASSAGE = """

| invariant | rule | planted bugs that it finds |
|---|---|--:|
{rows}

Each of the {planted} planted bugs was played with up to {seeds} seeds, and {found} were found. \
The last column counts those
that an invariant finds without the others. \
Without a planted bug, {healthy} seeds of each scenario gave {false_alarms} false alarms.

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
        before, _, rest = DOCUMENT.read_text().partition(BEGIN)
        passage = _passage(finds, len(options.seeds), options.healthy, len(false_alarms))
        DOCUMENT.write_text(before + BEGIN + passage + rest[rest.index(END) :])
    return 0 if all(find.by for find in finds) and not false_alarms else 1


def _options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m tests.tools.defects", description=str(__doc__).partition("\n")[0]
    )
    parser.add_argument("--only", default="", metavar="NAME", choices=["", *DEFECTS])
    parser.add_argument("--seeds", default="20", help="a count (starting at 1), or ranges: 1-100, 3,7,20-25")
    parser.add_argument("--healthy", type=int, default=10, help="played of each scenario without a defect")
    parser.add_argument("--json", action="store_true", help="for programs")
    parser.add_argument("--docs", action="store_true", help=f"update the table in {DOCUMENT.name}")
    options = parser.parse_args(arguments)
    if options.docs and not is_seed_count(options.seeds):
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


def _passage(finds: list[Find], seeds: int, healthy: int, false_alarms: int) -> str:
    found = [find for find in finds if find.by]
    rows = []
    for kind in KINDS:
        count = sum(bool(alone(DEFECTS[find.defect], find.seeds, kind.name)) for find in found)
        rows.append(f"| `{kind.name}` | {kind.description} | {count} |".replace("\n", " "))
    return PASSAGE.format(
        rows="\n".join(rows),
        planted=len(finds),
        seeds=seeds,
        found=len(found),
        healthy=healthy,
        false_alarms=false_alarms,
    )


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
