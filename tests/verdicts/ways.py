"""Each way in which a scenario passes, fails or is undecided, and how each front end reports a verdict."""

import contextlib
import io
import json
import re
import uuid
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal as command

EXIT_CODES = {0: "passed", 1: "failed", 3: "undecided"}
PAIR = """
networks: {app: {}}
containers:
  web: {on: node-1, network: app, command: [sleep, '999']}
  probe: {on: node-2, network: app, command: [sleep, '999']}
"""
CUT = "timeline: [{at: 0s, do: partition, containers: [probe], to: [web], for: 1s}]\n"
NO_PANIC = "judge: [{printed: PANIC, at_most: 0}]\nlasts: 1s\n"
SET = "judge: [{model: set}]\nlasts: 1s\n"


def app(*lines):
    script = "; ".join(
        [*("sleep 0.2" if line == "PAUSE" else f"echo '{line}'" for line in lines), "sleep 999"]
    )
    return f"containers: {{app: {{on: node-2, command: {json.dumps(['sh', '-c', script])}}}}}\n"


@dataclass(frozen=True)
class Way:
    word: str
    reason: str
    """A part of the sentence that every front end shows."""
    text: str
    patch: tuple = ()
    """What must be replaced in this process. Such a way is only simulated."""

    def file(self, folder):
        (path := folder / "way.yaml").write_text(f"title: A way\nnodes: 2\n{self.text}")
        return path


def typed(*words):
    """Return the verdict that the exit code means, and the output."""
    done = CliRunner().invoke(command, [*map(str, words)], standalone_mode=False, catch_exceptions=False)
    assert done.return_value in EXIT_CODES, done.output
    return EXIT_CODES[done.return_value], done.stdout


def of_text(text):
    (word,) = re.findall(r"^(PASSED|FAILED|UNDECIDED): ", text, re.MULTILINE)
    return word.lower(), text


def of_json(fields):
    assert fields["passed"] == (fields["verdict"] == "passed")
    return fields["verdict"], json.dumps(fields)


def of_junit(file):
    root = ElementTree.parse(file).getroot()
    failures, errors = (root.findall(f".//testcase/{name}") for name in ("failure", "error"))
    for name, found in (("failures", failures), ("errors", errors)):
        assert sum(int(suite.get(name)) for suite in root.iter("testsuite")) == len(found)
    word = "failed" if failures else "undecided" if errors else "passed"
    return word, "".join(problem.text or "" for problem in (*failures, *errors))


def of_page(file):
    (inside,) = re.findall(r'<script type="application/json" id="journal">(.*?)</script>', file.read_text())
    return of_json(json.loads(inside)["about"]["run"]["result"])


def run_pytest(folder, source):
    """Run one test in this process, which has the patches. Return its verdict and the output.

    pytester would unload the modules that the test imports, and this process has yet to use them.
    """
    (file := folder / f"test_{uuid.uuid4().hex}.py").write_text(source)
    plugins = ["--disable-plugin-autoload", "-p", "shoal.pytest_plugin", "-p", "no:cacheprovider"]
    with contextlib.redirect_stdout(io.StringIO()) as output:
        code = pytest.main(
            [*plugins, "-v", "-s", "--import-mode=importlib", f"--junitxml={folder}/pytest.xml", str(file)]
        )
    word, text = of_junit(folder / "pytest.xml")
    counted = re.findall(r"(\d+) (passed|failed|error)", output.getvalue().splitlines()[-1])
    assert counted == [("1", "error" if word == "undecided" else word)], output.getvalue()
    assert re.search(rf"\b{word.upper()}\b", output.getvalue())
    assert code == {"passed": 0, "failed": 1, "undecided": 13}[word]
    return word, text + output.getvalue()


def check(way, **seen):
    """Assert that each front end has the verdict and its reason."""
    assert {name: word for name, (word, _) in seen.items()} == dict.fromkeys(seen, way.word), seen
    assert [name for name, (_, text) in seen.items() if way.reason not in text] == [], seen


def operations(*pairs):
    """The lines of a client that begins each operation, and gets its result."""
    for number, (begin, result) in enumerate(pairs):
        yield json.dumps({"begin": number, **begin})
        yield "PAUSE"
        yield json.dumps({"end": number, "result": result})
        yield "PAUSE"


def set_in_a_file(sources, file="/tmp/set"):
    """A workload that adds to a file of each container, and reads /tmp/set."""
    return PAIR + (
        "lasts: 2s\n"
        f"traffic: [{{from: {sources}, model: set, clients: 1, every: 300ms, timeout: 20s, settle: 1s,"
        f" add: [sh, -c, 'echo {{value}} >> {file}'], read: [sh, -c, 'echo >> /tmp/set; cat /tmp/set']}}]"
    )


async def crash(*_):
    raise KeyError("planted")


def sdk_line(kind, message, *, condition=False, hit=True):
    """A line of the Antithesis SDK's local output."""
    family = "always" if "Always" in kind else "sometimes" if kind == "Sometimes" else "reachability"
    fields = {"hit": hit, "must_hit": "Unreachable" not in kind, "assert_type": family, "display_type": kind}
    fields |= {"message": message, "id": message, "condition": condition, "details": {"term": 3}}
    return json.dumps({"antithesis_assert": fields | {"location": {"file": "raft.go", "begin_line": 7}}})


ADD, READ = {"function": "add", "argument": 7}, {"function": "read"}
WAYS = {
    "all is checked": Way("passed", "", PAIR + "traffic: [{from: probe, to: web, every: 100ms}]\n" + CUT),
    "a model holds": Way("passed", "", app(*operations((ADD, None), (READ, [7]))) + SET),
    "assertion": Way("failed", "one leader", app(sdk_line("Always", "one leader")) + NO_PANIC),
    "a workload holds": Way("passed", "", set_in_a_file("web")),
    "a workload loses writes": Way("failed", " lost", set_in_a_file("web", "/tmp/other")),
    "replicas never meet": Way("failed", "has come no closer", set_in_a_file("[web, probe]")),
    "expectation": Way(
        "failed",
        "nobody",
        PAIR + "timeline: [{at: 0s, do: expect, from: probe, to: nobody, reachable: true}]",
    ),
    "output of a command": Way(
        "failed",
        ", not ",
        app() + "timeline: [{at: 0s, do: exec, container: app, command: [echo, '10'], prints_exactly: '0'}]",
    ),
    "refused step": Way(
        "failed",
        "not running",
        "containers: {app: {on: node-1, command: ['true']}}\ntimeline: [{at: 2s, do: kill, container: app}]",
    ),
    "set-up": Way("failed", "nope", "containers: {app: {on: node-1, command: [nope]}}"),
    "traffic": Way(
        "failed",
        "probe",
        PAIR + "traffic: [{from: probe, to: web, every: 200ms, timeout: 200ms, may_lose: 0}]\n" + CUT,
    ),
    "error rate": Way(
        "failed",
        "and only 1% may",
        PAIR + "traffic: [{from: probe, to: web, every: 200ms, timeout: 200ms, may_lose: 1%}]\n" + CUT,
    ),
    "rule on a dead host": Way(
        "failed", "PANIC", app("PANIC") + NO_PANIC + "timeline: [{at: 1s, do: kill, node: node-2, for: 1s}]"
    ),
    "model": Way("failed", "1 of 1 confirmed", app(*operations((ADD, None), (READ, []))) + SET),
    "recovery": Way(
        "failed",
        "has not recovered",
        PAIR + "recovery: 1ms\ntimeline: [{at: 0s, do: store-unavailable, on: [node-1], for: 8s}]",
    ),
    "invariant": Way(
        "failed",
        "leaks is broken",
        PAIR + "lasts: 2s",
        (
            "shoal.runs.checks.invariants.leaks.NoResourceLeakInvariant.find_violations",
            lambda self, now: [self.make_finding(now.at, "planted")],
        ),
    ),
    "crash in a node": Way(
        "failed", "planted", PAIR + "lasts: 1s", ("shoal.node.networks.name_server.NameServer._accept", crash)
    ),
    "invariant with a grace period": Way(
        "failed",
        "names is broken",
        PAIR + "timeline: [{at: 1s, do: remove, container: web}]\nlasts: 8s",
        ("shoal.node.dns.zones.DnsZoneRegistry.remove_endpoint", lambda *_, **__: None),
    ),
    "a host with a task is killed": Way(
        "passed",
        "",
        app() + "timeline: [{at: 0s, do: create-service, name: web, service: {image: nginx, replicas: 2}},"
        "{at: 3s, do: kill, node: node-1, for: 1s}, {at: 5s, do: exec, container: app, command: ['true']}]",
    ),
    "heal ends a pause": Way(
        "passed",
        "",
        app() + "timeline: [{at: 0s, do: pause, container: app, for: 90s}, {at: 1s, do: heal},"
        "{at: 1s, do: exec, container: app, command: ['true']}]",
    ),
    "silent watch": Way(
        "undecided",
        "never got an answer",
        app() + "watch: {w: {containers: [app], command: [nope]}}\nlasts: 2s",
    ),
    "busy watch": Way(
        "undecided",
        "watch busy stopped",
        app() + "watch: {busy: {containers: [app], command: [date]}}\nlasts: 5s",
        ("shoal.runs.observers.watches.ANSWERS_MAX", 3),
    ),
    "idle fault": Way("undecided", "touched nothing", PAIR + CUT),
    "no operation": Way("undecided", "printed no operation", app("hello") + SET),
    "never started": Way(
        "undecided", "never started", "containers: {app: {on: node-1, command: [sh, -c, nope]}}\n" + NO_PANIC
    ),
    "never existed": Way(
        "undecided",
        "late, which never ran",
        "timeline: [{at: 0s, do: run, name: late, container: {on: node-1, command: [nope]}, fails: nope}]\n"
        "judge: [{printed: x, at_most: 0, containers: [late]}]",
    ),
    "cut log": Way(
        "undecided",
        "is incomplete",
        app("one", "two", "PANIC") + NO_PANIC,
        ("shoal.testbed.transcript.CONTAINER_LINES_MAX", 1),
    ),
    "search gave up": Way(
        "undecided",
        "search stopped",
        app(*operations(({"function": "write", "argument": 1}, None), (READ, 1)))
        + "judge: [{model: register}]\nlasts: 1s",
        ("shoal.judge.search.BYTES_MAX", -1),
    ),
}
