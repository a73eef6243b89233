"""Clients that stay alive, their transactions, and the histories that they leave."""

import itertools
import json

import pytest
from click.testing import CliRunner

from shoal.cli.commands.judge import command as judge
from shoal.node.containers.execs import ContainerExecManager
from shoal.node.errors import Conflict
from shoal.report.folder import write_run_folder
from shoal.report.summary import summary
from shoal.scenario.files.load import ScenarioError
from shoal.system.masking.private_folder import PrivateFolder
from shoal.testbed.transcript import ContainerOutput
from tests.support.choice import one_in
from tests.support.database import LISTS, SET, Database

KILL = "timeline: [{at: 0.5s, do: kill, container: app, for: 0.2s}]"


@pytest.mark.parametrize(
    ("level", "word", "allows"),
    one_in(
        4,
        [
            ("committed", "failed", "read-committed"),
            ("snapshot", "failed", "strong-snapshot-isolation"),
            ("serial", "passed", "strict-serializable"),
            ("serial, refuses", "passed", "strict-serializable"),
            ("serial, dies", "passed", "strict-serializable"),
        ],
    ),
)
def test_a_database_gets_its_level(level, word, allows):
    result = Database().played(level, LISTS, "lasts: 2s")
    assert (result.verdict.word, result.workloads[0].allows) == (word, (allows,)), result.headline
    assert f"the history allows {allows}" in result.headline


@pytest.mark.long
def test_the_summary_has_the_transactions_of_a_cycle():
    database = Database()
    lines = [*summary(database.scenario("snapshot", LISTS), database.played("snapshot", LISTS))]
    (place,) = (
        number for number, line in enumerate(lines) if line.startswith("write skew (G2-item): T1 read key")
    )
    assert [line[:7] for line in lines[place + 1 : place + 3]] == ["  T1 = ", "  T2 = "]


def test_one_client_proves_no_isolation():
    assert "no two transactions overlapped" in Database().played("committed", f"{LISTS}, clients: 1").headline


def test_each_client_starts_once():
    database = Database()
    assert database.played("serial", f"{SET}, clients: 3").workloads[0].confirmed > 500
    assert database.starts == 3 + 2, "with those of the first and the final read"


@pytest.mark.parametrize(
    ("quirk", "said"), [("late", "no answer within 1 s"), ("dies", "the client has ended")]
)
def test_a_client_is_replaced_and_its_late_reply_answers_nothing(quirk, said):
    result = Database().played(f"serial, {quirk}", f"{SET}, reads: 0.5, timeout: 1s", "lasts: 5s")
    assert result.verdict
    assert {(operation.outcome, operation.said) for operation in result.workloads[0].operations} == {
        ("ok", ""),
        ("unknown", said),
    }


def test_a_client_ends_with_its_host():
    database = Database()
    assert database.played("serial", SET, KILL.replace("container: app", "node: node-1")).verdict
    assert database.most_at_once == 2 + 1, "with that of the first read"


def test_a_client_that_prints_too_much_fails_nobody():
    result = Database().played("serial, chatty", f"{SET}, reads: 0.5")
    assert (result.verdict.word, "without being asked" in result.headline) == ("undecided", True)


def test_a_stray_line_of_a_slow_client_fails_nobody():
    result = Database().played("serial, stray", LISTS)
    assert (result.verdict.word, '"reconnecting", which is no reply' in result.headline) == (
        "undecided",
        True,
    )


def test_a_redirection_of_redis_cluster_is_no_reply():
    result = Database().played("serial, redirects", f"{SET}, reads: 0.5")
    assert result.verdict
    assert {operation.outcome for operation in result.workloads[0].operations} == {"ok"}


def test_an_error_of_the_engine_is_no_reply(monkeypatch):
    start, numbers = ContainerExecManager.start, itertools.count()

    async def start_after_a_kill(*given, **named):
        if next(numbers) in (1, 2):
            raise Conflict("container 0123 is not running")
        return await start(*given, **named)

    monkeypatch.setattr(ContainerExecManager, "start", start_after_a_kill)
    result = Database().played("serial", SET)
    assert result.verdict
    said = {operation.said for operation in result.workloads[0].operations}
    assert "the client has ended: container 0123 is not running" in said


def test_leftovers_under_any_of_the_first_keys_fail_nobody():
    database = Database()
    database.lists["3"] = ("999999",)
    assert "is not empty before the first write" in database.played("serial", LISTS).headline


@pytest.mark.parametrize(
    ("limit", "steps", "word", "said"),
    [
        ("5s", KILL, "passed", "writes succeeded again 2."),
        ("1s", KILL, "failed", "no write succeeded within 1 s after the last fault"),
        ("5s", "lasts: 1s", "undecided", "for lack of a fault"),
    ],
)
def test_writes_must_succeed_again_in_time(limit, steps, word, said):
    result = Database().played("serial, recovers", f"{SET}, recovery: {limit}", steps)
    assert (result.verdict.word, said in f"{result.verdict} {result.workloads[0].notes}") == (word, True)


@pytest.mark.parametrize(("command", "word"), [("[db, serial]", "passed"), ("[cat, /none]", "failed")])
def test_setup_comes_before_the_clients(command, word):
    result = Database().played(
        "serial", SET, f"lasts: 1s\nsetup: [{{containers: [app], command: {command}}}]"
    )
    assert result.verdict.word == word
    assert result.workloads or "the setup command cat /none fails in app: exit code 1" in str(result.verdict)


@pytest.mark.parametrize(
    ("workload", "said"),
    [
        (LISTS.replace("begin: begin,", ""), "needs both begin and commit"),
        (LISTS.replace("read {key}", "read"), 'read needs "{key}"'),
        (SET + ", keys: 2", "a set has no keys"),
        (SET + ", isolation: serializable", "a set has no transactions"),
        (SET.replace('"read 1"', "[read]"), "not as a list"),
        (LISTS + ", isolation: serialisable", "serializable"),
    ],
)
def test_a_wrong_workload_is_refused(workload, said):
    with pytest.raises(ScenarioError) as refusal:
        Database().scenario("serial", workload)
    assert said in str(refusal.value)


def judged(*words):
    done = CliRunner().invoke(judge, [*map(str, words)], standalone_mode=False, catch_exceptions=False)
    return done.return_value, done.output


@pytest.mark.parametrize(
    ("client", "workload", "steps", "model", "code"),
    one_in(
        4,
        [
            ("snapshot", LISTS, "lasts: 1s", "list-append", 1),
            ("serial, dies", LISTS, "lasts: 1s", "list-append", 0),
            ("serial", f"{SET}, reads: 0.1", "lasts: 1s", "set", 0),
            ("serial", 'model: log, append: "append 1 {value}", read: "read 1"', KILL, "log", 0),
        ],
    ),
)
def test_a_kept_history_gets_the_same_verdict_in_both_forms(client, workload, steps, model, code, tmp_path):
    database = Database()
    result = database.played(client, workload, steps)
    write_run_folder(
        tmp_path,
        database.scenario(client, workload, steps),
        result,
        ContainerOutput(),
        "",
        private=PrivateFolder(tmp_path),
    )
    again, said = judged(tmp_path, "--json")
    assert (again, json.loads(said)["workloads"][0]["sentence"]) == (code, result.headline)
    assert judged(tmp_path / f"jepsen-1-{model}.json", "--model", model)[0] == code
    if model == "list-append":
        assert judged(tmp_path, "--isolation", "snapshot-isolation")[0] == 0
    with (tmp_path / "history.jsonl").open("a") as history:
        history.write('{"client": 7}\n')
    assert f"history.jsonl:{len(result.workloads[0].operations) + 1}: " in judged(tmp_path)[1]


def test_a_kept_run_that_did_not_recover_still_fails(tmp_path):
    database, given = Database(), ("serial, recovers", f"{SET}, recovery: 1s", KILL)
    write_run_folder(
        tmp_path,
        database.scenario(*given),
        database.played(*given),
        ContainerOutput(),
        "",
        private=PrivateFolder(tmp_path),
    )
    assert judged(tmp_path)[0] == 1


@pytest.mark.parametrize(
    ("model", "calls", "code"),
    [
        ("total-queue", [], 3),
        ("total-queue", [("enqueue", 1, 1), ("enqueue", 2, 2), ("drain", None, [2, 1, 2])], 0),
        ("total-queue", [("enqueue", 1, 1), ("drain", None, [1, 7])], 1),
        ("log", [("read", None, [1]), ("append", 1, 1), ("append", 2, 2), ("read", None, [1, 2])], 1),
        ("list-append", [("txn", [["append", 1, 1]], [["append", 1, 1]])], 3),
        ("list-append", [("txn", *[[["append", 1, 1]]] * 2), ("txn", [["r", 1, None]], [["r", 1, []]])], 3),
        (
            "register",
            [("write", *[["a", 1]] * 2), ("write", *[["b", 2]] * 2), ("read", ["a", None], ["a", 1])],
            0,
        ),
        (
            "register",
            [("write", *[["a", 1]] * 2), ("write", *[["b", 2]] * 2), ("read", ["b", None], ["b", 1])],
            1,
        ),
    ],
)
def test_a_file_passes_only_what_it_shows(model, calls, code, tmp_path):
    events = [
        {"process": 0, "type": kind, "f": function, "value": value}
        for function, asked, answer in calls
        for kind, value in (("invoke", asked), ("ok", answer))
    ]
    (file := tmp_path / "history.json").write_text(json.dumps(events))
    assert judged(file, "--model", model)[0] == code


BEGUN = '{"process": 0, "type": "invoke", "f": "txn", "value": [["append", 1, 1]]}\n'


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (BEGUN + "{:type :ok}", ":2: this is no JSON"),
        (BEGUN + BEGUN, ":2: 1 is written to key 1 again"),
        (BEGUN + BEGUN.replace("invoke", "ok").replace("0", "3"), ":2: process 3 ends an operation"),
        (BEGUN + BEGUN.replace("invoke", "done"), ':2: "type" is invoke'),
        (BEGUN.replace("append", "w"), ":1: a transaction is a list"),
        (f"[{BEGUN},\n7]", ":3: an event is an object"),
        (f"[\n{BEGUN}", ":2: the array has no end"),
    ],
)
def test_a_bad_history_is_refused_with_its_line(text, said, tmp_path):
    (file := tmp_path / "history.json").write_text(text)
    code, output = judged(file, "--model", "list-append")
    assert (code, said in " ".join(output.split())) == (2, True), output


@pytest.mark.parametrize(("quirk", "word"), [("serial", "passed"), ("serial, misplaces", "failed")])
def test_each_key_is_a_register_of_its_own(quirk, word):
    result = Database().played(
        quirk, 'model: register, keys: 3, write: "append {key} {value}", read: "last {key}"'
    )
    assert (result.verdict.word, {operation.key for operation in result.workloads[0].operations}) == (
        word,
        {1, 2, 3},
    )


def test_the_clients_of_a_dead_container_take_turns_and_all_come_back():
    timeline = "lasts: 4s\ntimeline: [{at: 0.2s, do: kill, container: app, for: 3s}]"
    result = Database().played("serial", f"{SET}, clients: 10, every: 50ms", timeline)
    operations = [operation for operation in result.workloads[0].operations if operation.phase == "run"]
    assert 15 <= sum(1 < operation.ended < 3 for operation in operations) <= 21
    soon_after = [operation for operation in operations if 3.2 < operation.ended < 3.5]
    assert len({operation.client for operation in soon_after if operation.outcome == "ok"}) == 10
