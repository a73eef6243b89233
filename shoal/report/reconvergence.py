"""Shows how long the swarm needed to recover from each fault, over many seeds, as a table and a plot.

after                    recovered        fastest   median   90 %     slowest   never
cut node-1 | node-2      tables           0 ms      31 ms    80 ms    210 ms    0
                         names            0 ms      31 ms    80 ms    210 ms    0
                         all reachable    0 ms      130 ms   510 ms   1.02 s    0
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from shoal.report.markup import Content, Markup, document, section, table, tag
from shoal.report.seeds import Seeds
from shoal.scenario.results.result import Recovered, Result
from shoal.scenario.schema.model import Scenario

MEASURES = (("tables", "tables_s"), ("names", "names_s"), ("all reachable", "after_s"))
HEADS = ("after", "recovered", "fastest", "median", "90 %", "slowest", "never")
WIDTH, HEIGHT, LEFT, RIGHT, BELOW = 1040.0, 200.0, 60.0, 24.0, 42.0
TICKS = 8


@dataclass(frozen=True, slots=True)
class Measured:
    """The recovery times of one fault over all seeds."""

    what: str
    measure: str
    seconds: tuple[float, ...]
    """Recovery times, sorted, of the seeds that recovered in time."""
    never: int
    """Number of seeds that did not recover in time."""

    def quantile(self, fraction: float) -> float:
        """Return the time within which this fraction of the seeds recovered; nan if none did."""
        if not self.seconds:
            return math.nan
        return self.seconds[max(0, math.ceil(fraction * len(self.seconds)) - 1)]


def measured(results: Sequence[Result]) -> list[Measured]:
    """Collect the times by fault, in the order of the file, and by measure. Unmeasured ones are left out."""
    by_step: dict[int, list[Recovered]] = {}
    for result in results:
        for one in result.recoveries:
            by_step.setdefault(one.step, []).append(one)
    found = []
    for _, many in sorted(by_step.items()):
        for measure, field in MEASURES:
            times = [getattr(one, field) for one in many if field != "after_s" or one.has_pinged]
            seconds = tuple(sorted(time for time in times if time is not None))
            found.append(Measured(many[0].what, measure, seconds, len(times) - len(seconds)))
    return found


def figures(all_measured: Sequence[Measured]) -> list[dict[str, object]]:
    """Return the times in seconds, for JSON."""
    return [
        {
            "after": one.what,
            "measure": one.measure,
            "seeds": len(one.seconds) + one.never,
            "never": one.never,
            **(
                {
                    "min_s": one.seconds[0],
                    "median_s": one.quantile(0.5),
                    "p90_s": one.quantile(0.9),
                    "max_s": one.seconds[-1],
                    "all_s": one.seconds,
                }
                if one.seconds
                else {}
            ),
        }
        for one in all_measured
    ]


def rows(all_measured: Sequence[Measured]) -> list[tuple[str, ...]]:
    """Return the rows of a table with HEADS. Only the first row of a fault names it."""
    return [
        (
            one.what if one.measure == MEASURES[0][0] else "",
            one.measure,
            *(_duration(one.quantile(fraction)) for fraction in (0.0, 0.5, 0.9, 1.0)),
            str(one.never),
        )
        for one in all_measured
    ]


def _duration(seconds: float) -> str:
    if math.isnan(seconds):
        return "–"
    return f"{1000 * seconds:.0f} ms" if seconds < 1 else f"{seconds:.2f} s"


def page(scenario: Scenario, results: Sequence[Result], again: str) -> str:
    """Return the HTML page for many seeds."""
    found = measured(results)
    seeds = Seeds(results)
    verdict = seeds.worst.verdict
    head: list[Content] = [
        tag("h1", scenario.title),
        tag("p", scenario.about.strip(), cls="about") if scenario.about else None,
        tag(
            "ul",
            tag("li", tag("b", verdict.word.upper(), cls="" if verdict else "bad")),
            tag("li", "seeds ", tag("b", str(len(results)))),
            [tag("li", f"{word} ", tag("b", str(count))) for word, count in seeds.counts.items()],
            tag("li", "play it again ", tag("b", again)),
            cls="facts",
        ),
    ]
    shown: list[list[Content]] = [
        [*cells, tag("span", never, cls="soft" if never == "0" else "bad")] for *cells, never in rows(found)
    ]
    pictures = [
        section(one.what, picture([m for m in found if m.what == one.what]))
        for one in found
        if one.measure == MEASURES[0][0]
    ]
    content = [head, section("Recovery times", table(HEADS, shown, (2, 3, 4, 5, 6))), pictures]
    return document(f"{scenario.title}: reconvergence", tag("main", content))


# -- the picture ----------------------------------------------------------------------------------


def picture(measures: Sequence[Measured]) -> Markup:
    """Plot the fraction of seeds that recovered within a time, with a line for each measure."""
    longest = max((one.seconds[-1] for one in measures if one.seconds), default=0.0)
    end_s = _round_up(max(longest, 0.05))
    curves = [_staircase(one, end_s, style) for one, style in zip(measures, STYLES, strict=False)]
    box = f"0 0 {WIDTH:g} {HEIGHT + BELOW:g}"
    return tag("svg", _axes(end_s), curves, viewBox=box, role="img", aria_label="Distribution over seeds")


STYLES = (("var(--store)", "none"), ("var(--node)", "20 16"), ("var(--fault)", "8 10"))
"""Colours and dashes, so that curves on top of each other are visible."""


def _x(seconds: float, end_s: float) -> float:
    return LEFT + (WIDTH - LEFT - RIGHT) * seconds / end_s


def _y(fraction: float) -> float:
    return 12 + (HEIGHT - 24) * (1 - fraction)


def _axes(end_s: float) -> Iterator[Markup]:
    for percent in (0, 50, 90, 100):
        y = _y(percent / 100)
        yield tag("line", x1=LEFT, x2=WIDTH - RIGHT, y1=y, y2=y, cls="grid")
        yield tag("text", f"{percent} %", x=LEFT - 8, y=y + 4, text_anchor="end", cls="soft small")
    for number in range(TICKS + 1):
        at = end_s * number / TICKS
        x = _x(at, end_s)
        yield tag("line", x1=x, x2=x, y1=_y(1), y2=_y(0), cls="grid")
        yield tag("text", f"{at:.3g} s", x=x, y=HEIGHT + 6, text_anchor="middle", cls="soft small")


def _staircase(one: Measured, end_s: float, style: tuple[str, str]) -> Markup:
    color, dashes = style
    total = len(one.seconds) + one.never
    points = [f"M{_x(0, end_s):.1f},{_y(0):.1f}"]
    for number, seconds in enumerate(one.seconds, start=1):
        points.append(f"H{_x(seconds, end_s):.1f} V{_y(number / total):.1f}")
    points.append(f"H{_x(end_s, end_s):.1f}")
    place = LEFT + 190 * [name for name, _ in MEASURES].index(one.measure)
    return tag(
        "g",
        tag(
            "path",
            tag("title", one.measure),
            d=" ".join(points),
            cls="curve",
            style=f"stroke: {color}; stroke-dasharray: {dashes}",
        ),
        tag("rect", x=place, y=HEIGHT + 22, width=18, height=4, style=f"fill: {color}"),
        tag("text", one.measure, x=place + 26, y=HEIGHT + 29, cls="small"),
    )


def _round_up(value: float) -> float:
    power = 10.0 ** math.floor(math.log10(value))
    return next(step * power for step in (1, 2, 4, 8, 10) if step * power >= value)
