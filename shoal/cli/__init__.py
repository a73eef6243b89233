"""The `shoal` command line. main.py dispatches to the subcommands in commands/."""
