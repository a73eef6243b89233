"""Each kind of finding on an application that has the mistake, and on right variants that resemble it."""

import json
import os
import socket
import subprocess
from pathlib import Path

import pytest

from shoal.trial.labels import for_display
from tests.support.warm_command import warm_shoal

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("crun")]

ORDERS = Path(__file__).parent / "orders"
LOSE_REPLY = "front -> back: lose reply to POST /orders/*"
REFUSE = "front -> back: answer 503 to POST /orders/*"
HOLD = "front -> back: hold reply to POST /orders/*"
CASES = [
    ("unsafe-retry", LOSE_REPLY, "new-key", "failed"),
    ("unsafe-retry", LOSE_REPLY, "same-key", "passed"),
    ("unsafe-retry", LOSE_REPLY, "once", "passed"),
    ("unsafe-retry", HOLD, "new-key", "failed"),
    ("false-success", REFUSE, "swallow", "failed"),
    ("false-success", REFUSE, "outbox", "passed"),
    ("false-success", REFUSE, "error-in-body", "undecided"),
    ("retry-storm", REFUSE, "storm", "failed"),
    ("retry-storm", REFUSE, "twice", "passed"),
    ("no-timeout", HOLD, "no-timeout", "failed"),
    ("no-timeout", HOLD, "patient", "passed"),
    ("stays-broken", "back: kill", "wedge,skipping", "failed"),
    ("stays-broken", "back: kill", "skipping", "passed"),
    ("stays-broken", "back: kill", "breaker", "passed"),
    ("hidden-exit", "back: kill", "exit", "failed"),
    ("start-order", "back: away while callers start", "connect-once", "failed"),
    ("start-order", "back: away while callers start", "fail-fast", "passed"),
    ("stale-connection", "back: restart while nobody calls", "pool,once", "failed"),
    ("stale-connection", "back: restart while nobody calls", "pool", "passed"),
    ("idle-connection", "front -> back: drop idle connections", "pool,once", "failed"),
    ("idle-connection", "front -> back: drop idle connections", "pool", "passed"),
    ("dropped-at-shutdown", "front: stop during a request", "no-drain", "failed"),
    ("dropped-at-shutdown", "front: stop during a request", "drain", "passed"),
]
LONG = {
    (LOSE_REPLY, "new-key"),
    (LOSE_REPLY, "same-key"),
    ("front -> back: drop idle connections", "pool,once"),
    ("front: stop during a request", "no-drain"),
}
"""The cases of `make test-all`. On virtual time, tests/shoal/trial has every kind of finding."""


def case(kind, experiment, how, verdict):
    marks = [] if (experiment, how) in LONG else [pytest.mark.release]
    if verdict == "failed":
        marks.append(pytest.mark.ignores_load)
    return pytest.param(kind, experiment, how, verdict, marks=marks)


@pytest.mark.timeout(300)
@pytest.mark.parametrize(("kind", "experiment", "how", "verdict"), [case(*row) for row in CASES])
def test_a_saved_finding_fails_only_with_its_mistake(tmp_path, kind, experiment, how, verdict):
    scenario = {
        "title": kind,
        "nodes": 1,
        "compose": str(ORDERS / "compose.yaml"),
        "settle": "3s",
        "finding": {"kind": kind, "service": "front", "experiments": [experiment], "outage": "5s"},
        "timeline": [{"at": "0s", "do": "exec", "local": True, "command": ["sh", str(ORDERS / "smoke.sh")]}],
    }
    (file := tmp_path / "finding.yaml").write_text(json.dumps(scenario))
    with socket.create_server(("127.0.0.1", 0)) as free:
        environment = os.environ | {"HOW": how, "PORT": str(free.getsockname()[1])}
    command = [warm_shoal(), "play", str(file), "--allow-local"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    printed = done.stdout + done.stderr
    assert done.returncode == {"passed": 0, "failed": 1, "undecided": 3}[verdict], printed
    assert f"{for_display(experiment)}: " in printed
    assert verdict == "failed" or "error: " not in printed
