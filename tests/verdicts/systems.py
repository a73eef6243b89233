"""Builds small systems of stub programs whose truth is known."""

import json

from shoal.engines.simulator.play import play
from shoal.report.summary import summary
from shoal.scenario.files.load import parse
from tests.verdicts.outcomes import assert_every_subject_has_an_outcome
from tests.verdicts.test_automatic_checks import (
    FETCH,
    SERVE,
    restarts_as,
    system,
)


def serves_and(script):
    return f"{SERVE} & {script}"


def exits_once(after_s, first="true", how="echo the state is invalid >&2; exit 1"):
    """Return a server that runs ``first``, exits after a time, and works from its second start."""
    return restarts_as(SERVE, serves_and(f"{first}; sleep {after_s}; {how}"))


def breaks(after_s, first="true"):
    """Return a server that closes its port after a time, and keeps running."""
    return f"{first}; timeout {after_s} {SERVE}; sleep 9999"


def served(script, *timeline, scripts=None, **keys):
    """Return a system with traffic to `web`. ``scripts`` are those of further containers, or of `db`."""
    fields = json.loads(system(script, *timeline, **{"traffic": [FETCH], "lasts": "8s"} | keys))
    for name, text in (scripts or {}).items():
        fields["containers"][name] = fields["containers"]["probe"] | {"command": ["sh", "-c", text]}
    return json.dumps(fields)


def step(do, at="3s", **keys):
    return {"at": at, "do": do, **keys}


def run_in(container, script, at="3s", do="exec"):
    return step(do, at, container=container, command=["sh", "-c", script])


PANIC = "echo panic: boom >&2; exit 2"
CALLS_WEB = "sleep 1; ping -c1 -W1 web; sleep 9999"
PINGS = "while true; do ping -c1 -W1 {} >/dev/null 2>&1; sleep 0.5; done"
PAUSE_DB = step("pause", container="db") | {"for": "1s"}
PAUSE_WEB = PAUSE_DB | {"container": "web"}
CUT = step("partition") | {"for": "2s"}
UNREACHABLE = step("expect", "6s", to="web", reachable=False) | {"from": "probe"}
NO_PINGS = step("loss", "5s", rate=1, containers=["db"]) | {"for": "3s"}
AWAITS_FILE = serves_and("while ! test -f /tmp/end; do sleep 0.2; done; rm /tmp/end; exit {}")
END = run_in("web", "touch /tmp/end")
CRASHED, TOLERATED, STILL_FAIL = (
    "web has crashed",
    "waived by `may_exit` (the default): web has ended",
    "still fail",
)
DELAY = step("delay", delay="5ms", containers=["web"]) | {"for": "2s"}
UPDATE = step("update-service", "8s", service="api", environment={"BAD": "1"})


def by_port(text):
    """Let the traffic of a system go to a published port of web's host."""
    fields = json.loads(text)
    fields["containers"]["web"]["publish"] = ["8080:80"]
    fields["traffic"][0]["to"] = "192.168.65.3:8080"
    return json.dumps(fields)


def with_service(script, *timeline, spec=None, **keys):
    """Return a system whose traffic goes to the two replicas of a swarm service."""
    api = {"image": "nginx", "network": "app", "replicas": 2, "command": ["sh", "-c", script]}
    api |= {"constraints": ["node.hostname==node-2"], **(spec or {})}
    return served(SERVE, *timeline, services={"api": api}, **{"traffic": [FETCH | {"to": "api"}]} | keys)


def assert_verdict(text, word, said):
    """Play a scenario, and assert its verdict and a part of its summary."""
    result = play(parse(text)).result
    printed = "\n".join(summary(parse(text), result))
    assert (result.verdict.word, said in printed) == (word, True), printed
    if word != "undecided":
        assert_every_subject_has_an_outcome(parse(text), result)
