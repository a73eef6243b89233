"""Prints the CPU milliseconds of running worlds, with their programs. Both versions run it."""

import gc
import json
import os
import tempfile
from pathlib import Path

import cpu  # not through `tests`: the checkout's root on the path would hide the release

import shoal

NAMES = ("one", "two", "three")
STARTS = 30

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


def play(seconds: int, program: str | None) -> None:
    """Play a scenario with a program on each of three hosts. Without one, stub programs ping each other.

    A script would not do the same work in both versions: only today's checks the invariants as it goes.
    """
    containers = {name: {"on": f"node-{number}", "network": "app"} for number, name in enumerate(NAMES, 1)}
    scenario = {"title": "Three", "networks": {"app": {}}, "containers": containers, "lasts": f"{seconds}s"}
    if program:
        for name, container in containers.items():
            command = ["python", "program.py", name, *(other for other in NAMES if other != name)]
            container |= {"image": "python", "files": ".", "command": command}
    else:
        scenario["traffic"] = [{"from": name, "to": NAMES[at - 1]} for at, name in enumerate(NAMES)]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        Path(folder, "program.py").write_text(program or "")
        Path(folder, "three.yaml").write_text(json.dumps(scenario))
        shoal.play(Path(folder, "three.yaml")).verdict.require()


def second_ms(seconds: int, program: str | None) -> float:
    """Return the cost of a virtual second: what a longer run costs more than a short one."""

    def cost_s(length_s: int) -> float:
        gc.collect()  # a full collection that earlier runs have made due would shift the result by a tenth
        return cpu.spent_s(lambda: play(length_s, program))

    short_s = cost_s(2)
    return 1000 * (cost_s(2 + seconds) - short_s) / seconds


def start_ms() -> float:
    """Return the cost of a program that does nothing, beyond that of a stub program."""
    with shoal.simulated(nodes=1) as swarm:

        def starts(image: str, *command: str) -> None:
            for number in range(STARTS):
                swarm.run(f"{image}-{number}", *command, image=image)
            swarm.sleep(1)

        def cost_s(image: str, *command: str) -> float:
            gc.collect()  # a full collection would shift the result by a third, up or down
            return cpu.spent_s(lambda: starts(image, *command))

        swarm.run("first", "python", "-c", "pass", image="python")
        return 1000 * (cost_s("python", "python", "-c", "pass") - cost_s("alpine", "true")) / STARTS


if __name__ == "__main__":
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})  # as each process of `--seeds` does
    cpu.adopt_orphans()
    start = start_ms()  # first, because it starts the fork server
    play(1, None)  # the first run imports modules
    worlds = {"election": (30, ELECTION), "http": (15, REQUESTS), "pings": (60, None)}
    print(json.dumps({name: second_ms(*world) for name, world in worlds.items()} | {"start": start}))
