"""shoal kill, pause, resume and restart: the lifecycle of a single node."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable

import click

from shoal.advice.suggestions import suggested_command
from shoal.cli.output import name_option, print_next_step
from shoal.cli.parameter_types import NODE, TIME
from shoal.cluster import lifecycle
from shoal.cluster.record import NodeEntry, require_running_cluster

POLL_S = 0.1
_for_option = click.option(
    "--for", "lasts", type=TIME, help="Bring the host back after this time, or when you press Ctrl-C."
)


def _duration_suffix(lasts: float | None) -> str:
    return "" if lasts is None else f" for {lasts:g} s"


def _wait_while_node_condition_holds(
    name: str, node: str, condition: Callable[[NodeEntry], bool], lasts: float
) -> bool:
    """Poll a node until ``condition(node_entry)`` is false, ``lasts`` seconds pass, or Ctrl-C is pressed.

    Return True if the condition still holds at the end. ``name`` is the cluster's name. If the cluster is
    simulated, the seconds are measured on its virtual clock.
    """
    cluster = require_running_cluster(name)

    def sleep_and_read_clock(seconds: float) -> float:
        time.sleep(seconds)
        if cluster.is_simulated:
            return float(
                lifecycle.send_supervisor_command(cluster, command="wait", seconds=str(seconds))["now_s"]
            )
        return time.monotonic()

    with contextlib.suppress(KeyboardInterrupt):
        end = sleep_and_read_clock(0.0) + lasts
        while (
            condition(require_running_cluster(name).node_by_name(node)) and sleep_and_read_clock(POLL_S) < end
        ):
            pass
    return condition(require_running_cluster(name).node_by_name(node))


def _print_outcome_and_next_step(done: str, then: str, name: str) -> None:
    click.echo(done, err=True)
    print_next_step(suggested_command(then, name))


@click.command()
@click.argument("node", metavar="HOST", type=NODE)
@_for_option
@name_option
def kill(node: str, lasts: float | None, name: str) -> None:
    """Kill a host with SIGKILL, as a power failure does.

    After three seconds the other hosts notice it, and remove its containers from their tables. `shoal up
    --lease` changes this time.

    \b
    shoal kill node-3
    shoal kill node-3 --for 20s
    """
    if lasts is not None:
        lifecycle.check_restartable(require_running_cluster(name))
    lifecycle.kill_pause_or_resume_node(name, node, "kill")
    _print_outcome_and_next_step(f"{node} is dead{_duration_suffix(lasts)}.", f"restart {node}", name)
    if lasts is not None and _wait_while_node_condition_holds(
        name, node, lambda entry: not entry.is_alive, lasts
    ):
        lifecycle.restart(name, node)


@click.command()
@click.argument("node", metavar="HOST", type=NODE)
@_for_option
@name_option
def pause(node: str, lasts: float | None, name: str) -> None:
    """Freeze a host and its containers with SIGSTOP. Its connections stay open, but it does not answer.

    \b
    shoal pause node-2
    """
    lifecycle.kill_pause_or_resume_node(name, node, "pause")
    _print_outcome_and_next_step(f"{node} is frozen{_duration_suffix(lasts)}.", f"resume {node}", name)
    if lasts is not None and _wait_while_node_condition_holds(
        name, node, lambda entry: entry.is_paused or entry.state == "silent", lasts
    ):
        lifecycle.kill_pause_or_resume_node(name, node, "resume")


@click.command()
@click.argument("node", metavar="HOST", type=NODE)
@name_option
def resume(node: str, name: str) -> None:
    """Resume a frozen host with SIGCONT.

    \b
    shoal resume node-2
    """
    lifecycle.kill_pause_or_resume_node(name, node, "resume")
    _print_outcome_and_next_step(f"{node} is running again.", "status", name)


@click.command()
@click.argument("node", metavar="HOST", type=NODE)
@name_option
def restart(node: str, name: str) -> None:
    """Restart a host, or start it after `shoal kill`. Its state is restored.

    \b
    shoal restart node-3
    """
    lifecycle.restart(name, node)
    _print_outcome_and_next_step(f"{node} is ready.", "status", name)
