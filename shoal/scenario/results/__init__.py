"""Defines the result of a run, as reports and `--json` show it."""
