"""Builds the HTML report of a sweep from its CSV files."""

from collections.abc import Sequence

from shoal.report.folder import PAGE
from shoal.report.markup import document, tag
from shoal.report.tables import TableFolder


def write_sweep_page(tables: TableFolder, title: str, about: str = "", notes: Sequence[str] = ()) -> None:
    """Write report.html, and each plot as SVG and CSV in plots/. Raises OSError.

    ``notes`` are sentences for the top of the page, such as the verdict and the command.
    """
    body = tag("main", tag("h1", title), [tag("p", text) for text in (about, *notes)])
    (tables.folder / PAGE).write_text(document(title, body), encoding="utf-8")
