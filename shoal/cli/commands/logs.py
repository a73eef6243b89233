"""shoal logs: shows the logs of nodes, or sets their log level."""

import math
import time
from collections.abc import Iterator
from datetime import datetime
from operator import itemgetter
from typing import Any

import click

from shoal.cli.output import json_option, name_option, print_next_step
from shoal.cli.parameter_types import NODE
from shoal.cli.terminal import styled
from shoal.cluster.record import ClusterError, require_cluster, require_running_cluster
from shoal.node.edge.telemetry.log_lines import format_json_log_line, format_text_log_line, read
from shoal.node.settings import LOG_LEVELS
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.cli.node_calls import call_nodes
lazy from shoal.cluster.hosts.host import Host, open_host

POLL_S = 0.2
COLORS = {"debug": "bright_black", "warning": "yellow", "error": "red"}
LEVEL = click.Choice(LOG_LEVELS)


@click.command()
@click.argument("nodes", nargs=-1, type=NODE, metavar="[HOST]...")
@click.option("-f", "--follow", is_flag=True, help="Wait for new lines until Ctrl-C.")
@click.option(
    "-n", "--tail", type=click.IntRange(min=0), help="Show only this many of the most recent lines."
)
@click.option("--level", type=LEVEL, default="debug", help="Show only lines of this log level or higher.")
@click.option("--set-level", type=LEVEL, help="Change the log level of running hosts.")
@name_option
@json_option
def command(nodes: tuple[str, ...], set_level: str | None, name: str, **shown: Any) -> None:
    """Show the logs of hosts. Without HOST, show the logs of all hosts.

    \b
    shoal logs node-1 -f
    shoal logs --tail 20
    shoal logs --level warning
    shoal logs node-1 --set-level debug
    """
    cluster = require_cluster(name) if set_level is None else require_running_cluster(name)
    names = nodes or tuple(entry.config.name for entry in cluster.nodes)
    if set_level is None:
        _print_logs([open_host(cluster, node) for node in names], **shown)
        return
    entries = [cluster.node_by_name(node) for node in names]
    previous_levels = call_nodes(entries, lambda client: client.set_log_level(set_level))
    for entry, before in zip(entries, previous_levels, strict=True):
        click.echo(
            f"{entry.config.name} now logs from level {set_level} on. Before, it was {before}.", err=True
        )
    print_next_step(suggested_command(" ".join(["logs", *nodes, "--follow"]), name))


def _print_logs(hosts: list[Host], *, follow: bool, tail: int | None, level: str, as_json: bool) -> None:
    """Print the logs, or only their last ``tail`` lines. With ``follow``, keep printing new lines."""
    wanted = LOG_LEVELS[LOG_LEVELS.index(level) :]
    try:
        lines = _read_new_lines(hosts, wanted)
        _print_lines(lines if tail is None else lines[max(0, len(lines) - tail) :], as_json)
        while follow:
            time.sleep(POLL_S)
            _print_lines(_read_new_lines(hosts, wanted), as_json)
    except KeyboardInterrupt:
        return
    finally:
        for host in hosts:
            host.close()


def _read_new_lines(hosts: list[Host], wanted: tuple[str, ...]) -> list[dict[str, Any]]:
    """Read the log lines added since the last call; return those of the ``wanted`` levels, sorted by time."""
    lines: list[tuple[float, dict[str, Any]]] = []
    for host in list(hosts):
        try:
            lines += _with_times(host, [read(text) for text in host.logs.read_new_lines()])
        except ClusterError as error:
            if len(hosts) == 1:
                raise
            click.echo(f"{error}. Its log is missing.", err=True)
            hosts.remove(host)
    return [line for _, line in sorted(lines, key=itemgetter(0)) if line["level"] in wanted]


def _with_times(host: Host, lines: list[dict[str, Any]]) -> Iterator[tuple[float, dict[str, Any]]]:
    """Yield each line with its time on this machine's clock. Plain output has no time, and comes first."""
    for line in lines:
        stamp = line["timestamp"]
        written_at = datetime.fromisoformat(stamp).timestamp() if stamp else -math.inf
        yield host.clock.local_wall_time(written_at), line


def _print_lines(lines: list[dict[str, Any]], as_json: bool) -> None:
    for line in lines:
        if as_json:
            click.echo(format_json_log_line(line))
        else:
            click.echo(styled(format_text_log_line(line), fg=COLORS.get(line["level"])))
