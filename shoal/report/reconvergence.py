"""Reports how long the swarm took to recover from each fault, over many seeds, as a table and a plot.

Three times are measured per fault: until the forwarding tables are correct, until names resolve correctly,
and until all containers are reachable. The table shows the minimum, median, 90th percentile and maximum of
each, and the number of seeds that never recovered.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from shoal.report.markup import Content, SafeHtml, document, section, table, tag
from shoal.report.seeds import VerdictTally
from shoal.scenario.results.result import Result, SwarmRecoveryMeasurement
from shoal.scenario.results.traffic_figures import percentile
from shoal.scenario.schema.model import Scenario

MEASURES = (("tables", "tables_s"), ("names", "names_s"), ("all reachable", "after_s"))
HEADS = ("after", "recovered", "fastest", "median", "90 %", "slowest", "never")
WIDTH, HEIGHT, LEFT, RIGHT, BELOW = 1040.0, 200.0, 60.0, 24.0, 42.0
TICKS = 8


@dataclass(frozen=True, slots=True)
class RecoveryTimes:
    """The recovery times of one fault over all seeds."""

    what: str
    measure: str
    seconds: tuple[float, ...]
    """Recovery times, sorted, of the seeds that recovered in time."""
    never: int
    """Number of seeds that did not recover in time."""

    def percentile(self, percent: int) -> float:
        """Return a percentile of the recovery times in seconds; NaN without data."""
        return percentile(self.seconds, percent) if self.seconds else math.nan


def collect_recovery_times(results: Sequence[Result]) -> list[RecoveryTimes]:
    """Collect the swarm's recovery times from many runs of one scenario.

    For each fault, in timeline order, the result has three entries: for forwarding tables, name resolution
    and reachability. Recoveries that were not measured are omitted.
    """
    by_step: dict[int, list[SwarmRecoveryMeasurement]] = {}
    for result in results:
        for recovery in result.recoveries:
            by_step.setdefault(recovery.step, []).append(recovery)
    all_times = []
    for _, recoveries in sorted(by_step.items()):
        for measure, field in MEASURES:
            times = [
                getattr(recovery, field)
                for recovery in recoveries
                if field != "after_s" or recovery.has_pinged
            ]
            seconds = tuple(sorted(time for time in times if time is not None))
            all_times.append(RecoveryTimes(recoveries[0].what, measure, seconds, len(times) - len(seconds)))
    return all_times


def times_as_json(all_measured: Sequence[RecoveryTimes]) -> list[dict[str, object]]:
    """Convert recovery times to JSON objects with their minimum, median, p90 and maximum in seconds."""
    return [
        {
            "after": times.what,
            "measure": times.measure,
            "seeds": len(times.seconds) + times.never,
            "never": times.never,
            **(
                {
                    "min_s": times.seconds[0],
                    "median_s": times.percentile(50),
                    "p90_s": times.percentile(90),
                    "max_s": times.seconds[-1],
                    "all_s": times.seconds,
                }
                if times.seconds
                else {}
            ),
        }
        for times in all_measured
    ]


def recovery_time_table_rows(all_measured: Sequence[RecoveryTimes]) -> list[tuple[str, ...]]:
    """Format recovery times as table rows. Each fault is named only in its first row.

    The columns are: fault, what recovered, minimum, median, p90, maximum, and seeds that never recovered.
    """
    return [
        (
            times.what if times.measure == MEASURES[0][0] else "",
            times.measure,
            *(_format_duration(times.percentile(percent)) for percent in (0, 50, 90, 100)),
            str(times.never),
        )
        for times in all_measured
    ]


def _format_duration(seconds: float) -> str:
    if math.isnan(seconds):
        return "–"
    return f"{1000 * seconds:.0f} ms" if seconds < 1 else f"{seconds:.2f} s"


def html_page(scenario: Scenario, results: Sequence[Result], again: str) -> str:
    """Return an HTML report of the swarm's recovery times over many seeds, with a table and plots.

    ``again`` is the command that repeats the runs.
    """
    all_times = collect_recovery_times(results)
    seeds = VerdictTally(results)
    verdict = seeds.worst_run.verdict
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
        [*cells, tag("span", never, cls="soft" if never == "0" else "bad")]
        for *cells, never in recovery_time_table_rows(all_times)
    ]
    pictures = [
        section(times.what, plot_distribution([m for m in all_times if m.what == times.what]))
        for times in all_times
        if times.measure == MEASURES[0][0]
    ]
    content = [head, section("Recovery times", table(HEADS, shown, (2, 3, 4, 5, 6))), pictures]
    return document(f"{scenario.title}: reconvergence", tag("main", content))


# -- the picture ----------------------------------------------------------------------------------


def plot_distribution(measures: Sequence[RecoveryTimes]) -> SafeHtml:
    """Plot the cumulative distribution of recovery times as SVG, with one curve for each of ``measures``."""
    longest = max((times.seconds[-1] for times in measures if times.seconds), default=0.0)
    end_s = _round_up_axis_limit(max(longest, 0.05))
    curves = [_draw_step_curve(times, end_s, style) for times, style in zip(measures, STYLES, strict=False)]
    box = f"0 0 {WIDTH:g} {HEIGHT + BELOW:g}"
    return tag(
        "svg", _draw_axes(end_s), curves, viewBox=box, role="img", aria_label="Distribution over seeds"
    )


STYLES = (("var(--store)", "none"), ("var(--node)", "20 16"), ("var(--fault)", "8 10"))
"""Colours and dashes, so that curves on top of each other are visible."""


def _x_coordinate(seconds: float, end_s: float) -> float:
    return LEFT + (WIDTH - LEFT - RIGHT) * seconds / end_s


def _y_coordinate(fraction: float) -> float:
    return 12 + (HEIGHT - 24) * (1 - fraction)


def _draw_axes(end_s: float) -> Iterator[SafeHtml]:
    for percent in (0, 50, 90, 100):
        y = _y_coordinate(percent / 100)
        yield tag("line", x1=LEFT, x2=WIDTH - RIGHT, y1=y, y2=y, cls="grid")
        yield tag("text", f"{percent} %", x=LEFT - 8, y=y + 4, text_anchor="end", cls="soft small")
    for number in range(TICKS + 1):
        at = end_s * number / TICKS
        x = _x_coordinate(at, end_s)
        yield tag("line", x1=x, x2=x, y1=_y_coordinate(1), y2=_y_coordinate(0), cls="grid")
        yield tag("text", f"{at:.3g} s", x=x, y=HEIGHT + 6, text_anchor="middle", cls="soft small")


def _draw_step_curve(times: RecoveryTimes, end_s: float, style: tuple[str, str]) -> SafeHtml:
    color, dashes = style
    total = len(times.seconds) + times.never
    points = [f"M{_x_coordinate(0, end_s):.1f},{_y_coordinate(0):.1f}"]
    for number, seconds in enumerate(times.seconds, start=1):
        points.append(f"H{_x_coordinate(seconds, end_s):.1f} V{_y_coordinate(number / total):.1f}")
    points.append(f"H{_x_coordinate(end_s, end_s):.1f}")
    place = LEFT + 190 * [name for name, _ in MEASURES].index(times.measure)
    return tag(
        "g",
        tag(
            "path",
            tag("title", times.measure),
            d=" ".join(points),
            cls="curve",
            style=f"stroke: {color}; stroke-dasharray: {dashes}",
        ),
        tag("rect", x=place, y=HEIGHT + 22, width=18, height=4, style=f"fill: {color}"),
        tag("text", times.measure, x=place + 26, y=HEIGHT + 29, cls="small"),
    )


def _round_up_axis_limit(value: float) -> float:
    power = 10.0 ** math.floor(math.log10(value))
    return next(step * power for step in (1, 2, 4, 8, 10) if step * power >= value)
