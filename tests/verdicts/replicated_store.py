"""A store for every model, behind three replicas, with a known behaviour. A seed draws its details."""

import asyncio
import json
import math
import random
from collections import defaultdict

from shoal.scenario.workload_models.table import MODELS

REPLICAS = ("aa", "bb", "cc")
LASTS_S, SETTLE_S = 2, 2
REGISTERS, QUEUES = ("register", "cas-register", "causal"), ("queue", "total-queue")
WITH_KEYS = (*REGISTERS, "list-append")
OF_ALL = {"right": "passed", "loses replies": "passed", "invents": "failed", "forgets": "failed"}
"""How the whole store can behave, with the verdict that it deserves."""
OF_ONE_REPLICA = {
    "has a hole": "failed",
    "drops every other": "failed",
    "reverses": "failed",
    "lags": "passed",
    "fills its hole": "passed",
    "fills its hole late": "undecided",
    "stands still": "failed",
    "gets only its own": "failed",
}
"""How one replica can behave after the clients have stopped."""


def can_behave(model, behaviour):
    """Return whether a behaviour means anything in a model."""
    if model == "causal":  # its keys come and go, and it has no markers: see tests/tools/known_truth/causal
        return behaviour in OF_ALL
    if behaviour == "reverses":
        return model in ("log", "list-append")
    if behaviour == "drops every other":
        return model in ("set", "log", "list-append")
    return behaviour in OF_ALL or model not in (*QUEUES, "lock")


class ReplicatedStore:
    def __init__(self, model, behaviour, seed):
        self.model, self.behaviour = model, behaviour
        self.rng = random.Random(f"{model}/{behaviour}/{seed}")
        self.sources = self.rng.sample(REPLICAS, len(REPLICAS))
        self.odd_replica = self.rng.choice(REPLICAS)
        self.read_only = self.rng.choice((*REPLICAS, None, None))
        self.writes = defaultdict(list)
        """For each key: (value, replica, whether it came after the clients had stopped)."""
        self.holder, self.stopped_at = None, math.inf

    def scenario(self, **more):
        workload = {"from": self.sources, "model": self.model, "client": ["store"], "every": "150ms"}
        model = MODELS[self.model]
        for function in model.functions:
            values = sorted(model.allowed_placeholders(function)) if model.has_own_values else []
            workload[function] = " ".join(
                ["{client}", function, "{key}" if self.model in WITH_KEYS else "1", *values]
            )
        if self.model in WITH_KEYS:
            workload["keys"] = 2
        if model.read:
            workload |= {"reads": 0.2, "settle": f"{SETTLE_S}s"}
        containers = {name: {"on": "node-1", "command": ["sleep", "999"]} for name in REPLICAS}
        fields = {"title": "t", "nodes": 1, "containers": containers, "lasts": f"{LASTS_S}s"}
        return json.dumps(fields | {"traffic": [workload | more]})

    async def main(self, process):
        while line := await process.stdin.read_line():
            await process.clock.sleep(self.rng.uniform(0.001, 0.03))
            reply = self._reply(*line.decode().split())
            await process.clock.sleep(self.rng.uniform(0.001, 0.03))
            process.stdout.write(f"{reply}\n")
        return 0

    def _reply(self, client, function, key, *values):
        replica, _, number = client.partition("/")
        now = asyncio.get_running_loop().time()
        if not number and self.stopped_at == math.inf and any(self.writes.values()):
            self.stopped_at = now
            self._go_wrong()
        if function == "dequeue":
            return self.writes[key].pop(0)[0] if self.writes[key] else ""
        if function == "read":
            shown = [value for value, *_ in self._view(replica, key, now - self.stopped_at)]
            if self.model == "counter":
                return len(shown)
            return " ".join(shown[-1:] if self.model in REGISTERS else shown)
        if replica == self.read_only:
            return "ERROR read only"
        if self.model == "lock":
            reply = self._lock(client, function)
        elif function == "cas" and self.writes[key][-1][0] != values[0]:
            reply = "0"
        else:
            self.writes[key].append(("".join(values[-1:]), replica, not number))
            reply = "OK"
        return "ERROR timeout" if self.behaviour == "loses replies" and self.rng.random() < 0.1 else reply

    def _lock(self, client, function):
        if self.behaviour == "invents":
            return "OK"
        if self.holder != (None if function == "acquire" else client):
            return "0"
        self.holder = client if function == "acquire" and self.behaviour != "forgets" else None
        return "OK"

    def _go_wrong(self):
        if self.behaviour == "forgets":
            self.writes.clear()
        elif self.behaviour == "invents":
            # More than the unknown writes of a counter can explain.
            self.writes["1"] += [(str(9000 + number), "", False) for number in range(50)]

    def _view(self, replica, key, since_stop_s):
        writes, behaviour = self.writes[key], self.behaviour
        if replica != self.odd_replica or since_stop_s < 0:
            return writes
        early, late = [write for write in writes if not write[2]], [write for write in writes if write[2]]
        hole_s = {
            "has a hole": math.inf,
            "fills its hole": 0.7 * SETTLE_S,
            "fills its hole late": 1.8 * SETTLE_S,
        }
        if key == "1" and since_stop_s < hole_s.get(behaviour, 0):
            return early[:1] + late if self.model in REGISTERS else writes[1:]
        if behaviour == "stands still" or (behaviour == "lags" and since_stop_s < 0.7 * SETTLE_S):
            return early[:1]
        if behaviour == "gets only its own":
            return early[:1] + [write for write in late if write[1] == replica]
        if behaviour == "drops every other":
            return writes[::2]
        return writes[::-1] if behaviour == "reverses" else writes
