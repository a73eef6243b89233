"""Programs that do what no honest one does harm neither the simulation nor other programs."""

import pytest

from tests.shoal.engines.simulator.kernel.conftest import Computers, Play
from tests.shoal.engines.simulator.play import Outcome

SPEAKS_BY_ITSELF = """
    import json, random, sys
    from _shoal.engines.simulator.shim.link import simulation

    chance = random.Random(int(sys.argv[1]))
    numbers = [*range(-1, 9), 2**31, 2**63 - 1, -2**63]
    ports, flags = [0, 1, 53, 80, 65535], [True, False]
    hosts = ["0.0.0.0", "127.0.0.1", "127.0.0.11", "255.255.255.255", "224.0.0.1", "10.0.0.1"]
    texts, data = ["", ".", "a..b", "%", "x" * 255, "\\u00e9"], ["", "aGk=", "aGlo" * 3000]
    calls = {
        "nothing": [], "output": [[1, 2], data], "handles": [range(1, 65), flags], "synced": [texts],
        "syncs_itself": [texts], "resolve": [numbers, texts], "name_of": [numbers, hosts],
        "socket": [numbers, [1, 2]], "bind": [numbers, hosts, ports], "listen": [numbers, numbers],
        "accept": [numbers, numbers], "connect": [numbers, hosts, ports], "send": [numbers, data],
        "send_to": [numbers, data, hosts, ports], "receive": [numbers], "receive_from": [numbers],
        "taken": [numbers], "error": [numbers], "shutdown": [numbers, [0, 1, 2]], "local_address": [numbers],
        "close": [numbers, flags], "inode": [[0, 5, 2**63 - 1]], "unlinked": [texts],
        "resized": [[0, 10**12 + 5000, 2**63 - 1]] * 4, "wait": [[0, 0.1, -5, 5e-324]],
    }

    def call(names):
        name = chance.choice(names)
        return [name, *(chance.choice(values) for values in calls[name])]

    for _ in range(600):
        earlier = [call([*calls][:-1]) for _ in range(chance.randrange(3))]
        simulation._write(simulation.connection, json.dumps([earlier, call([*calls])]).encode())
        simulation._read_into(simulation.connection, [bytearray(1 << 18)])
    simulation._write(simulation.connection, bytes(chance.choices(range(256), k=20)))
    simulation._read_into(simulation.connection, [bytearray(1 << 18)])
"""


@pytest.mark.long
def test_the_simulation_survives_whatever_a_program_tells_it(play_programs: Play) -> None:
    async def story(computers: Computers) -> list[Outcome]:
        return [await computers.run("node-1", SPEAKS_BY_ITSELF, str(seed)) for seed in range(10)]

    for outcome in play_programs(story):  # type: ignore[attr-defined]
        assert outcome.code == 137
        assert "the program sent the simulation an invalid message" in outcome.text
        assert "internal error" not in outcome.text


@pytest.mark.parametrize(
    ("program", "message"),
    [
        (
            """
            from _shoal.engines.simulator.shim.link import simulation

            while True:
                simulation._write(simulation.connection, b'[[],["local_address",1]]')
            """,
            "does not read replies",
        ),
        (
            """
            from _shoal.engines.simulator.shim.link import simulation

            simulation._write(simulation.connection, b'[[["wait",null]],["exit",0]]')
            simulation._read_into(simulation.connection, [bytearray(100)])
            """,
            "the program sent the simulation an invalid message",
        ),
        ("import os; os.closerange(3, 70000); print('closed')", "closed"),
        ("import time; time.clock_settime(0, 1)", "PermissionError"),
        ("import uvloop", "uvloop waits in C"),
        ("import os; os.fork()", "a program here cannot start other processes"),
    ],
)
def test_a_program_is_told_what_it_may_not_do(
    play_programs: Play, monkeypatch: pytest.MonkeyPatch, program: str, message: str
) -> None:
    monkeypatch.setattr("shoal.engines.simulator.kernel.runtime.TIMEOUT_S", 2.0)

    async def story(computers: Computers) -> tuple[Outcome, Outcome]:
        return await computers.run("node-1", program), await computers.run("node-1", "print('fine')")

    outcome, next_one = play_programs(story)  # type: ignore[misc]
    assert message in outcome.text
    assert next_one == Outcome(0, "fine\n")


@pytest.mark.long
def test_a_program_that_fills_the_disk_is_told_and_harms_no_other(play_programs: Play) -> None:
    program = """
        import itertools

        for number in itertools.count():
            with open(f"/{number}", "wb", buffering=0) as file:
                for _ in range(100):
                    file.write(bytes(1 << 20))
    """

    async def story(computers: Computers) -> tuple[Outcome, Outcome]:
        return await computers.run("node-1", program), await computers.run("node-1", "print('fine')")

    outcome, next_one = play_programs(story)  # type: ignore[misc]
    assert "OSError: [Errno 28] No space left on device" in outcome.text
    assert next_one == Outcome(0, "fine\n")
