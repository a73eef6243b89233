"""shoal trace: shows the path of a ping or connection (packet_trace.py), or what a command causes."""

import os
import shlex
import shutil
import sys

import click
import msgspec

from shoal.cli.output import json_option, name_option, print_json, print_next_step
from shoal.cli.parameter_types import NODE, TIME
from shoal.cli.trace_text import format_path, warnings_about, wrap_to_width
from shoal.cluster.capture.hops import Hop
from shoal.cluster.node_containers import list_node_containers, resolve_container_names
from shoal.cluster.record import cluster_directory_path, cluster_names, require_running_cluster
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.cli.command_trace import TraceOptions, trace_command
lazy from shoal.cli.machine_trace import trace_from_machine
lazy from shoal.cli.packet_trace import trace

WORDS = "shoal.traced_command"
"""The key in click's ``meta`` of the words after `--`."""


def _is_program(word: str) -> bool:
    """Return whether a word names a program. The source of a packet has a slash or a colon."""
    return word in ("docker", "shoal") or ("/" not in word and shutil.which(word) is not None)


class TraceCommand(click.Command):
    """Keeps the words after `--` apart, which click would take for the other arguments."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if "--" in args:
            end = args.index("--")
            args, ctx.meta[WORDS] = args[:end], args[end + 1 :]
        elif args and _is_program(args[0]) and not ctx.resilient_parsing:
            raise click.UsageError(
                f'to trace a command, put "--" before it: shoal trace -- {shlex.join(args)}', ctx
            )
        return super().parse_args(ctx, args)

    def collect_usage_pieces(self, ctx: click.Context) -> list[str]:
        return ["[OPTIONS]", "{HOST/CONTAINER DESTINATION[:PORT]|-- COMMAND}"]


@click.command(cls=TraceCommand)
@click.argument("source", metavar="HOST/CONTAINER", type=NODE, required=False)
@click.argument("destination", metavar="DESTINATION[:PORT]", required=False)
@click.option(
    "--for",
    "watch_s",
    type=TIME,
    help="Watch for this time after COMMAND has ended.  [default: until its effects are over]",
)
@click.option("--heartbeats", is_flag=True, help="With COMMAND, also show probes and renewals of leases.")
@name_option
@json_option
def command(
    source: str | None,
    destination: str | None,
    watch_s: float | None,
    heartbeats: bool,
    name: str,
    as_json: bool,
) -> None:
    """Show every hop of one ping or TCP connection, or run a command and show what it causes on all hosts.

    \b
    shoal trace -- docker run -d --network app nginx
    shoal trace -- shoal chaos partition node-2      a failover
    shoal trace node-1/web 10.0.1.4
    shoal trace node-3/probe web
    shoal trace node-3/probe 192.168.65.2:8080       connect to a published port
    shoal trace node-1/probe "[fd00:1::2]:80"        connect over IPv6
    shoal trace localhost:8080                       connect from your own machine
    """
    context = click.get_current_context()
    words = context.meta.get(WORDS)
    if bool(words) == bool(source) or words == []:
        raise click.UsageError('name either a source, as in "node-1/web 10.0.1.4", or a command after "--"')
    if source:
        if heartbeats or watch_s is not None:
            raise click.UsageError('--for and --heartbeats need a command, as in "-- docker ps"')
        _trace_packet(source, destination, name, as_json=as_json)
        return
    if context.get_parameter_source("name") is click.core.ParameterSource.DEFAULT:
        name = _cluster_of_docker_host() or name
    options = TraceOptions(watch_s, heartbeats, as_json)
    raise SystemExit(trace_command(require_running_cluster(name), words or (), options))


def _cluster_of_docker_host() -> str:
    """Return the name of the cluster to which `shoal env` has pointed the docker command; "" if none."""
    host = os.environ.get("DOCKER_HOST", "")
    return next((n for n in cluster_names() if host.startswith(f"unix://{cluster_directory_path(n)}/")), "")


def _trace_packet(source: str, destination: str | None, name: str, *, as_json: bool) -> None:
    cluster = require_running_cluster(name)
    node, slash, container = source.partition("/")
    if destination is None:
        walk = trace_from_machine(cluster, source)
        node = walk.steps[0].node if walk.steps else cluster.nodes[0].config.name
    elif not slash or not container:
        raise click.UsageError("name a host and a container, as in node-1/web")
    else:
        entry = cluster.node_by_name(node)
        found, *_ = resolve_container_names(container, list_node_containers(entry) or ())
        walk = trace(cluster, entry, found, destination)
    if as_json:
        for warning in warnings_about(walk):
            click.echo(warning, err=True)
        print_json(
            [_hop_as_json(step, reason) for step, reason in zip(walk.steps, walk.reasons, strict=True)]
        )
    else:
        width = shutil.get_terminal_size().columns if sys.stdout.isatty() else 0
        click.echo("\n".join(line for whole in format_path(walk) for line in wrap_to_width(whole, width)))
        if walk.culprits or walk.suspects:
            print_next_step(suggested_command("chaos heal", name))
        else:
            print_next_step(suggested_command(f"tables {node}" if walk.answered else "drops", name))
    if not walk.answered:
        raise SystemExit(1)


def _hop_as_json(step: Hop, reason: str) -> dict[str, object]:
    return {
        "node": step.node,
        "at_ns": step.at_ns,
        **msgspec.to_builtins(step.point),
        "verdict": step.loss,
        "reason": reason,
        "frame": msgspec.to_builtins(step.frame),
    }
