"""Right and wrong histories of every model get one verdict in every front end."""

import json
import random
from dataclasses import replace
from unittest.mock import patch

import pytest

import shoal
from shoal.course.maelstrom.messages import MalformedMessage
from shoal.course.maelstrom.workloads.catalogue import WORKLOADS
from shoal.course.maelstrom.workloads.workload import LAST_READ, Options
from shoal.judge import Operation, Outcome, jepsen
from shoal.judge.by_model.table import JUDGES
from shoal.node.programs.applets import PROGRAMS
from shoal.scenario.workload_models.table import MODELS
from tests.support.choice import for_releases, sampled
from tests.verdicts.as_script import perform
from tests.verdicts.replicated_store import (
    OF_ALL,
    OF_ONE_REPLICA,
    REGISTERS,
    SETTLE_S,
    ReplicatedStore,
    can_behave,
)
from tests.verdicts.ways import typed

pytestmark = pytest.mark.slow
TRUTH = OF_ALL | OF_ONE_REPLICA
CASES = [f"{model}: {behaviour}" for model in MODELS for behaviour in TRUTH if can_behave(model, behaviour)]
USUAL = [
    *[case for case in CASES if case.endswith("loses replies")][::3],
    *[case for case in CASES if case.endswith("invents")][1::3],
    *[case for case in CASES if case.endswith(("has a hole", "reverses", "its own"))],
]
IN_MAELSTROM = {
    "register": "lin-kv",
    "cas-register": "lin-kv",
    "set": "g-set",
    "counter": "pn-counter",
    "list-append": "txn-list-append",
    "rw-register": "txn-rw-register",
}
MAY_LAG = ("log", "total-queue", "list-append")
"""Only reads that are known to be final can tell a loss from a lag in these models."""


def as_edn(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f":{key} {as_edn(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return f"[{' '.join(map(as_edn, value))}]"
    return "nil" if value is None else json.dumps(value)


def in_files(lines, model, folder):
    (folder / "history.json").write_text(text := "\n".join(lines))
    (folder / "history.edn").write_text("\n".join(map(as_edn, json.loads(text))))
    return {typed("judge", folder / name, "--model", model)[0] for name in ("history.json", "history.edn")}


def in_a_script(given, text):
    try:
        with patch.dict(PROGRAMS, store=ReplicatedStore(*given).main), shoal.simulated(nodes=1) as swarm:
            perform(swarm, text)
    except (AssertionError, shoal.Undecided) as error:
        return {"undecided" if isinstance(error, shoal.Undecided) else "failed"}
    return {"passed"}


def with_final_reads(given, folder, *, has_script=True, **more):
    """Return the verdicts of the front ends that know the final reads, the result, and the exported file."""
    store = ReplicatedStore(*given)
    (file := folder / "workload.yaml").write_text(text := store.scenario(**more))
    with patch.dict(PROGRAMS, store=store.main):
        word, output = typed("sim", file, "--keep", folder / "kept", "--json")
    exported = (folder / f"kept/jepsen-1-{store.model}.json").read_text()
    words = {
        "workload": {word},
        "folder": {typed("judge", folder / "kept")[0]},
        "export": in_files([exported], store.model, folder),
    }
    if has_script:
        words["script"] = in_a_script(given, text)
    return words, json.loads(output), exported


def in_a_rule(history, model, folder, *options):
    events = []
    for number, operation in enumerate(history):
        fields = {name: getattr(operation, name) for name in ("client", "function", "key", "argument")}
        events.append((operation.begin, {"begin": number, **fields}))
        if operation.outcome is not Outcome.UNKNOWN:
            events.append(
                (
                    operation.end,
                    {"end": number, "result": operation.result, "outcome": operation.outcome.value},
                )
            )

    async def client(process):
        for _, event in sorted(events, key=lambda timed: timed[0]):
            process.stdout.write(json.dumps(event) + "\n")
            await process.clock.sleep(0.001)
        return 0

    (file := folder / "rule.yaml").write_text(
        "title: t\nnodes: 1\nlasts: 2s\ncontainers: {app: {on: node-1, command: [client]}}\n"
        f"judge: [{{model: {model}}}]"
    )
    with patch.dict(PROGRAMS, client=client):
        return {typed("sim", file, *options)[0]}


def of_maelstrom(model, level="serializable"):
    return WORKLOADS[IN_MAELSTROM[model]](Options(("n1",), 1, consistency_models=(level,)), random.Random(0))


def in_maelstrom(history, model):
    workload, operations = of_maelstrom(model), []
    for operation in history:
        is_last = workload.has_last_requests and operation.phase == "final"
        function = LAST_READ if is_last else operation.function
        operations.append(replace(operation, function=function, server=operation.client, phase="run"))
    return {workload.judge_history(operations).word}


def as_transaction(operation):
    function = operation.function[0]
    asked = (function, operation.key, operation.argument)
    done = ("r", operation.key, operation.result) if function == "r" else asked
    return replace(operation, function="txn", key="", argument=(asked,), result=(done,))


@pytest.mark.parametrize("seed", [0, *for_releases([1])])
@pytest.mark.parametrize("case", sampled(CASES, *USUAL, "total-queue: forgets", "set: gets only its own"))
def test_every_front_end_has_the_true_verdict(case, seed, tmp_path):
    model, behaviour = case.split(": ")
    truth = TRUTH[behaviour]
    # Scripts and scenarios share the code of each model.
    has_script = seed > 0 or model == "set" or behaviour in ("right", "forgets")
    words, result, exported = with_final_reads((model, behaviour, seed), tmp_path, has_script=has_script)
    assert words == {name: {truth} for name in words}, result["headline"]
    (workload,) = result["workloads"]
    if behaviour in OF_ONE_REPLICA:
        writes = [
            line for line in workload["operations"] if (line["kind"], line["outcome"]) == ("write", "ok")
        ]
        assert (workload["lost"], workload["confirmed"]) == (
            0,
            sum(line["phase"] == "run" for line in writes),
        )
        assert truth != "passed" or len(writes) == workload["confirmed"]
        if truth == "failed":
            (failure,) = result["failures"]
            accused = failure["text"].removeprefix("the replicas differ: ").removeprefix("the final read in ")
            assert accused.startswith(ReplicatedStore(model, behaviour, seed).odd_replica)
            assert (failure["kind"], "may_differ: true" in accused) == ("replicas differ", True)
        return
    history = jepsen.parse(exported, "export", JUDGES[model].functions)
    words = {
        "rule": in_a_rule(history, model, tmp_path),
        "file": in_files(jepsen.lines(history), model, tmp_path),
    }
    if model in IN_MAELSTROM:
        words["maelstrom"] = in_maelstrom(history, model)
    if model == "lock":
        words["mutex"] = in_files(jepsen.lines(history), "mutex", tmp_path)
    if model == "register" and behaviour != "forgets":  # a stale read is serializable
        transactions = [*map(as_transaction, history)]
        words["rw-register"] = in_files(jepsen.lines(transactions), "rw-register", tmp_path)
        words["txn-rw-register"] = in_maelstrom(transactions, "rw-register")
    if behaviour == "forgets" and model == "causal":
        truth = "passed"  # unless it is known to be final, the read of a new client may be stale
    if behaviour == "forgets" and model in MAY_LAG:
        has_shown_all = model == "log" and any(
            len(read.result or ()) == workload["confirmed"] for read in history
        )
        truth = "passed" if has_shown_all else "undecided"
    assert words == {name: {truth} for name in words}


@pytest.mark.parametrize("given", [("set", "has a hole", 0), ("log", "reverses", 0), ("set", "forgets", 0)])
@pytest.mark.long
def test_replicas_may_differ_but_not_lose_writes(given, tmp_path):
    words, *_ = with_final_reads(given, tmp_path, may_differ=True)
    assert words == {name: {"failed" if "forgets" in given else "passed"} for name in words}


@pytest.mark.parametrize("behaviour", ["lags", "has a hole"])
@pytest.mark.long
def test_late_additions_to_a_counter_are_not_taken_for_markers(behaviour, tmp_path):
    def view(store, replica, key, since_stop_s):
        """Lack as many additions as the other two replicas write in one round of markers."""
        writes, store.read_only = store.writes[key], None
        if replica != store.odd_replica or since_stop_s < 0:
            return writes
        if behaviour == "has a hole":
            return writes[6:]
        shown = [write for write in writes if not write[2] or write[1] == replica]
        return shown[6:] if since_stop_s < 1.8 * SETTLE_S else shown

    with patch.object(ReplicatedStore, "_view", view):
        words, *_ = with_final_reads(("counter", behaviour, 0), tmp_path)
    assert words == {name: {"undecided" if behaviour == "lags" else "failed"} for name in words}


@pytest.mark.parametrize("model", REGISTERS)
@pytest.mark.long
def test_no_marker_overwrites_the_only_register(model, tmp_path):
    words, _, exported = with_final_reads((model, "has a hole", 0), tmp_path, keys=1)
    assert words == {name: {"failed"} for name in words}
    assert "marker" not in exported


def in_turn(*calls):
    return [Operation("c", *call, at, at + 0.5, Outcome.OK) for at, call in enumerate(calls)]


@pytest.mark.parametrize(
    ("model", "calls", "word"),
    [
        ("log", [("append", "", 1, None), ("append", "", 2, None), ("read", "", None, [2])], "failed"),
        ("log", [("append", "", 1, None), ("append", "", 1, None), ("read", "", None, [1, 1])], "undecided"),
        (
            "log",
            [("append", 1, 1, None), ("append", 2, 2, None), *(("read", key, None, [key]) for key in (1, 2))],
            "passed",
        ),
        ("total-queue", [("enqueue", 1, 7, None), ("dequeue", 2, None, 7)], "failed"),
        ("total-queue", [("enqueue", "", 7, None), ("dequeue", "", None, 7)] * 2, "passed"),
        ("set", [("add", "", 1, None), ("add", "", 2, None), ("read", "", None, [1, 2, 2])], "failed"),
    ],
)
def test_histories_that_no_workload_makes(model, calls, word, tmp_path):
    history = in_turn(*calls)
    assert in_a_rule(history, model, tmp_path) == in_files(jepsen.lines(history), model, tmp_path) == {word}


@pytest.mark.parametrize(
    ("model", "call"),
    [
        ("list-append", ("txn", "", None, None)),
        ("list-append", ("txn", "", [["r", 1, None]], None)),
        ("list-append", ("txn", "", [["r", 1, None]], [["r", 1, 7]])),
        ("list-append", ("get", "", None, 7)),
        ("log", ("read", "", None, 7)),
        ("log", ("get", "", None, 7)),
        ("total-queue", ("dequeue", "", None, {"a": []})),
        ("cas-register", ("cas", "", 7, None)),
    ],
)
def test_a_malformed_operation_fails_a_rule(model, call, tmp_path):
    assert in_a_rule(in_turn(call), model, tmp_path, "--report", tmp_path / "rule.html") == {"failed"}


@pytest.mark.parametrize(
    ("level", "word"),
    [
        ("read-uncommitted", "undecided"),
        ("serializable", "undecided"),
        ("strong-snapshot-isolation", "failed"),
        ("strict-serializable", "failed"),
    ],
)
def test_a_stale_snapshot_fails_only_levels_with_real_time(level, word, tmp_path):
    append = (("append", 1, 1),)
    history = in_turn(("txn", "", append, append), ("txn", "", (("r", 1, None),), (("r", 1, ()),)))
    (file := tmp_path / "history.json").write_text("\n".join(jepsen.lines(history)))
    assert typed("judge", file, "--model", "list-append", "--isolation", level)[0] == word
    assert of_maelstrom("list-append", level).judge_history(history).word == word


@pytest.mark.parametrize(("model", "read"), [("list-append", 1), ("list-append", ""), ("rw-register", [1])])
def test_a_node_that_reads_the_wrong_type_answers_wrongly(model, read):
    workload = of_maelstrom(model)
    requests = (workload.next_request("c1") for _ in range(99))
    request = next(request for request in requests if request.argument[0][0] == "r")
    steps = [[kind, key, read if kind == "r" else value] for kind, key, value in request.argument]
    with pytest.raises(MalformedMessage, match="a read returns"):
        request.read_answer({"txn": steps})
