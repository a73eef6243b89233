"""The same seed gives the same bytes: in another process, with other hashes, and whatever ran before."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import shoal
from shoal.engines.simulator.kernel.fork_server import end_fork_servers

PROGRAM = """
import os, random, secrets, socket, tempfile, threading, time, uuid

class Thing: pass

def work(number):
    for _ in range(3):
        time.sleep(random.random())
        print(number, threading.get_ident(), threading.get_native_id(), f"{time.time():.6f}")

threads = [threading.Thread(target=work, args=(number,)) for number in range(4)]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
things = [Thing() for _ in range(50)]
print([things.index(thing) for thing in {*things}], {"one", "two", "three"}, hash("text"))
print(uuid.uuid1(), uuid.uuid4(), secrets.token_hex(), os.urandom(4), tempfile.mktemp())
for name in "cab":
    open(name, "w").close()
print(os.listdir(), [entry.name for entry in os.scandir()], socket.gethostname(), os.times())
"""
WORLD = """
import sys
from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from tests.shoal.engines.simulator import play

async def main():
    async with World(5, 1) as world:
        await play.overlay(world, "app")
        print((await play.run(world, "node-1", "app", "python", "-c", sys.argv[1], image="python")).text)
        await world.end()

for _ in range(int(sys.argv[2])):
    loop.run(main())
"""


def run(hash_seed: int, times: int) -> str:
    environment = {**os.environ, "PYTHONHASHSEED": str(hash_seed)}
    command = [sys.executable, "-c", WORLD, PROGRAM, str(times)]
    folder = Path(__file__).parents[5]
    return subprocess.run(
        command, env=environment, cwd=folder, stdout=subprocess.PIPE, text=True, check=True
    ).stdout


@pytest.mark.long
def test_the_same_seed_gives_the_same_bytes_in_other_processes() -> None:
    once = run(hash_seed=1, times=1)
    assert "Traceback" not in once
    assert run(hash_seed=2, times=2) == once * 2


FUTURES = """
import sys
from concurrent.futures import Future, as_completed

others = [Future() for _ in range(int(sys.argv[1]))]
futures = [Future() for _ in range(30)]
[future.set_result(number) for number, future in enumerate(futures)]
print([future.result() for future in as_completed(futures)])
"""


def test_the_order_of_futures_does_not_follow_from_their_addresses() -> None:
    with shoal.simulated(nodes=1) as swarm:
        for others in ("0", "777"):
            swarm.run(f"after-{others}", "python", "-c", FUTURES, others, image="python").wait()
        first, second = (line.text for line in swarm.logs)
    assert first == second


RESEEDS = """
import _random, random
random.seed()
mine, in_c = random.Random(), _random.Random()
print(random.random(), mine.random(), in_c.random())
mine.seed(None), in_c.seed()
print(mine.random(), in_c.random(), random.Random(1).random())
"""


def test_a_generator_that_is_seeded_anew_follows_the_seed() -> None:
    def printed(seed: int) -> list[str]:
        with shoal.simulated(nodes=1, seed=seed) as swarm:
            return swarm.run("box", image="python").execute("python", "-c", RESEEDS).text.split()

    first = printed(1)
    assert printed(1) == first
    assert {*printed(2)} & {*first} == {"0.13436424411240122"}


ADDRESSES = """
import os
things = []
for number in range(150):
    open(f"/{number}", "w").close()
    things += [(os.stat(f"/{number}").st_ino, object(), [number], lambda: 0) for _ in range(40)]
print(hash(tuple(id(part) for thing in things for part in thing[1:])))
"""


@pytest.mark.long
def test_the_files_of_earlier_worlds_move_no_addresses() -> None:
    end_fork_servers()  # a new one has a new disk
    printed = set()
    for _ in range(3):
        with shoal.simulated(nodes=1) as swarm:
            printed.add(int(swarm.run("box", image="python").execute("python", "-c", ADDRESSES).text))
    assert len(printed) == 1
