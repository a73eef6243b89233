"""A small sweep, and ways to play it and to read its folder."""

import csv
from pathlib import Path

from click.testing import CliRunner

from shoal.cli.main import shoal

SCENARIO = """
vary: {delay: [0ms, 10ms], every: [100ms, 250ms]}
nodes: 1
networks: {app: {driver: bridge}}
containers:
  web: {on: node-1, network: app, image: nginx}
  probe: {on: node-1, network: app}
traffic: [{from: probe, to: web, kind: ping, every: "${every}"}]
timeline: [{at: 0s, do: delay, delay: "${delay}", containers: [web], direction: incoming, for: 1s}]
lasts: 1s
"""
TABLES = ("runs", "seconds", "requests", "faults")


def run(command):
    return CliRunner().invoke(shoal, command.split(), catch_exceptions=False, standalone_mode=False)


def rows(table="runs", folder="results"):
    with Path(folder, f"{table}.csv").open(newline="") as file:
        return list(csv.DictReader(file))


def tables_in(folder):
    """Return the lines of each table, in an order that does not depend on when they were played."""
    return {table: sorted(Path(folder, f"{table}.csv").read_text().splitlines()) for table in TABLES}


def contents(folder):
    return {path: path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}
