"""Runs the store on virtual time, as stub programs, and notes what its clients have really seen."""

import asyncio
import json
import math
from dataclasses import dataclass
from unittest.mock import patch

from shoal.engines.simulator.play import play_with_observer
from shoal.node.programs.resolve import address_of
from shoal.node.programs.table import PROGRAMS
from tests.tools.known_truth.program.store import PORT, Store, printed, right

PATIENCE_S = 3.0
CRASH_S, RESTART_S, REPLICA_LAG_S = 3.0, 6.0, 5.0
SPLIT_AT = 6
"""After this many requests, the second server takes over a copy of the data, and leads, too."""


@dataclass
class Call:
    """One run of the client."""

    client: str
    request: tuple[str, ...]
    began: float
    ended: float = math.inf
    reply: object = "error"


class Simulation:
    """One run of a case."""

    def __init__(self, case):
        self.case, self.calls = case, []
        self.stores = {"db": Store(case.model, case.mistake)}
        self.stalled = (math.inf, math.inf)
        self._states = [(-math.inf, ())]
        self._servers, self._started = set(), set()
        self._starts, self._has_heard_peer = 0, False
        self.shown = ""
        """How a mistake of the server or of its replica has come to light."""

    def play(self):
        """Return Shoal's result."""
        with patch.dict(PROGRAMS, store=self._main):
            return play_with_observer(self.case.scenario(), self.case.seed, self._stall)

    async def _stall(self, world, testbed):
        self._testbed, testbed.can_stall = testbed, True
        if self.case.stall:
            node, at, seconds = self.case.stall
            while not self.calls:
                await asyncio.sleep(0.01)
            await asyncio.sleep(at)
            if world.hosts[node].run is not None and not world.is_frozen(node):
                world.freeze_node(node)
                self.stalled = (now := asyncio.get_running_loop().time(), now + seconds)
                thaw = world.thaw_node

                def note_thaw(name):  # the end of a `pause` of the same host ends the stall early
                    if name == node:
                        self.stalled = now, min(self.stalled[1], asyncio.get_running_loop().time())
                    thaw(name)

                world.thaw_node = note_thaw
                await asyncio.sleep(seconds)
                world.thaw_node(node)

    async def _main(self, process):
        work = getattr(self, f"_{process.arguments[1]}")
        return await work(process, *process.arguments[2:])

    def _name(self, process):
        return "db" if process.userland.hostname == self._first else "db2"

    async def _serve(self, process, *_):
        if not self._servers:
            self._first = process.userland.hostname
        name, mistake = self._name(process), self.case.mistake
        self._starts += 1
        if self._starts > 1 and mistake == "never restarts":
            self.shown = "the server cannot start again"
            process.stderr.write("FATAL: the log is corrupt\n")
            return 1
        if self._starts > 1 and mistake == "stays stuck":
            self.shown = "the server answers nobody after its restart"
            await asyncio.Event().wait()
        if self._starts > 1 and mistake == "restarts slowly":
            await process.clock.sleep(RESTART_S)
        if name not in self._servers:
            self._servers.add(name)
            await process.clock.sleep(self.case.start_s)
        if name in self.stores:
            self.stores[name].start()
        self._started.add(name)
        port = process.sandbox.udp_socket()
        port.bind("0.0.0.0", PORT)
        process.start(self._listen, process, port, name)
        if mistake == "exits by design":
            return await self._exit_without_peer(process)
        if mistake in ("panics", "segfaults") and not self.shown:
            await process.clock.sleep(CRASH_S)
            self.shown = f"the server {mistake}"
            process.stderr.write("panic: index out of range\n")
            return 2 if mistake == "panics" else 139
        return await asyncio.Event().wait()

    async def _exit_without_peer(self, process):
        """Exit once c2 has been silent, as a server does that has lost a dependency."""
        while True:
            self._has_heard_peer = False
            await process.clock.sleep(0.4)
            if not self._has_heard_peer and (await self._testbed.take_swarm_snapshot()).faults:
                process.stderr.write("stepping down\n")
                return 1

    def _of_replica(self, reply, now, request):
        """Return the replica's reply to a read."""
        mistake = self.case.mistake
        if mistake == "slow replica":
            state = next(state for at, state in reversed(self._states) if at <= now - REPLICA_LAG_S)
            return right(self.case.model, state, *request)[1]
        if "replica" not in mistake or len(reply) < 2:
            return reply
        self.shown = f"the {mistake}"
        return reply[1:] if mistake == "replica has a hole" else reply[::-1]

    async def _listen(self, process, port, name):
        while True:
            process.start(self._answer, process, port, self.stores, name, *await port.receive())

    async def _answer(self, process, port, stores, name, request, client):
        await process.clock.sleep(self.case.answer_s / 2)
        now, (sender, function, *arguments) = asyncio.get_running_loop().time(), json.loads(request)
        reply = stores[name].handle(function, *arguments)
        self._states.append((now, stores[name].state))
        if self.case.lag_s and function == "read":
            state = next(state for at, state in reversed(self._states) if at <= now - self.case.lag_s)
            reply = right(self.case.model, state, function)[1]
        if sender.startswith("c2"):
            self._has_heard_peer = True
            if function == "read":
                reply = self._of_replica(reply, now, (function, *arguments))
        if self.case.has_two and "db2" not in stores and len(self._states) > SPLIT_AT:
            stores["db2"] = Store(self.case.model, "none")
            stores["db2"].state = stores["db"].state
        await process.clock.sleep(self.case.answer_s / 2)
        port.send(json.dumps(reply).encode(), client)

    async def _ready(self, _):
        return int("db" not in self._started)

    async def _role(self, process):
        await process.clock.sleep(self.case.role_s)
        leads = self._name(process) in self.stores and self._name(process) in self._started
        process.stdout.write(f"{self.case.leader if leads else 'follower'}\n")
        return 0

    async def _talk(self, process, style):
        while line := await process.stdin.read_line():
            call = await self._call(process, *line.decode().split())
            text = "".join(text for descriptor, text in printed(style, call.reply)[1] if descriptor == 1)
            process.stdout.write(" ".join(text.split()) + "\n")
        return 0

    async def _ask(self, process, style, *words):
        call = await self._call(process, *words)
        code, pieces = printed(style, reply := call.reply)
        call.ended, call.reply = math.inf, "error"  # until it is printed
        for descriptor, text in pieces:
            (process.stdout if descriptor == 1 else process.stderr).write(text)
            await process.clock.sleep(0.001)
        call.ended, call.reply = asyncio.get_running_loop().time(), reply
        return code

    async def _call(self, process, client, *request):
        now = asyncio.get_running_loop().time
        self.calls.append(call := Call(client, request, now()))
        self.origin = now() - self._testbed.now()
        is_split = self.case.mistake == "two leaders" and "db2" in self.stores and client.startswith("c2")
        port, reply = process.sandbox.udp_socket(), "error"
        try:
            async with asyncio.timeout(PATIENCE_S):
                port.connect(await address_of(process, "db2" if is_split else "db"), PORT)
                port.send(json.dumps([client, *request]).encode())
                reply = json.loads((await port.receive())[0])
        except OSError:
            pass  # also a timeout
        finally:
            port.close()
        call.ended, call.reply = now(), reply
        return call
