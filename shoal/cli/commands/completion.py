"""shoal completion: prints the script for tab completion."""

import click
from click.shell_completion import get_completion_class

lazy from shoal.cli.main import shoal


@click.command()
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def command(shell: str) -> None:
    """Print a script for tab completion in your shell.

    \b
    eval "$(shoal completion bash)"          in ~/.bashrc
    eval "$(shoal completion zsh)"           in ~/.zshrc
    shoal completion fish | source           in config.fish
    """
    kind = get_completion_class(shell)
    assert kind is not None, f"click completes {shell}"
    click.echo(kind(shoal, {}, "shoal", "_SHOAL_COMPLETE").source())
