"""A scripted server for workloads, on virtual time."""

import asyncio
from types import SimpleNamespace

from shoal.docker.api.containers import Container, State
from shoal.engines.simulator import loop
from shoal.node.tasks import TaskScope
from shoal.runs.checks.workload_history import judge_workload
from shoal.runs.workload import clients as workloads
from shoal.scenario.files.load import parse
from shoal.testbed.interface import Outcome

COMMANDS = {
    "set": 'add: [add, "{value}"], read: [read]',
    "register": 'write: [write, "{value}"], read: [read]',
    "cas-register": 'write: [write, "{value}"], cas: [cas, "{old}", "{value}"], read: [read]',
    "counter": "add: [add], read: [read]",
    "queue": 'enqueue: [add, "{value}"], dequeue: [take]',
    "lock": 'acquire: [acquire, "{client}"], release: [release, "{client}"]',
}


def scenario_with(entry, rest="lasts: 5s"):
    return parse(
        f"title: t\ncontainers: {{aa: {{on: node-1}}, bb: {{on: node-2}}}}\ntraffic: [{{{entry}}}]\n{rest}"
    )


class Store:
    """A correct server for every model, with the replies of redis-cli. It is also the testbed."""

    world = "live"

    def __init__(self, model):
        self.model, self.items, self.holder = model, [], ""
        self.containers, self.down, self.running = {"aa": None, "bb": None}, set(), 0
        self.faults = {}

    def count_ended_faults(self):
        return 0

    async def overhead_s(self, _name):
        return 0.0

    def was_container_host_killed(self, _name):
        return False

    def now(self):
        return asyncio.get_running_loop().time()

    async def sleep_until(self, at):
        await asyncio.sleep(max(0, at - self.now()))

    async def inspect(self, name):
        return Container(state=State(running=name not in self.down))

    async def execute(self, name, words, _limit_s):
        await asyncio.sleep(0.01)
        return (
            Outcome(-1, "node is down", is_unsent=True)
            if name in self.down
            else Outcome(0, await self.answer(name, *words))
        )

    async def answer(self, name, verb, *words):
        match verb, self.model:
            case "read", "set":
                return "\n".join(self.items) + "\n"
            case "read", "counter":
                return f"{len(self.items) or ''}\n"
            case "read", _:
                return "".join(self.items[-1:]) + "\n"
            case "take", _:
                return f"{self.items.pop(0) if self.items else ''}\n"
            case "cas", _ if self.items[-1:] != [words[0]]:
                return "0\n"
            case (("acquire" | "release"), _):
                old, new = ("", words[0]) if verb == "acquire" else (words[0], "")
                if self.holder != old:
                    return "\n"
                self.holder = new
            case _:
                self.items.append("".join(words[-1:]))
        return "OK\n"


def run(store, more="", meanwhile=lambda: None, unsettled=lambda: ""):
    """Run a workload for 5 s, with ``meanwhile`` at its end."""
    (spec,) = scenario_with(f"from: [aa, bb], model: {store.model}, {COMMANDS[store.model]}{more}").traffic

    async def play():
        crashes = []
        tasks = TaskScope(lambda _, error: crashes.append(error))
        store.start = store.now()
        workload = workloads.WorkloadRunner(spec, store, store, store, tasks, "seed")
        tasks.start(workload.run_clients(lambda: spec.client_count), "workload")
        await asyncio.sleep(5.02)
        meanwhile()
        await workload.stop_and_do_final_reads(lambda: asyncio.sleep(0, unsettled()), lambda _: None)
        await tasks.close()
        assert not crashes
        return judge_workload(workload.recording_so_far)

    return loop.run(play())


def changed(model, answer):
    """Return a store whose answers pass through ``answer(asked, honest)``."""

    class Changed(Store):
        async def answer(self, name, verb, *words):
            asked = SimpleNamespace(container=name, verb=verb, at=self.now() - self.start, store=self)
            return await answer(asked, lambda: Store.answer(self, name, verb, *words))

    return Changed(model)
