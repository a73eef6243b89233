"""Draws a case from a seed: a store, a model, faults and their timing, and a stall of a host."""

import json
import random
from dataclasses import dataclass
from pathlib import Path

from shoal.scenario.files.load import parse
from shoal.scenario.workload_models.table import MODELS
from tests.tools.known_truth.program.store import PATTERNS, READS

PROGRAM = Path(__file__).parent / "program"
MISTAKES = {
    "set": ("loses", "doubles", "invents", "resurrects", "stale", "forgets", "two leaders", "deposed leader"),
    "register": ("loses", "invents", "resurrects", "stale", "forgets", "two leaders"),
    "cas-register": ("loses", "invents", "resurrects", "stale", "forgets"),
    "counter": ("loses", "doubles", "resurrects", "stale", "forgets"),
    "queue": ("loses", "doubles", "reorders", "invents", "resurrects", "stale", "forgets"),
    "lock": ("loses", "forgets"),
    "log": ("loses", "doubles", "reorders", "invents", "resurrects", "stale", "forgets"),
    "total-queue": ("loses", "doubles", "reorders", "invents", "resurrects", "forgets"),
    "list-append": ("loses", "doubles", "reorders", "invents", "resurrects", "stale", "forgets"),
}
ALLOWED = {"log": ("stale",), "total-queue": ("doubles", "reorders")}
"""What is no mistake in a model."""
RIGHT = ("none", "refuses")
AFTER_RESTART = ("never restarts", "stays stuck")
OF_SERVER = ("panics", "segfaults", *AFTER_RESTART)
"""Mistakes that leave the history right."""
OF_REPLICA = {
    "set": ("replica has a hole",),
    "log": ("replica has a hole", "replica has another order"),
    "list-append": ("replica has a hole", "replica has another order"),
}
"""c2 reads from the replica."""
LOOKALIKES = ("exits by design", "restarts slowly", "slow replica")
"""Right stores that resemble those mistakes."""
ARGUMENTS = {"cas": ["{old}", "{value}"], "acquire": ["{client}"], "release": ["{client}"]}
FAULTS = (
    {"do": "partition", "groups": [["node-1"], ["node-2"]], "majority": False},
    {"do": "loss", "rate": 0.3, "planes": ["data"]},
    {"do": "delay", "delay": "400ms", "planes": ["data"]},
    {"do": "pause", "container": "db"},
    {"do": "pause", "node": "node-1"},
    {"do": "kill", "container": "db"},
    {"do": "kill", "node": "node-1"},
    {"do": "restart", "container": "db"},
)
WIPES = ("kill", "restart")
LASTS_S, TIMEOUT_S = 5.0, 1.0


@dataclass(frozen=True)
class Case:
    """Times are seconds."""

    seed: int
    model: str
    mistake: str
    style: str
    faults: tuple[dict, ...] = ()
    start_s: float = 0.0
    """How long the store needs to start, the first time."""
    answer_s: float = 0.0
    lag_s: float = 0.0
    """How long reads lag behind the writes. Only the final read is asked for then."""
    role_s: float = 0.0
    """How long the watched command takes."""
    leader: str = "master"
    reads: float = 0.5
    stall: tuple[str, float, float] | None = None
    """The host, the time and the duration."""
    stays_alive: bool = False
    """The client reads its requests from stdin."""
    has_setup: bool = False
    """The clients start when the store has."""

    @property
    def is_right(self):
        return self.mistake in (*RIGHT, *LOOKALIKES, *ALLOWED.get(self.model, ()))

    @property
    def has_two(self):
        return "leader" in self.mistake

    def scenario(self, *, live=False):
        """Return what a user would write to test this store."""
        timeout_s = 20 if live else TIMEOUT_S  # Python starts for each operation
        program = ["python", "store.py"] if live else ["store"]
        place = {"network": "app", "restart": "always"} | (
            {"image": "python", "files": str(PROGRAM)} if live else {}
        )
        server = {**place, "command": [*program, "serve", self.model, self.mistake]}
        client = {**place, "command": ["sleep", "9999"]}
        servers = {"db": {"on": "node-1", **server}}
        servers |= {"db2": {"on": "node-2", **server}} if self.has_two else {}
        workload = {"from": ["c1", "c2"], "model": self.model, "every": "400ms", "timeout": f"{timeout_s}s"}
        workload |= {name: self._command(program, name, live) for name in MODELS[self.model].functions}
        if self.model != "lock":
            workload |= {"reads": self.reads, "settle": f"{self.lag_s + 2}s"}
        if self.mistake in LOOKALIKES:
            workload |= {"settle": "12s"}
        if self.model == "list-append":
            workload |= {"keys": 2, "isolation": "strict-serializable"}
        if self.stays_alive:
            workload |= {"client": ["store", "talk", self.style]}
        fields = {
            "title": f"seed {self.seed}",
            "nodes": 2,
            "settle": "10s",
            "networks": {"app": {}},
            "containers": {**servers, "c1": {"on": "node-1", **client}, "c2": {"on": "node-2", **client}},
            "traffic": [workload],
            "timeline": sorted(self._steps(live), key=lambda step: float(step["at"][:-1])),
            "lasts": f"{max(LASTS_S, self._last_end() + 0.02):.2f}s",
        }
        if self.has_setup:
            fields["setup"] = [{"containers": ["db"], "command": ["store", "ready"]}]
        if not self.faults:
            fields["traffic"].append({"from": "c2", "to": "c1", "every": "1s", "may_lose": 0})
        if not live:
            fields["watch"] = {"role": {"containers": [*servers], "command": ["store", "role"]}}
            fields["watch"]["role"] |= {"timeout": "9s"} if self.role_s and self.seed % 8 else {}
        return parse(json.dumps(fields))

    def _command(self, program, function, live):
        arguments = (
            [] if function in READS or self.model == "counter" else ARGUMENTS.get(function, ["{value}"])
        )
        patterns = {
            key: pattern
            for key, pattern in PATTERNS[self.style].items()
            if key != "values" or function in READS
        }
        arguments = ["{key}", *arguments] if self.model == "list-append" else arguments
        if self.stays_alive:
            return {"command": " ".join(["{client}", function, *arguments]), **patterns}
        words = [*program, "ask", self.style, "db" if live else "{client}", function, *arguments]
        return {"command": words, **patterns}

    def _steps(self, live):
        if not live:
            yield {"at": "0s", "do": "wait", "until": f"role={self.leader}", "count": 1, "within": "12s"}
        yield from self.faults
        # A command in a server that has exited would fail the run by itself.
        used = "c2" if self.mistake in (*OF_SERVER, *LOOKALIKES) else "db"
        yield {"at": f"{self._last_end() + 0.01:.2f}s", "do": "exec", "container": used, "command": ["true"]}

    def _last_end(self):
        ends = (float(fault["at"][:-1]) + float(fault.get("for", "0s")[:-1]) for fault in self.faults)
        return max(ends, default=1)


def drawn(seed):
    """Return the case of a seed. About half of the stores are right."""
    rng = random.Random(f"known truth/{seed}")
    model = rng.choice([*MISTAKES])
    mistake = rng.choice(MISTAKES[model] if rng.random() < 0.5 else RIGHT)
    if rng.random() < 0.3:
        wrong = (*OF_SERVER, *OF_REPLICA.get(model, ()))
        mistake = rng.choice(rng.choice((wrong, LOOKALIKES if model in ("set", "log") else LOOKALIKES[:2])))
    kinds = rng.sample(FAULTS, rng.choice((0, 1, 1, 2)))
    if mistake == "panics":  # a fault would explain its exit
        kinds = []
    if mistake == "exits by design":
        kinds[:1] = FAULTS[:1]
    if mistake in ("forgets", "restarts slowly", *AFTER_RESTART):
        kinds[:1] = [rng.choice([fault for fault in FAULTS if fault["do"] in WIPES])]
    faults, at = [], rng.uniform(0, 0.3) if rng.random() < 0.02 else rng.uniform(1.2, 2)
    for kind in kinds:
        lasts = 0 if kind["do"] == "restart" else rng.uniform(0.5, 1.2)
        faults.append({"at": f"{at:.2f}s", **kind, **({"for": f"{lasts:.2f}s"} if lasts else {})})
        at += lasts + rng.uniform(0.3, 1)
    lags = model in ("set", "counter") and mistake != "stale" and rng.random() < 0.1
    lags &= mistake in (*RIGHT, *MISTAKES[model])
    reads_last = lags or ("replica" in mistake and model != "list-append")
    stall = rng.choice(("node-1", "node-2")), rng.uniform(0, LASTS_S), rng.choice((1.1, 2, 5, 9, 20))
    style = rng.choice([*PATTERNS])
    return Case(
        seed,
        model,
        mistake,
        style=style,
        stays_alive=style in ("redis", "json") and rng.random() < 0.5,
        faults=tuple(faults),
        start_s=rng.choice((0, 0, 0.5)),
        answer_s=rng.choice((0, 0, 0.05, 0.3)),
        lag_s=rng.choice((3, 15)) * lags,
        role_s=6 * (rng.random() < 0.05),
        leader=rng.choice(("master", "true", "rw")),
        reads=0
        if reads_last or (model in ("set", "queue", "total-queue", "log") and rng.random() < 0.5)
        else 0.5,
        stall=stall if rng.random() < 0.25 else None,
        has_setup=rng.random() < 0.5,
    )
