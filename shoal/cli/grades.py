"""Prints a student's grade, and converts lab errors into command-line errors."""

import shutil
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager

import click

from shoal.cli.exit_codes import OWN_TIMEOUTS, report_error
from shoal.cli.output import print_json
from shoal.cli.terminal import set_status_line, styled
from shoal.cluster.record import ClusterError
from shoal.system.advice.suggestions import shoal_executable
lazy from shoal.course.grade import Grade
lazy from shoal.course.lab import LabError
lazy from shoal.course.maelstrom.programs.launcher import StartError
lazy from shoal.course.teacher.formats import grade_as_dict
lazy from shoal.node.errors import NodeError

COLORS = {"passed": "green", "failed": "red", "not checked": "yellow"}
INDENT = " " * 4
GRADE_SEEDS_MAX = 1000
"""The most seeds that --seeds can choose for one grade."""


@contextmanager
def convert_lab_errors(progress: str = "") -> Iterator[None]:
    """Show ``progress`` on the terminal's status line while the `with` block runs.

    Errors of labs, programs, nodes and files are re-raised as ClusterError, which `shoal` prints in one line.
    A timeout of Shoal's own ends the command as undecided.
    """
    set_status_line(progress)
    try:
        yield
    except OWN_TIMEOUTS as error:
        set_status_line("")
        raise click.exceptions.Exit(report_error(error)) from None
    except (LabError, StartError, NodeError) as error:
        raise ClusterError(str(error)) from None
    except OSError as error:
        raise ClusterError(f"{error.filename or 'a file'} cannot be used: {error.strerror}") from None
    finally:
        set_status_line("")


def print_grade(grade: Grade, *, as_json: bool) -> None:
    """Print each check of a grade with its points, and the reason for any lost points."""
    if as_json:
        print_json(grade_as_dict(grade))
        return
    width = min(shutil.get_terminal_size().columns, 100)
    for note in grade.notes:
        click.echo(textwrap.fill(note, width, subsequent_indent=INDENT))
    for mark in grade.marks:
        click.echo(
            f"{mark.shown_points}/{mark.points_max} {mark.name}: {styled(mark.state, fg=COLORS[mark.state])}"
        )
        for line in mark.student_feedback(shoal_executable()).splitlines():
            parts = (
                [line]
                if line.startswith(("Look:", " "))  # a command, or a line of a log
                else textwrap.wrap(line, width - len(INDENT), break_on_hyphens=False)
            )
            click.echo(textwrap.indent("\n".join(parts), INDENT))
    rest = ", undecided" if grade.verdict.word == "undecided" else ""
    click.echo(styled(f"\n{grade.lab}: {grade.points} of {grade.points_max} points{rest}", bold=True))
    if grade.needs_review:
        click.echo(grade.review_notice)
