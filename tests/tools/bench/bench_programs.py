"""Users' programs on virtual time: how much faster than real time they run, and how soon they start.

Processor time is that of the simulation and of all programs together.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import shoal
from shoal.simulator.kernel.fork_server import end_fork_servers
from tests.shoal.maelstrom.runs import run
from tests.tools.bench.figures import ratio_row

NAMES = ("one", "two", "three")
ROUNDS = 3
STARTS = 60
PLAIN_STARTS = 20

ELECTION = """
import asyncio, json, random, sys

name, *others = sys.argv[1:]


class Member(asyncio.DatagramProtocol):
    term, leads, voted, votes = 0, False, 0, 0

    def connection_made(self, transport):
        self.transport = transport
        self.wait()

    def wait(self):
        loop = asyncio.get_running_loop()
        delay = 0.1 if self.leads else random.uniform(0.3, 0.6)
        self.timer = loop.call_later(delay, self.beat if self.leads else self.stand)

    def tell(self, address, **message):
        self.transport.sendto(json.dumps({"term": self.term, **message}).encode(), address)

    def beat(self):
        for address in addresses.values():
            self.tell(address, what="beat")
        self.wait()

    def stand(self):
        self.term, self.votes = self.term + 1, 1
        self.voted = self.term
        for address in addresses.values():
            self.tell(address, what="elect")
        self.wait()

    def datagram_received(self, data, address):
        message = json.loads(data)
        if message["term"] > self.term:
            self.term, self.leads = message["term"], False
        self.timer.cancel()
        if message["what"] == "elect" and self.voted < message["term"]:
            self.voted = message["term"]
            self.tell(address, what="vote")
        elif message["what"] == "vote" and message["term"] == self.term:
            self.votes += 1
            self.leads = self.votes * 2 > len(others) + 1
        self.wait()


async def main():
    loop = asyncio.get_running_loop()
    await asyncio.sleep(1)
    await loop.create_datagram_endpoint(Member, local_addr=("0.0.0.0", 9000))
    while True:
        for other in others:
            addresses[other] = (await loop.getaddrinfo(other, 9000))[0][4]
        await asyncio.sleep(1)


addresses = {}
asyncio.run(main())
"""

REQUESTS = """
import asyncio, sys

import aiohttp
from aiohttp import web

name, *others = sys.argv[1:]


async def answer(request):
    return web.json_response({"from": name, "number": int(request.query["number"])})


async def main():
    app = web.Application()
    app.router.add_get("/", answer)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "0.0.0.0", 8080).start()
    await asyncio.sleep(1)
    number = 0
    async with aiohttp.ClientSession() as session:
        while True:
            number += 1
            url = f"http://{others[number % 2]}:8080/?number={number}"
            async with session.get(url) as response:
                assert (await response.json())["number"] == number
            await asyncio.sleep(0.1)


asyncio.run(main())
"""


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    processors = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(processors)})  # as each process of `--seeds` does
    try:
        return _measure()
    finally:
        end_fork_servers()
        os.sched_setaffinity(0, processors)


def _measure() -> dict[str, Any]:
    return {
        "title": "Users' programs on virtual time",
        "rows": [
            _speed(
                "three programs elect a leader, which sends heartbeats ten times a second", ELECTION, 100, 100
            ),
            _speed("three programs send each other 30 HTTP requests a second (aiohttp)", REQUESTS, 60, 35),
            _start(),
            _lines(),
        ],
    }


def _speed(what: str, program: str, seconds: int, target: int) -> dict[str, Any]:
    """Virtual seconds for each second of processor time; the median of some worlds."""
    values = []
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        Path(folder, "program.py").write_text(program)
        for seed in range(ROUNDS):
            with _running(folder, seed) as swarm:
                begun = _processor_s()
                swarm.sleep(seconds)
                values.append(seconds / (_processor_s() - begun))
    value = statistics.median(values)
    return _row(
        f"{what}: virtual seconds for each CPU second", value, "", value >= target, f"at least {target}"
    )


@contextmanager
def _running(folder: str, seed: int) -> Iterator[shoal.Swarm]:
    """A world with a program on each of three hosts, after they have found each other."""
    with shoal.simulated(nodes=3, seed=seed) as swarm:
        swarm.create_network("app")
        for number, name in enumerate(NAMES, 1):
            command = ("python", "program.py", name, *(other for other in NAMES if other != name))
            swarm.run(name, *command, image="python", files=folder, on=f"node-{number}", network="app")
        swarm.sleep(5)
        yield swarm


def _start() -> dict[str, Any]:
    """Processor time of `docker run` of a program that does nothing, beyond that of a stub program."""
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("first", "python", "-c", "pass", image="python")
        figures = [_starts(swarm, "python", ("python", "-c", "pass")), _starts(swarm, "alpine", ("true",))]
    value = 1000 * (figures[0] - figures[1])
    what = "start of a program in a jail of its own, beyond that of a stub program: processor time"
    row = ratio_row(f"{what}, compared with a plain python -c pass", "ms", (value, _plain_start_ms()))
    return row | {"target": "at most 15", "ok": value <= 15}


def _plain_start_ms() -> float:
    begun = _processor_s()
    for _ in range(PLAIN_STARTS):
        subprocess.run([sys.executable, "-c", "pass"], check=True)
    return 1000 * (_processor_s() - begun) / PLAIN_STARTS


def _starts(swarm: shoal.Swarm, image: str, command: Sequence[str]) -> float:
    begun = _processor_s()
    for number in range(STARTS):
        swarm.run(f"{image}-{number}", *command, image=image)
    swarm.sleep(1)
    return (_processor_s() - begun) / STARTS


def _lines() -> dict[str, Any]:
    """Processor time of a run of Maelstrom's broadcast: 26 s with about 200 values, and 10 s of rest."""
    values = []
    for seed in range(ROUNDS):
        begun = _processor_s()
        assert run("broadcast", "gossip.py", "partition", seed=seed, nodes=5, time_limit_s=26.0).passed
        values.append(_processor_s() - begun)
    value = statistics.median(values)
    what = "five Maelstrom nodes (asyncio) for 36 virtual seconds: processor time"
    return _row(what, value, "s", value <= 0.6, "at most 0.6")


def _processor_s() -> float:
    """Processor time of this process, and of all that it has started, in seconds."""
    while True:
        with suppress(FileNotFoundError, ProcessLookupError):  # one has ended, and counts for its parent now
            return sum(map(_ticks, _family(os.getpid()))) / os.sysconf("SC_CLK_TCK")


def _ticks(process: int) -> int:
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15]))  # with those of children that have ended (proc_pid_stat(5))


def _family(process: int) -> Iterator[int]:
    yield process
    for thread in Path(f"/proc/{process}/task").iterdir():
        for child in (thread / "children").read_text().split():
            yield from _family(int(child))


def _row(what: str, value: float, unit: str, ok: bool, target: str) -> dict[str, Any]:
    return {"what": what, "value": value, "unit": unit, "target": target, "ok": ok}
