"""shoal kill, pause, resume and restart: the lifecycle of a host, or of the hosts of a site."""

import contextlib
import time
from collections.abc import Callable, Sequence
from typing import Literal

import click

from shoal.cli.output import name_option, print_next_step
from shoal.cli.parameter_types import NODE_OR_SITE, TIME
from shoal.cluster import lifecycle
from shoal.cluster.record import ClusterError, NodeEntry, require_running_cluster
from shoal.node.errors import InvalidParameter
from shoal.scenario.schema.site_members import hosts_named
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.cli.node_calls import call_node
lazy from shoal.cli.partition_return import return_partitions

POLL_S = 0.1
_for_option = click.option(
    "--for", "lasts", type=TIME, help="Bring the host back after this time, or when you press Ctrl-C."
)


def _duration_suffix(lasts: float | None) -> str:
    return "" if lasts is None else f" for {lasts:g} s"


def _wait_while_node_condition_holds(
    name: str, hosts: list[str], condition: Callable[[NodeEntry], bool], lasts: float
) -> list[str]:
    """Poll hosts until ``condition`` is false for all, ``lasts`` seconds pass, or Ctrl-C is pressed.

    Return the hosts for which it still holds at the end. ``name`` is the cluster's name. If the cluster is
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

    def remaining() -> list[str]:
        current = require_running_cluster(name)
        return [host for host in hosts if condition(current.node_by_name(host))]

    with contextlib.suppress(KeyboardInterrupt):
        end = sleep_and_read_clock(0.0) + lasts
        while remaining() and sleep_and_read_clock(POLL_S) < end:
            pass
    return remaining()


def _hosts_of(name: str, target: str, is_affected: Callable[[NodeEntry], bool]) -> list[str]:
    """Return a host, or those hosts of a site on which a command can act. Raises ClusterError."""
    cluster = require_running_cluster(name)
    try:
        hosts = hosts_named([target], cluster.topology)
    except InvalidParameter as error:
        raise ClusterError(str(error)) from None
    entries = [entry for entry in cluster.nodes if entry.config.name in hosts]
    # If it can act on none, the attempt gives the reason.
    return [entry.config.name for entry in entries if is_affected(entry)] or [hosts[0]]


def _halt(name: str, target: str, verb: Literal["kill", "pause", "resume"]) -> list[str]:
    """Kill, freeze or resume a host, or the running hosts of a site, and return their names."""
    hosts = _hosts_of(name, target, lambda entry: entry.is_alive)
    for host in hosts:
        lifecycle.kill_pause_or_resume_node(name, host, verb)
    return hosts


def _faults_by_host(name: str, hosts: list[str] | None = None) -> dict[str, list[str] | None]:
    """Return the ids of the faults of some living hosts, or of all; None for one that does not answer.

    Partitions of whole hosts are left out, because they outlast a restart.
    """
    faults: dict[str, list[str] | None] = {}
    for entry in require_running_cluster(name).nodes:
        if entry.is_alive and (hosts is None or entry.config.name in hosts):
            try:
                active = call_node(entry, lambda client: client.list_active_faults())
                faults[entry.config.name] = [seen.fault.id for seen in active if not seen.fault.scope.cuts]
            except ClusterError:
                faults[entry.config.name] = None
    return faults


def _describe_ending_faults(name: str, hosts: list[str]) -> list[str]:
    """Return a sentence for each fault that ends if these hosts are killed or restarted now."""
    sentences = []
    for host, faults in _faults_by_host(name, hosts).items():
        if faults is None:
            sentences.append(f"If {host} had a fault, that has ended there.")
        else:
            sentences += [f"Fault {fault} has ended on {host}." for fault in faults]
    return sentences


def _restart(name: str, hosts: list[str]) -> list[str]:
    """Restart hosts, and return a sentence for each fault that they lack now. Raises ClusterError."""
    sentences = _describe_ending_faults(name, hosts)
    for host in hosts:
        lifecycle.restart(name, host)
        sentences += return_partitions(name, host)
    holders: dict[str, list[str]] = {}
    for host, faults in _faults_by_host(name).items():
        for fault in faults or ():
            holders.setdefault(fault, []).append(host)
    for fault, others in holders.items():
        sentences.append(
            f"Fault {fault} is active only on {', '.join(others)}: a host starts without faults."
        )
    return sentences


def _print_outcome_and_next_step(
    hosts: list[str], state: str, then: str, name: str, notes: Sequence[str] = ()
) -> None:
    click.echo(f"{', '.join(hosts)} {'are' if hosts[1:] else 'is'} {state}.", err=True)
    for note in notes:
        click.echo(note, err=True)
    print_next_step(suggested_command(then, name))


@click.command()
@click.argument("node", metavar="HOST", type=NODE_OR_SITE)
@_for_option
@name_option
def kill(node: str, lasts: float | None, name: str) -> None:
    """Kill a host with SIGKILL, as a power failure does.

    After three seconds the other hosts notice it, and remove its containers from their tables. `shoal up
    --lease` changes this time.

    \b
    shoal kill node-3
    shoal kill node-3 --for 20s
    shoal kill asia               all hosts of a site
    """
    if lasts is not None:
        lifecycle.check_restartable(require_running_cluster(name))
    ended = _describe_ending_faults(name, _hosts_of(name, node, lambda entry: entry.is_alive))
    hosts = _halt(name, node, "kill")
    _print_outcome_and_next_step(hosts, f"dead{_duration_suffix(lasts)}", f"restart {node}", name, ended)
    if lasts is None:
        return
    if dead := _wait_while_node_condition_holds(name, hosts, lambda entry: not entry.is_alive, lasts):
        for note in _restart(name, dead):
            click.echo(note, err=True)


@click.command()
@click.argument("node", metavar="HOST", type=NODE_OR_SITE)
@_for_option
@name_option
def pause(node: str, lasts: float | None, name: str) -> None:
    """Freeze a host and its containers with SIGSTOP. Its connections stay open, but it does not answer.

    \b
    shoal pause node-2
    """
    hosts = _halt(name, node, "pause")
    _print_outcome_and_next_step(hosts, f"frozen{_duration_suffix(lasts)}", f"resume {node}", name)
    if lasts is not None:
        for host in _wait_while_node_condition_holds(
            name, hosts, lambda entry: entry.is_paused or entry.state == "silent", lasts
        ):
            lifecycle.kill_pause_or_resume_node(name, host, "resume")
            for note in return_partitions(name, host):
                click.echo(note, err=True)


@click.command()
@click.argument("node", metavar="HOST", type=NODE_OR_SITE)
@name_option
def resume(node: str, name: str) -> None:
    """Resume a frozen host with SIGCONT.

    \b
    shoal resume node-2
    """
    hosts = _halt(name, node, "resume")
    notes = [note for host in hosts for note in return_partitions(name, host)]
    _print_outcome_and_next_step(hosts, "running again", "status", name, notes)


@click.command()
@click.argument("node", metavar="HOST", type=NODE_OR_SITE)
@name_option
def restart(node: str, name: str) -> None:
    """Restart a host, or start it after `shoal kill`. Its state is restored.

    \b
    shoal restart node-3
    """
    hosts = _hosts_of(name, node, lambda _: True)
    notes = _restart(name, hosts)
    _print_outcome_and_next_step(hosts, "ready", "status", name, notes)
