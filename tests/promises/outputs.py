"""Runs every command that has --json, and lists the fields of its output. Also the metrics of a node."""

import contextlib
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import msgspec

from tests.promises.engine_api import call, start, until
from tests.promises.surface import keys, shoal, under

KEYED_BY_DATA = ("addresses", "answers", "fields", "figures", "grades", "nodes")
"""Objects whose keys are names of the user's things, or sentences."""
TYPES = {dict: "object", list: "array", str: "string", int: "number", float: "number", bool: "boolean"}
FAULTS = (
    *("backends", "flows", "names", "ports", "watch", "store away"),
    *("bandwidth 10mbit", "corrupt 1%", "delay 1ms", "duplicate 1%", "loss 1%", "mtu 1400", "reorder 1%"),
    *("skew --offset 1s", "slow 1ms", "store slow 1ms", "partition node-1 node-2"),
    "answer POST 503 --container probe --to web",
    "delay-call POST 1ms --container probe --to web",
    "hold-reply POST --container probe --to web",
    "lose-reply POST --container probe --to web",
    "lose-request POST --container probe --to web",
)
SMALL = """
title: It passes
nodes: 2
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx}
  probe: {on: node-2, network: app}
traffic: [{from: probe, to: web, every: 1s}]
timeline:
  - {at: 0s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 2s}
"""
FAILING = """
title: It fails, and fills every list of a result
nodes: 2
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx}
  probe: {on: node-2, network: app, command: [sh, -c, "while true; do wget -qO- -T 1 web; sleep 1; done"]}
services:
  api: {image: nginx, network: app}
traffic: [{from: probe, to: api, kind: fetch, every: 1s}]
watch:
  name: {containers: [web], command: [hostname], every: 2s}
timeline:
  - {at: 1s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 2s}
  - {at: 8s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 5s}
  - {at: 9s, do: expect, from: probe, to: web, reachable: true}
"""
LOST_UPDATE = """
{:process 0, :type :invoke, :f :txn, :value [[:r 1 nil] [:append 1 1]]}
{:process 1, :type :invoke, :f :txn, :value [[:r 1 nil] [:append 1 2]]}
{:process 0, :type :ok, :f :txn, :value [[:r 1 []] [:append 1 1]]}
{:process 1, :type :ok, :f :txn, :value [[:r 1 []] [:append 1 2]]}
{:process 0, :type :invoke, :f :txn, :value [[:r 1 nil]]}
{:process 0, :type :ok, :f :txn, :value [[:r 1 [1 2]]]}
"""


def fields(value, key=""):
    if value is not None:
        yield (f"is {TYPES[type(value)]}",)
    if isinstance(value, list):
        for item in value:
            yield from under(("[]",), fields(item))
    if isinstance(value, dict):
        for name, item in value.items():
            if key != "fields":  # they differ from event to event
                yield from under(("*" if key in KEYED_BY_DATA else name,), fields(item, name))


def output(command, arguments=""):
    yield from under((command,), fields(json.loads(shoal(f"{command} {arguments} --json"))))


def lines(command):
    """The fields that all lines have."""
    found = [
        set(fields(json.loads(line)))
        for line in until(lambda: shoal(command, "--json"), command).splitlines()
    ]
    yield from under((command,), set.intersection(*found))


@contextlib.contextmanager
def cluster(line):
    try:
        yield shoal(line)
    finally:
        shoal("down")


def fill():
    """Start two containers and a service."""
    hosts = [
        node["docker_host"].removeprefix("unix://") for node in json.loads(shoal("status --json"))["nodes"]
    ]
    call(hosts[0], "POST", "/networks/create", {"Name": "app", "Driver": "overlay", "Attachable": True})
    ports = {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": ""}]}
    start(hosts[0], "web", "nginx", NetworkMode="app", PortBindings=ports)
    until(lambda: "app" in [network["Name"] for network in call(hosts[1], "GET", "/networks")], "the network")
    start(hosts[1], "probe", "alpine", "sleep", "1d", NetworkMode="app")
    task = {"ContainerSpec": {"Image": "nginx"}, "Placement": {"Constraints": ["node.hostname==node-1"]}}
    task["Networks"] = [{"Target": "app"}]
    call(hosts[0], "POST", "/services/create", {"Name": "api", "TaskTemplate": task})


def fields_of_try():
    """Yield the fields of `shoal try --json`. A real run takes minutes, and leaves many lists empty."""
    # baseline.py chooses the checkout only after it has imported this module.
    from shoal.trial.report.formats import as_json
    from shoal.trial.result import TryCommandResult

    yield from fields(json.loads(json.dumps(as_json(TryCommandResult(title="shop")))))
    for path in keys(msgspec.json.schema(TryCommandResult)):
        if not path[-1].startswith(("required", "= ")):
            yield path


def simulated(promised):
    yield from under(("try",), fields_of_try())
    Path("history.edn").write_text(LOST_UPDATE)
    yield from output("judge", "history.edn --model list-append")
    for command in ("scenario list-invariants", "scenario list-steps", "incident list"):
        yield from output(command)
    Path("small.yaml").write_text(SMALL)
    Path("failing.yaml").write_text(FAILING)
    Path("logs.yaml").write_text("title: t\nsettings: {log_file: node.log}")
    yield from output("scenario check", "logs.yaml")
    yield from output("sim", "failing.yaml")
    yield from output("sim --reconvergence", "small.yaml --seeds 1")
    yield from output("incident run", "stale-dns")
    shoal("certs authority")
    shoal("certs node node-1 --address 192.0.2.1 --dns node-1.example")
    yield from output("certs list")
    with cluster("up -d --simulated --nodes 2"):
        fill()
        yield from output("wait", "5s")
        yield from output("trace", "node-2/probe web")
        yield from output("tables", "node-2")
        for command in ("ps", "status", "save", "rewind"):
            yield from output(command)
        shoal("chaos loss 100% --container probe --to web --protocol tcp --port 80 --network app")
        shoal("chaos loss 100% --on node-2 --peer node-1 --plane data")
        yield from output("trace", "node-2/probe web")
        yield from output("drops")
        yield from output("chaos list")
        for fault in FAULTS:
            command = re.match(r"(store )?[\w-]+", fault)[0]
            yield from output(f"chaos {command}", fault.removeprefix(command))
        yield from output("chaos heal")
        yield from lines("logs")


def metrics(text):
    yield from (tuple(found) for found in re.findall(r"^# TYPE (\w+) (\w+)", text, re.M))
    for name, labels in re.findall(r"^(\w+?)(?:_bucket|_count|_sum)?\{(.*)\}", text, re.M):
        for label, value in re.findall(r'(\w+)="([^"]*)"', labels):
            yield name, f"{label}={value}" if label == "stage" else f"{label}="


def live(promised):
    with cluster("up -d --nodes 2 --etcd-members 3"):
        fill()
        shoal("chaos loss 100% --plane data")
        shoal("trace node-2/probe web")
        shoal("chaos heal")

        def scraped():
            text = shoal("metrics node-1") + shoal("metrics node-2")
            return text if all(f"shoal_{name}{{" in text for name in ("tasks", "drops_total")) else ""

        yield from under(("metrics",), metrics(until(scraped, "metrics of tasks and drops")))
        until(lambda: json.loads(shoal("status --json"))["services"][0]["nodes"], "the service's task runs")
        yield from output("status")
        yield from lines("events")
        Path("empty.yaml").write_text("title: t\nnodes: 2\ntimeline: [{at: 0s, do: heal}]")
        played = output("play", "empty.yaml --name surface")
        yield from (path for path in played if "[]" not in path)  # real time decides which lists have items
        yield from output("chaos store lose", "3")
        command = [sys.executable, "-m", "shoal", "web", "--json"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as page:
            try:
                text = b"".join(iter(page.stdout.readline, b"}\n")) + b"}"
            finally:
                page.terminate()
        yield from under(("web",), fields(json.loads(text)))


LAB = """
title: Echo
hints: [Send it back.]
facts: {color: "Which color?"}
runs:
  echo:
    nodes: 1
    script: [{do: ask, body: {type: echo, echo: a}, answer: {echo: b}}]
checks:
  - {name: Echo, points: 1, conditions: [{why: It does not., run: echo}]}
  - {name: Color, points: 1, conditions: [{why: It is not., fact: color, is: blue}]}
"""
PROGRAM = """
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"], "echo": "c"}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"""


def labs(promised):
    yield from output("lab list")
    Path("source/mine/solution").mkdir(parents=True)
    for name, text in (("lab.yaml", LAB), ("text.md", "Echo"), ("solution/main.py", PROGRAM)):
        Path("source/mine", name).write_text(text)
    yield from output("lab verify", "source/mine --seeds 1")
    yield from output("lab start", "source/mine --as Ada")
    (folder,) = (file.parent for file in Path().glob("*/student.yaml"))
    with contextlib.chdir(folder):
        Path("main.py").write_text(PROGRAM)
        for command in ("hint", "check", "run", "replay"):
            yield from output(f"lab {command}")
        options = (
            "-w echo --bin main.py --node-count 2 --time-limit 3 --nemesis partition --nemesis-interval 1"
        )
        yield from output("maelstrom test", options)
    shutil.copytree(folder, "class/Ada")
    yield from output("grade", "source/mine class --out grades --trust --jobs 1")
    for name in ("grade.json", "results.json"):
        yield from under((name,), fields(json.loads(Path("grades/ada", name).read_text())))
    yield from (
        ("grades.csv", name)
        for name in Path("grades/grades.csv").read_text("utf-8-sig").split()[0].split(",")
    )


def doctor(promised):
    yield from output("doctor")
