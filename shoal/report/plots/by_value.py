"""Plots each figure of a sweep against the first varied name."""

from collections.abc import Iterator, Mapping

from shoal.report.plots.plot import Mark, Plot, Series, file_name_of, panels_of
from shoal.report.plots.points import GENERATOR, Figure, SweepFigures
from shoal.report.tables.varied import unit_of
from shoal.scenario.files.grid import quantity_of


def varying_names(sweep: SweepFigures) -> list[str]:
    """Return the varied names that have several values, in the order of the scenario."""
    return [name for name, values in sweep.varied.items() if len(values) > 1]


def caption_of(figure: Figure, traffic_names: Mapping[int, str], shared_values: str) -> str:
    """Return the line below a plot's title, which says whose figure it is."""
    source = "your generator" if figure.source == GENERATOR else traffic_names.get(figure.source, "")
    return "; ".join(filter(None, (shared_values, source)))


def plots_by_value(sweep: SweepFigures, traffic_names: Mapping[int, str]) -> Iterator[Plot]:
    """Yield the plots, with all figures of the first panel first. The second name makes the series."""
    if not (names := varying_names(sweep) or [*sweep.varied]):
        return
    x_name, *others = names
    place, values = [*sweep.varied].index(x_name), sweep.varied[x_name]
    positions = {value: quantity[0] for value in values if (quantity := quantity_of(value))}
    is_numeric = unit_of(values) is not None and len({*positions.values()}) == len(values)
    if not is_numeric:
        positions = {value: float(number) for number, value in enumerate(values)}
    ticks = sorted((x, value) for value, x in positions.items())
    points = sorted(
        (point for point in sweep.points if point[place] in positions), key=lambda one: positions[one[place]]
    )
    figures = sweep.figures
    for number, panel in enumerate(panels_of(sweep, points, others)):
        for figure in figures:
            known = sweep.estimates[figure.column]
            series = [
                Series(label, [Mark(positions[one[place]], one, known[one]) for one in own])
                for label, own in panel.series.items()
            ]
            if any(mark.estimate.runs or mark.estimate.not_recovered for one in series for mark in one.marks):
                yield Plot(
                    file_name=file_name_of(figure, "", number),
                    figure=figure,
                    caption=caption_of(figure, traffic_names, panel.caption),
                    x_label=x_name,
                    series=series,
                    legend_title=others[0] if others else "",
                    is_virtual=sweep.is_virtual,
                    has_command_start=sweep.has_command_start,
                    ticks=ticks,
                    is_numeric=is_numeric,
                )
