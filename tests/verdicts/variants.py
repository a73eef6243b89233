"""Changes what must not matter in systems whose verdict is known, and plays the variants in the simulator.

    python -m tests.verdicts.variants 5000

prints how the verdicts have changed, and exits with 1 if a failed run has passed, or a passed run has failed.
"""

import json
import random
import re
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor

from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from tests.verdicts import test_automatic_checks, test_excuses, test_outages, test_slow_breakage
from tests.verdicts.systems import PINGS

SYSTEMS = [
    (name, text, word)
    for module in (test_automatic_checks, test_slow_breakage, test_excuses, test_outages)
    for name, (text, word, _) in module.CASES.items()
    if word != "undecided"
]
MESSAGES = re.compile(
    "index out of range|boom|cannot reach db|FATAL: the log is corrupt|ERROR no pool|connection refused"
    "|KeyError: connection|the state is invalid"
)
WORDINGS = (
    "unreachable",
    "reached an invalid state",
    "EOFError: Ran out of input",
    "Error: read ECONNRESET",
    "write EPIPE",
    "TypeError: fetch failed",
    "all is well",
    "timed out waiting for db",
    "no leader",
    "Verbindung verloren",
    "AssertionError",
    "no such image",
    "so Shoal does not know its result",
)
NAMES = ("error", "leader", "kill", "crash", "is", "state", "timeout", "end", "pool", "redis-1", "zz_top")


def seconds(text):
    return float(text.removesuffix("s"))


def reword(fields, rng):
    return json.loads(MESSAGES.sub(lambda _: rng.choice(WORDINGS), json.dumps(fields)))


def rename(fields, rng):
    names = dict(zip(("web", "db", "probe"), rng.sample(NAMES, 3), strict=True))
    return json.loads(re.sub(r"\b(web|db|probe)\b", lambda found: names[found[0]], json.dumps(fields)))


def shift(fields, rng):
    """Move the timeline. If a program acts at a time of its own, the order of the events must stay."""
    has_timer = re.search(r"(sleep|timeout) [1-9]\d?\b", json.dumps(fields["containers"]))
    by_s = rng.uniform(-0.3, 0.4) if has_timer else rng.uniform(-0.5, 35)
    timeline = [step | {"at": f"{seconds(step['at']) + by_s:.3f}s"} for step in fields["timeline"]]
    lasts_s = seconds(fields["lasts"]) + max(0, by_s)
    if any(isinstance(traffic.get("may_lose"), int) for traffic in fields.get("traffic", ())):
        return fields | {"timeline": timeline, "lasts": f"{lasts_s:.3f}s"}
    return fields | {"timeline": timeline, "lasts": f"{lasts_s + rng.uniform(0, 3):.3f}s"}


def add_bystanders(fields, rng):
    """Add a server and its client that have nothing to do with the system, and disturb them."""
    number = fields["nodes"] + 1
    own_host, server, client = f"node-{number}", f"other-{number}", f"visitor-{number}"
    is_alone = rng.random() < 0.4 or any("node" in step for step in fields["timeline"])
    network = rng.choice(("app", f"side-{number}"))
    place = {"on": own_host if is_alone else rng.choice(("node-1", "node-2")), "network": network}
    containers = {
        server: place | {"image": "nginx", "restart": "always"},
        client: place | {"command": ["sh", "-c", PINGS.format(server)], "restart": "always"},
    }
    lasts = {"for": f"{rng.uniform(0.6, 1.5):.2f}s"}
    job = place | {"command": ["sleep", "1"]}
    steps = [
        {"do": "pause", "container": server, **lasts},
        {"do": "kill", "container": server, **lasts},
        {"do": "kill", "container": client},
        {"do": "restart", "container": server},
        {"do": "stop", "container": server},
        {"do": "remove", "container": client},
        {"do": "disconnect", "container": server, "network": network},
        {"do": "partition", "containers": [server], **lasts},
        {"do": "delay", "delay": "20ms", "containers": [client], "to": [server], **lasts},
        {"do": "update-node", "node": "node-2", "labels": {"rack": "a"}},
        {"do": "exec", "container": client, "command": ["sh", "-c", "echo shutdown web || kill 1"]},
        {"do": "command", "container": server, "command": ["true"]},
        {"do": "run", "name": f"job-{number}", "container": job},
    ]
    if is_alone:
        steps += [{"do": do, "node": own_host, **lasts} for do in ("kill", "pause")]
    if network != "app":
        steps.append({"do": "expect", "from": client, "to": "web", "reachable": False})
        steps.append({"do": "loss", "rate": 0.5, "networks": [network], "protocols": ["icmp"], **lasts})
    step = rng.choice(steps) | {"at": f"{rng.uniform(0.5, seconds(fields['lasts']) - 1.5):.3f}s"}
    return fields | {
        "nodes": number,
        "networks": fields["networks"] | {network: {}},
        "containers": fields["containers"] | containers,
        "timeline": sorted([*fields["timeline"], step], key=lambda step: seconds(step["at"])),
    }


def variant(seed):
    """Return the name of a system, its known verdict, and the text of a variant."""
    rng = random.Random(seed)
    name, text, word = SYSTEMS[seed % len(SYSTEMS)]
    fields = json.loads(text)
    for change, chance in (
        (shift, 0.6),
        (add_bystanders, 1),
        (add_bystanders, 0.2),
        (reword, 0.8),
        (rename, 0.6),
    ):
        if rng.random() < chance:
            fields = change(fields, rng)
    return name, word, json.dumps(fields)


def play_variant(seed):
    """Return the name of a system, its known verdict, and the verdict of a variant."""
    name, word, text = variant(seed)
    return name, word, play(parse(text)).result.verdict


def main(count):
    changes = Counter()
    with ProcessPoolExecutor() as pool:
        for seed, (name, word, verdict) in enumerate(pool.map(play_variant, range(count), chunksize=10)):
            changes[word, verdict.word] += 1
            if word != verdict.word:
                print(f"seed {seed}, {name}: {word} -> {verdict.word}: {verdict}", flush=True)
    for (before, after), times in sorted(changes.items()):
        print(f"{before} -> {after}: {times:,}")
    return bool(changes["failed", "passed"] or changes["passed", "failed"])


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1])))
