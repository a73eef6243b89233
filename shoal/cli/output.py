"""Prints tables, JSON, next steps and errors, and defines the options that many subcommands share."""

import json
import shutil
import sys
from collections.abc import Callable, Sequence
from functools import reduce
from pathlib import Path
from typing import Any

import click
lazy from rich.table import Table

from shoal.cli.parameter_types import CLUSTER
from shoal.cli.terminal import styled
from shoal.system.advice.suggestions import CLUSTER_VARIABLE, DEFAULT_CLUSTER, STUDENT_FILE, default_cluster
from shoal.system.machine.installation import manual_page
lazy from shoal.cli.rich_console import RichConsole
lazy from shoal.cluster.record import LAB_OF_CLUSTER, Cluster, cluster_directory_path
lazy from shoal.system.advice.seen import claim_advice

UNWRAPPED_COLUMNS = ("HOST", "STATE", "ROLE", "CONTAINER", "LAN ADDRESS", "UNDERLAY", "SERVICE", "IMAGE")
"""Columns that are never wrapped, because people copy their values."""
PIPE_WIDTH = 200
"""The width of a table that does not go to a terminal."""


class CommandGroup(click.Group):
    """A click group whose --help shows the full first paragraph of each subcommand's help, untruncated."""

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self._factories: dict[str, Callable[[], click.Command]] = {}

    def add_command_factory(self, name: str, create: Callable[[], click.Command]) -> None:
        """Add a subcommand that is created only when it is called or listed."""
        self._factories[name] = create

    def list_commands(self, ctx: click.Context) -> list[str]:
        return sorted({*self.commands, *self._factories})

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name in self._factories:
            self.add_command(self._factories.pop(cmd_name)())
        elif cmd_name not in self.commands:  # click suggests similar names among the commands that exist
            for name in list(self._factories):
                self.add_command(self._factories.pop(name)())
        return super().get_command(ctx, cmd_name)

    def add_command(self, cmd: click.Command, name: str | None = None) -> None:
        if cmd.short_help is None:
            cmd.short_help = " ".join((cmd.help or "").split("\n\n")[0].split())
        super().add_command(cmd, name)


def _choose_cluster(context: click.Context, option: click.Parameter, name: str) -> str:
    is_given = context.get_parameter_source("name") is not click.core.ParameterSource.DEFAULT
    if is_given or default_cluster() == name:
        return name
    # The folder can be a submission, which must not aim `shoal down` at a teacher's own cluster.
    of_folder = str(option.type.convert(default_cluster(), option, context))
    directory = cluster_directory_path(of_folder)
    if directory.exists() and not (directory / LAB_OF_CLUSTER).exists():
        raise click.UsageError(
            f'{STUDENT_FILE} names the cluster "{of_folder}", which belongs to no lab: choose with --name'
        )
    return of_folder


name_option = click.option(
    "--name",
    type=CLUSTER,
    default=DEFAULT_CLUSTER,
    envvar=CLUSTER_VARIABLE,
    callback=_choose_cluster,
    show_default=True,
    help="Name of the cluster.",
)
"""Adds --name, which is also read from SHOAL_CLUSTER, and from the folder of a lab."""


def seed_option[Command: Callable[..., Any]](text: str) -> Callable[[Command], Command]:
    """Return the option --seed, with ``text`` as its help."""
    return click.option("--seed", type=click.IntRange(min=0), default=0, show_default=True, help=text)


random_latencies_option = click.option(
    "--random-latencies/--fixed-latencies",
    default=None,
    help="Let the seed draw further latencies, which exposes races, or keep the network as it is written. "
    "By default, only a search and a scenario with chaos draw them.",
)


def combine_click_options[Command: Callable[..., Any]](
    *options: Callable[[Any], Any],
) -> Callable[[Command], Command]:
    """Combine several click option decorators into one. --help lists the options in reverse order."""
    return lambda command: reduce(lambda decorated, option: option(decorated), options, command)


def python_interpreter_option[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the option --python, which chooses the interpreter for the built-in image `python`.

    The command receives it as a dict of node settings: {"python": PATH}, or {} without the option.
    """

    def path_to_node_settings(_context: object, _option: object, path: Path | None) -> dict[str, str]:
        return {} if path is None else {"python": str(path.absolute())}  # keeps a venv's symlink

    return click.option(
        "--python",
        type=click.Path(exists=True, dir_okay=False, path_type=Path),
        callback=path_to_node_settings,
        help="Interpreter for the `python` image, such as .venv/bin/python.  [default: Shoal's own]",
    )(command)


def allow_local_option[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the option --allow-local to a command that plays a scenario on virtual time."""
    return click.option(
        "--allow-local", is_flag=True, help="Let the scenario's settings act on this machine."
    )(command)


def local_images_option[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the option --no-local-images."""
    return click.option(
        "--no-local-images",
        is_flag=True,
        help="Take no images from your Docker or Podman engine. SHOAL_LOCAL_IMAGES=false does the same.",
    )(command)


def dask_options[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the options for running on a Dask cluster: --on SCHEDULER, and --insecure to allow plain TCP."""
    insecure = click.option(
        "--insecure", is_flag=True, help="Allow a tcp:// address for --on, which does not use TLS."
    )
    on = click.option(
        "--on",
        default="",
        metavar="SCHEDULER",
        help="Distribute the work over the Dask cluster with this scheduler, such as tls://HOST:8786.",
    )
    return on(insecure(command))


json_option = click.option("--json", "as_json", is_flag=True, help="Print JSON.")
"""Adds --json."""


def print_json(value: object) -> None:
    """Print a value as JSON."""
    click.echo(json.dumps(value, indent=2))


def print_table(columns: Sequence[str], rows: Sequence[Sequence[object]], gap: int = 3) -> None:
    """Print a borderless table in the style of `docker ps`, with ``gap`` spaces between the columns."""
    width = None if sys.stdout.isatty() else PIPE_WIDTH
    lines = _plain_table_lines(columns, rows, gap)
    if lines is None or len(lines[0]) > (width or shutil.get_terminal_size().columns):
        RichConsole(width=width).print(build_table(columns, rows, gap))
    else:
        click.echo("\n".join([styled(lines[0], bold=True), *lines[1:]]))


def _plain_table_lines(
    columns: Sequence[str], rows: Sequence[Sequence[object]], gap: int
) -> list[str] | None:
    """Pad the cells of a table to lines of equal length; None unless all cells are there, in printable ASCII.

    A table that needs no wrapping is printed so, because rich takes longer to load than most commands work,
    and then a millisecond for each row.
    """
    cells = [[str(cell) for cell in row] for row in (columns, *rows)]
    if any(len(row) != len(columns) for row in cells):
        return None
    if not all(cell.isascii() and cell.isprintable() for row in cells for cell in row):
        return None
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    return [(" " * gap).join(map(str.ljust, row, widths, strict=True)) for row in cells]


def build_table(columns: Sequence[str], rows: Sequence[Sequence[object]], gap: int) -> Table:
    """Build a borderless rich Table with ``gap`` spaces between its columns."""
    shown = Table(box=None, pad_edge=False, padding=(0, gap, 0, 0), header_style="bold")
    for column in columns:
        shown.add_column(column, overflow="fold", no_wrap=column in UNWRAPPED_COLUMNS)
    for row in rows:
        shown.add_row(*(str(cell) for cell in row))
    return shown


def warn_of_slow_path(cluster: Cluster, *, is_plain_loss: bool = False) -> None:
    """Warn, once in a cluster's life, that container traffic is slower during a capture or a fault."""
    if cluster.is_simulated:
        return
    if is_plain_loss:
        advice = "While the loss lasts, large transfers are slower than the loss alone would make them."
    else:
        advice = "While a fault or a capture lasts, Shoal forwards large transfers more slowly."
    if claim_advice(cluster.directory, advice):
        click.echo(advice, err=True)


def print_next_step(command: str, why: str = "") -> None:
    """Suggest a command to run next, and why. It goes to stderr, so that pipes stay clean."""
    text, reason = f"Next: {command}", f"  ({why})" if why else ""
    if sys.stderr.isatty() and len(text + reason) > shutil.get_terminal_size().columns:
        reason = f"\n    {reason}"
    click.echo(text + reason, err=True)


def print_error(text: str) -> None:
    """Print an error message on stderr."""
    click.echo(f"shoal: {text}", err=True)


def manual_epilog(page: str) -> str:
    """Return the last paragraph of a command's help, which names its page. click does not wrap the path."""
    return f"\b\nManual: {manual_page(page)}"
