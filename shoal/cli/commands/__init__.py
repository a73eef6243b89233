"""The subcommands of `shoal`, as click commands. main.py maps their names to these modules."""
