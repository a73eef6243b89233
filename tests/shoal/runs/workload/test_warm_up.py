"""The start of a workload's clients is no part of its figures, with or without `rate`."""

import itertools
from unittest.mock import patch

import pytest

from shoal.engines.simulator.play import play
from shoal.node.programs.table import PROGRAMS
from shoal.runs.ready_clients.connection import ServerConnection
from shoal.scenario.files.load import parse
from shoal.scenario.results.workload_samples import samples_of_workload
from tests.tools.known_truth.replies.cases import Case
from tests.tools.known_truth.replies.play import World

LOGIN_S = 0.2


def played(options, login_s):
    """Play four shells that need ``login_s(server)`` to log in, and 5 ms for a statement."""
    values = []

    async def shell(process):
        await process.clock.sleep(login_s(process.arguments[-1]))
        while line := await process.stdin.read_line():
            verb, *words = line.decode().split()
            if verb != "echo":
                await process.clock.sleep(0.005)
                values.extend(words)
                words = ["OK"] if words else values
            process.stdout.write(f"{' '.join(words)}\n")
        return 0

    scenario = parse(f"""
title: t
nodes: 1
containers: {{app: {{on: node-1}}}}
traffic:
  - {{from: app, to: [s1, s2], model: set, clients: 4, add: "add {{value}}", read: read, {options},
     client: {{command: [shell, "{{server}}"], echo: "echo {{mark}}"}}}}
lasts: 3s""")
    with patch.dict(PROGRAMS, shell=shell), patch("shoal.runs.workload.client_commands.JOINED", ()):
        (workload,) = play(scenario).result.workloads
    return samples_of_workload(workload)


@pytest.mark.parametrize("pace", ["every: 100ms", "rate: 40"])
def test_no_operation_includes_the_login_of_a_shell(pace):
    samples = played(pace, lambda _: LOGIN_S)
    assert len(samples) > 80
    assert max(sample.took_s for sample in samples) < LOGIN_S / 10


@pytest.mark.parametrize("pace", ["every: 100ms", "rate: 40"])
def test_a_server_that_hangs_does_not_hold_up_the_other_clients(pace):
    starts = itertools.count()
    samples = played(pace, lambda server: 5 if server == "s2" and next(starts) < 2 else 0)
    assert sum(sample.ok for sample in samples) > 30


async def test_no_operation_includes_the_login_of_a_ready_client(monkeypatch):
    world, connect = World(Case("postgres", "list-append")), ServerConnection._connect

    async def log_in_slowly(connection, timeout_s):
        await world.sleep_until(world.now() + 100)
        return await connect(connection, timeout_s)

    monkeypatch.setattr(ServerConnection, "_connect", log_in_slowly)
    samples = samples_of_workload(await world.play())
    assert max(sample.took_s for sample in samples) < 100
