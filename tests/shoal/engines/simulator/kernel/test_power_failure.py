"""When a host dies, its programs lose what they have not synced."""

import pytest

from tests.shoal.engines.simulator.kernel.conftest import Computers, Play

COUNTER = """
    import os, sys, time

    path = "/data/count"
    os.makedirs("/data", exist_ok=True)
    count = int(open(path).read() or 0) if os.path.exists(path) else 0
    print("begins with", count)
    while True:
        count += 1
        with open(path + ".new", "w") as file:
            file.write(f"{count:<9}")
            if "careful" in sys.argv:
                file.flush()
                os.fsync(file.fileno())
        os.replace(path + ".new", path)
        if "careful" in sys.argv:
            directory = os.open("/data", os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)
        print("kept", count)
        time.sleep(0.1)
"""
DATABASE = """
    import os, sqlite3, time

    database = sqlite3.connect("/counts.db")
    database.execute("create table if not exists counts (value)")
    print("begins with", database.execute("select count(*) from counts").fetchone()[0])
    while True:
        with database:
            database.execute("insert into counts values (1)")
        print("kept")
        time.sleep(0.1)
"""


def after_a_power_failure(play_programs: Play, program: str, seed: int, *arguments: str) -> tuple[int, str]:
    """How often the program has kept something, and what it says when it starts again."""

    async def story(computers: Computers) -> tuple[int, str]:
        await computers.start("node-1", "counter", program, *arguments, restart="always")
        await computers.world.clock.sleep(2.05)
        kept = sum(line.startswith("kept") for line in computers.log("node-1", "counter"))
        await computers.world.kill_node("node-1")
        await computers.world.start("node-1")
        await computers.world.clock.sleep(3)
        said = computers.log("node-1", "counter")
        begins = [line for line in said if line.startswith("begins") or "Error" in line]
        return kept, begins[-1]

    return play_programs(story, seed=seed)  # type: ignore[return-value]


@pytest.mark.long
def test_what_was_synced_survives(play_programs: Play) -> None:
    for seed in range(5):
        kept, said = after_a_power_failure(play_programs, COUNTER, seed, "careful")
        assert said == f"begins with {kept}"
        assert kept > 10


def test_what_was_not_synced_can_be_lost(play_programs: Play) -> None:
    outcomes = (after_a_power_failure(play_programs, COUNTER, seed) for seed in range(8))
    assert any(said != f"begins with {kept}" for kept, said in outcomes)


@pytest.mark.long
def test_a_database_syncs_by_itself(play_programs: Play) -> None:
    for seed in range(3):
        kept, said = after_a_power_failure(play_programs, DATABASE, seed)
        assert said == f"begins with {kept}"
