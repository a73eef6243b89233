"""The click group of the `shoal` command. It imports only the subcommand that is called."""

import errno
import signal
import sys
from importlib import import_module
from types import FrameType
lazy from difflib import get_close_matches

import click
lazy from click.shell_completion import CompletionItem

from shoal.cli.output import print_error
from shoal.cli.overview import COMMANDS, EXAMPLES, PLACES, SUMMARY, help_sections
from shoal.cli.terminal import sanitize_stdout_and_stderr
from shoal.cluster.record import ClusterError, NoSuchNode, disk_full_message, home
from shoal.system.machine import descriptor_limit
lazy from shoal.cli.container_for_node import explain_unknown_node

SHARED_MODULES = {
    **dict.fromkeys(("kill", "pause", "resume", "restart"), "nodes"),
    **dict.fromkeys(("wait", "save", "rewind"), "virtual_time"),
}
"""The subcommands that share a module. Any other subcommand is ``command`` in the module named after it."""
KEYWORDS = {"try": "try_project"}
"""The modules of subcommands whose names Python reserves."""
OTHER_WORDS = {"start": "up", "delete": "down", "list": "status", "ls": "status", "nodes": "status"}
"""Names that other tools use for a subcommand, to suggest ours in the error message."""


class LazyCommandGroup(click.Group):
    """A click group that imports its subcommands lazily from shoal/cli/commands."""

    def list_commands(self, context: click.Context) -> list[str]:
        """Return the subcommands in the order of the help."""
        return list(COMMANDS)

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """List the subcommands under their headings, without importing any."""
        for heading, commands in help_sections().items():
            with formatter.section(heading):
                formatter.write_dl([*commands.items()])

    def shell_complete(self, context: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete a subcommand or an option, without importing any subcommand."""
        commands = [
            CompletionItem(name, help=summary)
            for name, summary in COMMANDS.items()
            if name.startswith(incomplete)
        ]
        return commands + click.Command.shell_complete(self, context, incomplete)

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        """Import and return a subcommand; None if the name is unknown."""
        if name not in COMMANDS:
            return None
        module = import_module(f"shoal.cli.commands.{(SHARED_MODULES | KEYWORDS).get(name, name)}")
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


@click.group(
    cls=LazyCommandGroup,
    context_settings={"help_option_names": ["-h", "--help"]},
    help="\n".join((SUMMARY, "", "\b", *EXAMPLES)),
    epilog="\n".join(("\b", *PLACES)),
)
@click.version_option(package_name="shoal")
def shoal() -> None:
    """The top-level `shoal` command. Its body is empty, because click dispatches to the subcommands."""


def _handle_as_sigint(number: int, frame: FrameType | None) -> None:
    """Handle SIGTERM or SIGHUP like Ctrl-C, by calling the current SIGINT handler.

    Under asyncio, that handler cancels the main task, which lets the task clean up.
    """
    handler = signal.getsignal(signal.SIGINT)  # ignored in the background jobs of a script
    (handler if callable(handler) else signal.default_int_handler)(number, frame)


def run() -> None:
    """Run the `shoal` subcommand in sys.argv, and exit. Expected errors are printed without a traceback."""
    sanitize_stdout_and_stderr()
    descriptor_limit.raise_open_file_limit()
    # Handle both like Ctrl-C, so that commands clean up. An ignored signal stays ignored, as under nohup.
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _handle_as_sigint)
    try:
        # terminal.py decides about colors; otherwise click would silently strip foreign escape sequences.
        code = shoal.main(standalone_mode=False, color=True)
    except SystemExit:  # as after tab completion. The clauses below would import their classes.
        raise
    except click.ClickException as error:
        error.show()
        sys.exit(error.exit_code)
    except click.Abort:
        print_error("interrupted")
        sys.exit(130)
    except NoSuchNode as error:
        print_error(explain_unknown_node(error, sys.argv[1]))
        sys.exit(1)
    except ClusterError as error:
        print_error(str(error))
        sys.exit(1)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        print_error(disk_full_message(error.filename or f"{home()}, or of a file that this command writes,"))
        sys.exit(1)
    sys.exit(code if isinstance(code, int) else 0)
