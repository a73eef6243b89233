"""The entry point of the `shoal` command. It imports only the subcommand that is called."""

from __future__ import annotations

import signal
import sys
from difflib import get_close_matches
from importlib import import_module
from types import FrameType

import click

SECTIONS = {
    "Get started": {
        "demo": "Take the guided tour.",
        "up": "Start a cluster of simulated Docker hosts.",
        "env": "Print the variables that point the docker command at a node.",
        "status": "Show the nodes of a cluster.",
        "down": "Stop a cluster and delete its files.",
    },
    "See what happens": {
        "ps": "Show the containers of all nodes.",
        "web": "Show a cluster or a simulated run in the browser.",
        "trace": "Follow a ping or a connection, hop by hop.",
        "capture": "Capture the packets of all nodes for Wireshark.",
        "tables": "Show the forwarding tables of a node.",
        "drops": "Show which packets were dropped, and why.",
        "logs": "Show the logs of the nodes.",
        "events": "Show the latest events of the nodes.",
        "mqtt": "Subscribe to the telemetry of the nodes over MQTT.",
        "metrics": "Show the metrics of a node, or set up Prometheus.",
        "etcdctl": "Run etcdctl against the cluster's etcd.",
    },
    "Break things": {
        "chaos": "Inject faults, such as partitions and packet loss.",
        "kill": "Kill a node, as a power failure does.",
        "pause": "Freeze a node.",
        "resume": "Resume a frozen node.",
        "restart": "Restart a node.",
    },
    "Test with scenarios and workloads": {
        "sim": "Play a scenario in a simulation.",
        "play": "Play a scenario on a live cluster.",
        "scenario": "Validate scenario files, and list their steps and invariants.",
        "maelstrom": "Test programs that speak Maelstrom's protocol.",
    },
    "Control the time of `up --simulated`": {
        "wait": "Advance virtual time.",
        "save": "Save the current state under a name.",
        "rewind": "Go back to a saved state.",
    },
    "Learn and teach": {
        "incident": "Play failures that real Docker swarms had.",
        "lab": "Do the labs of a course, from bridges to Raft.",
        "grade": "Grade the submissions of a class.",
    },
    "Use several machines": {
        "certs": "Create TLS certificates for a swarm on several machines.",
        "connect": "Connect to a swarm on other machines.",
    },
    "Set up this machine": {
        "doctor": "Check what works on this machine, and what is missing.",
        "completion": "Print a script for tab completion in your shell.",
    },
}
"""All subcommands with their summaries, under the headings of `shoal --help`."""
COMMANDS = {name: summary for commands in SECTIONS.values() for name, summary in commands.items()}
SHARED_MODULES = {
    **dict.fromkeys(("kill", "pause", "resume", "restart"), "nodes"),
    **dict.fromkeys(("wait", "save", "rewind"), "virtual_time"),
}
"""Subcommands that share a module. Every other one is ``command`` in a module of its own name."""
OTHER_WORDS = {"start": "up", "stop": "down", "list": "status", "ls": "status", "nodes": "status"}
"""Names that other tools use for a subcommand, to suggest ours in the error message."""


class LazyGroup(click.Group):
    """A click group that imports its subcommands lazily from shoal/cli/commands."""

    def list_commands(self, context: click.Context) -> list[str]:
        """Return the subcommands in the order of the help."""
        return list(COMMANDS)

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """List the subcommands under their headings, without importing any."""
        width = max(map(len, COMMANDS))
        for heading, commands in SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), summary) for name, summary in commands.items()])

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        """Import and return a subcommand; None if the name is unknown."""
        if name not in COMMANDS:
            return None
        module = import_module(f"shoal.cli.commands.{SHARED_MODULES.get(name, name)}")
        command = getattr(module, name if name in SHARED_MODULES else "command")
        assert isinstance(command, click.Command)
        command.short_help = COMMANDS[name]
        return command

    def resolve_command(
        self, context: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Resolve a subcommand as click does, but suggest similar names for an unknown one."""
        word = args[0]
        if word.endswith("/maelstrom"):  # as courses write it: ./maelstrom test
            word, args = "maelstrom", ["maelstrom", *args[1:]]
        if word in COMMANDS or word.startswith("-"):
            return super().resolve_command(context, args)
        meant = [OTHER_WORDS[word]] if word in OTHER_WORDS else get_close_matches(word, COMMANDS)
        which = f" Did you mean {' or '.join(meant)}?" if meant else ""
        raise click.UsageError(f'There is no command "{word}".{which}', context)


@click.group(cls=LazyGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="shoal")
def shoal() -> None:
    """Run a swarm of simulated Docker hosts on this machine.

    \b
    shoal up -d                      start three hosts in the background
    eval "$(shoal env node-1)"       send docker commands to node-1
    docker network ls
    shoal down                       stop everything
    """


def _interrupt(number: int, frame: FrameType | None) -> None:
    """Call the current SIGINT handler. That of asyncio cancels the main task, so that it can clean up."""
    handler = signal.getsignal(signal.SIGINT)  # ignored in the background jobs of a script
    (handler if callable(handler) else signal.default_int_handler)(number, frame)


def main() -> None:
    """Run the command. An error is one line on stderr, and sets the exit code."""
    from shoal import descriptor_limit
    from shoal.cli.output import print_error
    from shoal.cli.terminal import guard_output
    from shoal.cluster.record import ClusterError

    guard_output()
    descriptor_limit.raise_limit()
    # Handle both like Ctrl-C, so that commands clean up. An ignored signal stays ignored, as under nohup.
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _interrupt)
    try:
        # terminal.py decides about colors; otherwise click would silently strip foreign escape sequences.
        code = shoal.main(standalone_mode=False, color=True)
    except click.ClickException as error:
        error.show()
        sys.exit(error.exit_code)
    except click.Abort:
        print_error("interrupted")
        sys.exit(130)
    except ClusterError as error:
        print_error(str(error))
        sys.exit(1)
    sys.exit(code if isinstance(code, int) else 0)
