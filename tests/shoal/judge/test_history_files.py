"""What `shoal judge` reads, what it refuses, and what survives an export."""

import json
import os
import random
import time

import pytest
from click.testing import CliRunner

from shoal.cli.commands.judge import command
from shoal.judge import CasRegister, Lock, Operation, Outcome, edn, jepsen, linearizable
from shoal.judge.by_model import table
from shoal.scenario.workload_models import history_files

NEMESIS = '{:type :info, :process :nemesis, :f :read, :value [:isolated {"n1" #{"n2"}, [1] 1/2}]}'
CRASH = r"""{:process 7, :type :info, :f :read, :exception #error {
  :via [{:type java.io.IOException, :at [a.b$fn__1 <init> "b.clj" -2], :message "a \"}\"; b\n"}]
  :data #:db{:conn #object[a.Conn 0x1f "c"], :like #"\d+", :var #'a/b, :old #<Conn a@1>, :sign \}}}}"""


@pytest.fixture
def judged(tmp_path):
    def judge(content, *options, model="register"):
        file = tmp_path / "history.edn"
        file.write_bytes(content.encode() if isinstance(content, str) else content)
        return run(file, "--model", model, *options)

    return judge


def run(*words):
    done = CliRunner().invoke(command, [*map(str, words)], standalone_mode=False, catch_exceptions=False)
    return done.return_value, " ".join(done.output.split())


def call(function, asked, answer=None, process=0, end="ok"):
    return (
        f"{{:process {process}, :type :invoke, :f :{function}, :value {asked}}}\n"
        f"{{:process {process}, :type :{end}, :f :{function}, :value {answer or asked}}}\n"
    )


def stale(old, new):
    return call("write", old) + call("write", new) + call("read", "nil", old)


@pytest.mark.parametrize("whole", ["%s", "[%s]", "; a comment\n(%s) ; another"])
@pytest.mark.parametrize("tag", ["", "#jepsen.history.Op"])
@pytest.mark.parametrize(("read", "code"), [("2", 0), ("1", 1)])
def test_a_history_is_read_as_jepsen_stores_it(judged, whole, tag, read, code):
    events = (call("write", 1) + call("write", 2) + call("read", "nil", read)).splitlines()
    events += [NEMESIS, "{:process 7, :type :invoke, :f :read}", CRASH]
    assert judged(whole % "\n".join(tag + event for event in events))[0] == code


def test_a_folder_of_jepsens_store_is_read(tmp_path):
    (tmp_path / "history.edn").write_text(stale(1, 2))
    assert run(tmp_path, "--model", "register")[0] == 1


@pytest.mark.parametrize("first", [call("read", "nil", "0"), call("cas", "[0 3]")])
def test_a_register_can_have_an_initial_value(judged, first):
    text = first + call("write", "0") + call("read", "nil", "0")
    assert "--initial 0" in judged(text, model="cas-register")[1]
    codes = [judged(text, "--initial", value, model="cas-register")[0] for value in ("0", "1", '"0"', "null")]
    assert codes == [0, 1, 1, 1]
    assert judged(text, "--initial", "0", model="set")[0] == 2
    assert "--initial" not in judged(stale(1, 2))[1]


@pytest.mark.parametrize(("end", "code"), [("info", 3), ("ok", 1)])
def test_a_new_process_may_be_the_holder_that_lost_a_reply(judged, end, code):
    assert (
        judged(call("acquire", "nil", end=end) + call("release", "nil", process=5), model="mutex")[0] == code
    )


def test_values_of_edn():
    text = r'[-1 2N 1.5M 1e3 nil true :a/b :nil #_ [1 :x] () [1 2] #{2 1} "\u00fc" #uuid "a"]'
    assert edn.decode(text)[0] == [-1, 2, 1.5, 1000, None, True, "a/b", "nil", [], [1, 2], [1, 2], "ü", "a"]


@pytest.mark.parametrize(
    ("model", "text"),
    [
        ("mutex", call("acquire", "[1 nil]") + call("acquire", "[2 nil]", process=1)),
        (
            "set",
            call("add", "[1 5]") + call("read", "[1 nil]", "[1 #{5}]") + call("read", "[2 nil]", "[2 #{}]"),
        ),
        ("cas-register", call("write", "[1 5]") + call("cas", "[1 [5 6]]")),
        (
            "rw-register",
            "".join(
                call("txn", f"[{key} [[:w :x 1]]]")
                + call("txn", f"[{key} [[:r :x nil]]]", f"[{key} [[:r :x 1]]]")
                for key in (1, 2)
            ),
        ),
    ],
)
def test_independent_keys_are_judged_apart(judged, model, text):
    code, said = judged(text, model=model)
    assert code == 0, said


@pytest.mark.parametrize(
    "rest", ["{:a 1", '{:a "b}', "{:a}", "{:a [1}", "]", pytest.param("[" * 9999, id="deep")]
)
def test_broken_edn_is_refused_with_its_line(judged, rest):
    code, said = judged(call("write", 1) + rest)
    assert (code, ":3: this is no EDN" in said) == (2, True)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "cp1252", "utf-16", "utf-16-be", "utf-32"])
def test_no_encoding_hides_a_stale_read(judged, encoding):
    assert "stale value" in judged(stale('"Müller"', '"Möller"').encode(encoding))[1]


@pytest.mark.parametrize("options", [(), ("--json",)])
def test_half_a_surrogate_pair_is_a_value(judged, options):
    text = stale(r'"\ud800"', r'"\ud801"').replace(":process 0", r':process "\udc00"')
    assert judged(text, *options)[0] == 1


@pytest.mark.parametrize("name", ["verdict.json", "history.jsonl", "history.edn"])
def test_an_oversize_file_is_refused(tmp_path, name):
    workload = {"name": "a", "model": "set", "began": 0, "ended": 1}
    (tmp_path / "verdict.json").write_text(json.dumps({"workloads": [workload]}))
    with (tmp_path / name).open("wb") as file:
        file.truncate(history_files.BYTES_MAX + 1)
    code, said = run(tmp_path / name, "--model", "set") if name.endswith("edn") else run(tmp_path)
    assert (code, f"{name} is larger than 1,024 MiB" in said) == (2, True)


@pytest.mark.parametrize(("limit", "code"), [(10, 2), (1000, 1)])
def test_a_pipe_has_the_same_limit(monkeypatch, limit, code):
    monkeypatch.setattr(history_files, "BYTES_MAX", limit)
    reader, writer = os.pipe()
    with open(writer, "w") as pipe:
        pipe.write(stale(1, 2))
    with open(reader):
        assert run(f"/dev/fd/{reader}", "--model", "register")[0] == code


@pytest.mark.parametrize(
    ("model", "functions"),
    [(Lock(), {"acquire": "any", "release": "any"}), (CasRegister(0), {"cas": "pair", "read": "any"})],
)
def test_an_export_keeps_the_verdict_with_lost_replies_refusals_and_equal_times(model, functions):
    rng, words = random.Random(0), set()
    for _ in range(300):
        history = []
        for begin in range(4):
            function = rng.choice([*functions])
            argument = (rng.randrange(2), rng.randrange(2)) if function == "cas" else None
            result = rng.choice((0, 1) if function == "read" else (None, False))
            end = begin + rng.randrange(2)
            operation = Operation(rng.choice("ab"), function, "", argument, result, begin, end, Outcome.OK)
            history.append(operation.unanswered() if rng.random() < 0.3 else operation)
        again = jepsen.parse("\n".join(jepsen.lines(history)), "export", functions)
        words.add(word := linearizable(history, model).word)
        assert linearizable(again, model).word == word, history
    assert words >= {"passed", "failed"}


@pytest.mark.parametrize(
    ("written", "other"),
    [
        ("1", "true"),
        ("false", "0"),
        ("0.1M", "0.10000000000000000001M"),
        ("1e999M", "2e999M"),
        ("9007199254740993M", "9007199254740992M"),
    ],
)
@pytest.mark.parametrize(
    ("model", "history"),
    [
        ("register", call("write", "A") + call("read", "nil", "B")),
        ("cas-register", call("write", "A") + call("cas", "[B 5]") + call("read", "nil", "5")),
        ("set", call("add", "A") + call("add", "5") + call("read", "nil", "[B 5]")),
        ("log", call("append", "A") + call("append", "5") + call("read", "nil", "[B 5]")),
        ("queue", call("enqueue", "A") + call("dequeue", "nil", "B")),
        ("total-queue", call("enqueue", "A") + call("drain", "nil", "[B]")),
        ("list-append", call("txn", "[[:append 7 A]]") + call("txn", "[[:r 7 nil]]", "[[:r 7 [B]]]")),
        ("rw-register", call("txn", "[[:w 7 A]]") + call("txn", "[[:r 7 nil]]", "[[:r 7 B]]")),
    ],
    ids=lambda text: "" if "{" in text else text,
)
def test_similar_values_are_different(judged, model, history, written, other):
    for read, code in ((written, 0), (other, 1)):
        text = history.replace("A", written).replace("B", read)
        exported = "\n".join(jepsen.lines(jepsen.parse(text, "history", table.JUDGES[model].functions)))
        assert judged(text, model=model)[0] == judged(exported, "--json", model=model)[0] == code


@pytest.mark.parametrize(("model", "write"), [("register", "write"), ("counter", "add")])
def test_true_is_not_1_in_the_history_of_a_run(model, write):
    history = [
        Operation("a", write, "", 1, None, 0, 1, Outcome.OK),
        Operation("a", "read", "", None, True, 2, 3, Outcome.OK),
    ]
    assert table.judge(model, history).verdict.findings


def test_an_initial_value_can_be_a_boolean(judged):
    text = call("read", "nil", "true") + call("write", "5") + call("read", "nil", "5")
    assert "--initial true" in judged(text)[1]
    assert [judged(text, "--initial", value)[0] for value in ("true", "1")] == [0, 1]


def test_unclosed_objects_take_linear_time():
    began = time.process_time()
    assert len(edn.decode(f"[{'#<a ' * 30_000}]")[0]) == 30_000
    assert time.process_time() - began < 2


INVOKE = "{:process 0, :type :invoke, :f :read, %s}"


@pytest.mark.parametrize(
    ("model", "text", "reason"),
    [
        ("register", call("write", "{:a 1}"), "not an object"),
        ("register", call("write", "1e99999999999999999999M"), "the exponent of a decimal is out of range"),
        ("register", INVOKE % ":time 1e999", '"time" is a number of nanoseconds'),
        ("register", '{"workload": "lin-kv"}', "this is a file of --keep"),
        ("register", "{:type :invoke, :f :read}", 'an event needs "process"'),
        ("register", call("read", "[1 nil]", "[1 2]") + call("write", 3), "each value is [key, value]"),
        ("register", call("add", 1), 'this model has no "add"'),
        ("register", INVOKE % "" + "{:process 0, :type :ok, :f :write}", 'has begun "read", not "write"'),
        ("cas-register", call("cas", 1), "the value of cas is [old, new]"),
        ("counter", call("add", 0.5), "the value of add is a whole number"),
        ("set", call("read", "nil", 1), "this read returns a list"),
        ("rw-register", call("txn", 1), "a transaction is a list of"),
        ("rw-register", call("txn", "[[:w 1 nil]]"), "null is written to key 1"),
        ("rw-register", call("txn", "[[:w 1 1]]", "[[:w 2 1]]"), "a transaction with other steps"),
        ("list-append", call("txn", "[[:r 1 nil]]", "[[:r 1 2]]"), "the read of key 1 returns a list"),
    ],
)
def test_an_event_that_does_not_fit_the_model_is_refused(judged, model, text, reason):
    code, said = judged(text, model=model)
    assert code == 2
    assert reason in said


def test_a_history_with_too_many_events_is_refused(judged, monkeypatch):
    monkeypatch.setattr(jepsen, "EVENTS_MAX", 4)
    assert judged(call("write", 1) + call("read", "nil", 1))[0] == 0
    code, said = judged(stale(1, 2))
    assert (code, "at most 4 events" in said) == (2, True)


@pytest.mark.parametrize(
    ("event", "frame"),
    [
        ('{"process": 0, "type": "info", "error": {"text": "}\\" {;"}}\n', "{}"),
        ('{\n  "process": 0,\n  "value": [\n{}]\n},', "[{}]"),
        ('#jepsen.history.Op{:process 0, :value #{\\} "{"}} ; {\n', "({})"),
    ],
)
def test_events_past_the_limit_are_counted_and_not_parsed(event, frame, monkeypatch):
    monkeypatch.setattr(jepsen, "EVENTS_MAX", 2500)
    monkeypatch.setattr(jepsen, "_parse_events", lambda *_: iter(()))
    assert jepsen.parse(frame.format(event * 2500), "file", {}) == []
    line = 2500 * event.count("\n") + 1
    with pytest.raises(jepsen.BadHistory, match=f"file:{line}: a history has at most 2,500 events"):
        jepsen.parse(frame.format(event * 2501), "file", {})


def test_an_export_keeps_the_phase_and_the_server():
    read = Operation("a", "read", "", None, 1, 1, 2, Outcome.OK, "n2", "final")
    text = "\n".join(jepsen.lines([read], note={}))
    assert jepsen.parse(text, "file", {"read": "any"}) == [read]
    with pytest.raises(jepsen.BadHistory, match='"phase" is one of'):
        jepsen.parse(text.replace("final", "last"), "file", {"read": "any"})
