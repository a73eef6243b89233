"""Gives each varied name its columns: the value as it was written, and its number in the base unit."""

from collections.abc import Mapping, Sequence

from shoal.scenario.files.grid import Point, quantity_of
from shoal.scenario.results.columns import is_column

type Varied = Mapping[str, Sequence[str]]
"""The values of each varied name."""


def unit_of(values: Sequence[str]) -> str | None:
    """Return the base unit of the values of a name: "" for plain numbers, and None if they have no one."""
    quantities = [quantity_of(value) for value in values]
    if None in quantities or all(value.endswith("m") for value in values):  # minutes, or megabytes?
        return None
    units = {unit for number, unit in filter(None, quantities) if number or unit}  # 0 needs no unit
    if len(units) > 1:
        return None
    unit = units.pop() if units else ""
    return unit or ("ratio" if any(value.endswith("%") for value in values) else "")


def number_columns(varied: Varied) -> dict[str, str]:
    """Return the column with the number, such as rtt_s, for each name whose values have a unit."""
    columns: dict[str, str] = {}
    for name, values in varied.items():
        if unit := unit_of(values):
            column = f"{name}_{unit}"
            while is_column(column) or column in varied or column in columns.values():
                column = f"varied_{column}"
            columns[name] = column
    return columns


def varied_cells(point: Point, columns: Mapping[str, str]) -> dict[str, str | float | None]:
    """Return the cells of a point. ``columns`` is the result of ``number_columns``."""
    cells: dict[str, str | float | None] = {}
    for name, value in point.items():
        cells[name] = value
        if name in columns:
            quantity = quantity_of(value)
            cells[columns[name]] = quantity[0] if quantity else None
    return cells
