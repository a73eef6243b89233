"""shoal kill, pause, resume and restart"""

from __future__ import annotations

import contextlib
import time

import click

from shoal.cli.output import name_option, next_step
from shoal.cli.parameter_types import NODE, TIME
from shoal.launch import lifecycle
from shoal.launch.cluster import existing
from shoal.suggestions import suggested

_for_option = click.option(
    "--for", "lasts", type=TIME, help="Wait so long, or until Ctrl-C, and bring the node back."
)


def _for(lasts: float | None) -> str:
    return "" if lasts is None else f" for {lasts:g} s"


def _waited(lasts: float | None) -> bool:
    with contextlib.suppress(KeyboardInterrupt):
        time.sleep(max(0.0, lasts or 0.0))
    return lasts is not None


def _say(done: str, then: str, name: str) -> None:
    click.echo(done, err=True)
    next_step(suggested(then, name))


@click.command()
@click.argument("node", type=NODE)
@_for_option
@name_option
def kill(node: str, lasts: float | None, name: str) -> None:
    """Kill a node with SIGKILL, as a power failure does.

    After three seconds the other nodes notice it, and remove its containers from their tables. `shoal up
    --lease` changes this time.

    \b
    shoal kill node-3
    shoal kill node-3 --for 20s
    """
    lifecycle.do_to_node(name, node, "kill")
    _say(f"{node} is dead{_for(lasts)}.", f"restart {node}", name)
    if _waited(lasts) and not existing(name).node(node).is_alive:
        lifecycle.restart(name, node)


@click.command()
@click.argument("node", type=NODE)
@_for_option
@name_option
def pause(node: str, lasts: float | None, name: str) -> None:
    """Freeze a node and its containers with SIGSTOP. Its connections stay open, but it does not answer.

    \b
    shoal pause node-2
    """
    lifecycle.do_to_node(name, node, "pause")
    _say(f"{node} is frozen{_for(lasts)}.", f"resume {node}", name)
    if _waited(lasts) and existing(name).node(node).is_paused:
        lifecycle.do_to_node(name, node, "resume")


@click.command()
@click.argument("node", type=NODE)
@name_option
def resume(node: str, name: str) -> None:
    """Resume a frozen node with SIGCONT.

    \b
    shoal resume node-2
    """
    lifecycle.do_to_node(name, node, "resume")
    _say(f"{node} is running again.", "status", name)


@click.command()
@click.argument("node", type=NODE)
@name_option
def restart(node: str, name: str) -> None:
    """Restart a node, or start it after `shoal kill`. Its state is restored.

    \b
    shoal restart node-3
    """
    existing(name).local_node(node)
    lifecycle.restart(name, node)
    _say(f"{node} is ready.", "status", name)
