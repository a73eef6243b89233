"""A store with one harmful fault among harmless ones. A seed draws the faults and the harmful one.

`python -m tests.verdicts.planted_causes SEEDS` counts how often a finding names the right fault, a wrong
fault, or none: from the evidence of one run, as a live run does, and after the runs with fewer faults.
"""

import json
import math
import random
import sys
import tempfile
from collections import Counter
from pathlib import Path
from unittest.mock import patch

from shoal.engines.simulator.play import play
from shoal.node.programs.applets import PROGRAMS
from shoal.scenario.files.load import parse
from tests.verdicts.ways import typed

WITH_CAUSE = ("forgets all", "forgets the oldest", "forgets the newest", "stays broken", "forgets later")
"""What the store does after the harmful kill, which it tells from the others by its length."""
WITHOUT_CAUSE = ("forgets by itself", "breaks by itself")
HARMFUL_S, HARMLESS_S, TICK_S, LATER_S = 0.9, (0.05, 0.3), 0.1, 1.5


class PlantedStore:
    def __init__(self, behaviour, seed):
        rng = random.Random(f"{behaviour}/{seed}")
        self.behaviour, self.clients, self.timeline = behaviour, rng.randint(1, 2), []
        count, at = rng.randint(3, 6), 1.0
        guilty = rng.randrange(count)
        self.cause = [guilty] if behaviour in WITH_CAUSE else []
        for number in range(count):
            do, container = rng.choice([("kill", "db"), ("kill", "db"), ("pause", "db"), ("kill", "other")])
            lasts = rng.uniform(*HARMLESS_S)
            if number == guilty:
                do, container, lasts = "kill", "db", HARMFUL_S
            self.timeline.append(
                {"at": f"{at:.2f}s", "do": do, "container": container, "for": f"{lasts:.2f}s"}
            )
            at += lasts + rng.choice((0.1, 0.6, 1.2))
        self.lasts_s, self.by_itself_s = at + LATER_S + 1, rng.uniform(1, at)
        self.seen_at, self.read_s = math.inf, 0.0

    def scenario(self):
        workload = {"from": "db", "model": "set", "client": ["client"], "add": "{value}", "read": "read"}
        workload |= {"clients": self.clients, "every": "200ms", "settle": "1s"}
        if self.clients > 1:
            workload["recovery"] = "1s"
        containers = {
            "db": {"on": "node-1", "command": ["server"]},
            "other": {"on": "node-1", "command": ["sleep", "999"]},
        }
        fields = {"title": "t", "nodes": 1, "containers": containers, "timeline": self.timeline}
        return json.dumps(fields | {"traffic": [workload], "lasts": f"{self.lasts_s:.2f}s", "settle": "1s"})

    def installed(self):
        return patch.dict(PROGRAMS, server=self._serve, client=self._answer)

    async def _serve(self, process):
        now = process.clock.now()
        if now < self.seen_at:  # a new run
            self.values, self.is_broken, self.is_damaged = [], False, False
            self.harm_at = math.inf if self.cause else now + self.by_itself_s
        elif self.behaviour == "forgets at the next start":
            self.harm_at = now if self.is_damaged else math.inf
            self.is_damaged = now - self.seen_at > HARMFUL_S - 0.05
        elif self.cause and now - self.seen_at > HARMFUL_S - 0.05:
            self.harm_at = now + (LATER_S if self.behaviour == "forgets later" else 0)
        process.stdout.write("started\n")
        while True:
            self.seen_at = process.clock.now()
            if self.seen_at >= self.harm_at:
                self.harm_at = math.inf
                self._do_harm()
                process.stdout.write("the log is corrupt\n")
            await process.clock.sleep(TICK_S)

    def _do_harm(self):
        if self.behaviour.startswith("forgets"):
            lost = {"forgets the oldest": 0, "forgets the newest": -1}
            del self.values[lost.get(self.behaviour, slice(None))]
        else:
            self.is_broken = True

    async def _answer(self, process):
        while line := (await process.stdin.read_line()).decode().strip():
            await process.clock.sleep(0.005)
            if line == "read":
                await process.clock.sleep(self.read_s)
                reply = " ".join(self.values)
            elif self.is_broken:
                reply = "ERROR read only"
            else:
                self.values.append(line)
                reply = "OK"
            process.stdout.write(f"{reply}\n")
        return 0

    def named_by_evidence(self):
        with self.installed():
            return self._grade(play(parse(self.scenario())).result.as_json())

    def named_by_runs(self):
        return self._grade(json.loads(self.output("--json")))

    def output(self, *options):
        with self.installed(), tempfile.TemporaryDirectory() as folder:
            (file := Path(folder, "run.yaml")).write_text(self.scenario())
            return typed("sim", file, *options)[1]

    def _grade(self, result):
        assert result["verdict"] == "failed", result["undecided"]
        failure = result["failures"][0]
        steps = failure["harm"]["steps"]
        assert failure["text"].count('"docker ') == len(steps), failure["text"]
        if not steps:
            return "none"
        return "right" if steps == self.cause else "wrong"


if __name__ == "__main__":
    for name in WITH_CAUSE + WITHOUT_CAUSE:
        stores = [PlantedStore(name, seed) for seed in range(int(sys.argv[1]))]
        evidence = Counter(store.named_by_evidence() for store in stores)
        runs = Counter(store.named_by_runs() for store in stores)
        print(f"{name}: evidence {dict(evidence)}, runs {dict(runs)}")
