"""The verdict of a workload, against scripted servers on virtual time."""

import asyncio
import json
from unittest.mock import patch

import pytest

from shoal.docker.api.errors import EngineApiError
from shoal.engines.simulator import loop
from shoal.node.tasks import TaskScope
from shoal.runs.workload import clients as workloads
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.testbed.interface import Outcome
from tests.support.workloads import COMMANDS, Store, changed, run, scenario_with


@pytest.mark.parametrize("model", COMMANDS)
def test_a_correct_server_passes(model):
    result = run(Store(model))
    assert result.verdict, result
    assert result.confirmed > 10
    assert (result.lost, result.outages) == (None if model == "lock" else 0, ())


@pytest.mark.parametrize("model", ["set", "register", "counter", "queue"])
def test_lost_writes_are_counted(model):
    store = Store(model)

    def forget():
        store.items[-37:] = []

    result = run(store, ", reads: 0, clients: 1", forget)
    assert f"37 of {result.confirmed} confirmed writes were lost" in result.sentence
    assert (result.lost, result.verdict.word, result.verdict.undecided) == (37, "failed", ())
    assert sum(operation.is_lost for operation in result.operations) == (0 if model == "counter" else 37)


@pytest.mark.parametrize("model", ["set", "register", "counter", "queue"])
def test_a_write_that_lands_after_its_timeout_accuses_nobody(model):
    async def late(asked, honest):
        if 1 < asked.at < 1.2 and asked.verb in ("add", "write"):
            await asyncio.sleep(3)
        return await honest()

    result = run(changed(model, late))
    assert result.verdict, result
    assert {operation.outcome for operation in result.operations if operation.said} == {"unknown"}


def test_error_replies_are_unknown_and_make_a_time_without_writes():
    async def read_only(asked, honest):
        return (
            "READONLY You can't write against a read only replica.\n" if 1 < asked.at < 4 else await honest()
        )

    result = run(changed("set", read_only))
    assert (
        result.sentence
        == f"none of {result.confirmed} confirmed writes was lost; no write succeeded for 3.0 s"
    )
    assert json.loads(json.dumps(result.as_json()))["outages"][0]["kind"] == "write"


def test_a_stale_read_is_found():
    async def stale(asked, honest):
        return (
            "1\n" if (asked.container, asked.verb) == ("bb", "read") and 2 < asked.at < 3 else await honest()
        )

    result = run(changed("register", stale))
    assert result.verdict.word == "failed"
    assert "although" in result.sentence
    assert result.lost == 0


def test_two_holders_of_a_lock_are_found():
    async def generous(_asked, _honest):
        return "OK\n"

    assert run(changed("lock", generous)).verdict.word == "failed"


def test_a_replica_may_lag_and_a_client_may_die():
    async def lagging(asked, honest):
        return "\n" if asked.verb == "read" and asked.at < 12 else await honest()

    store = changed("set", lagging)
    result = run(store, meanwhile=lambda: store.down.add("bb"))
    assert (result.verdict.word, result.notes) == ("passed", ("bb was down, and did no final read",))


@pytest.mark.parametrize(
    ("where", "verb", "text", "reason"),
    [
        (
            "aa bb",
            "add",
            "ERR unknown command\n",
            'no write was confirmed: 202 of 202 commands said "ERR unknown',
        ),
        ("bb", "add", "stored\n", "cannot be read, such as that of add in bb"),
        ("aa bb", "read", " v \n---\n 1\n(1 row)\n", "make it print only the numbers"),
        (
            "aa bb",
            "read",
            "LOADING Redis is loading\n",
            "the final read does not succeed in aa, bb 2 s after",
        ),
        ("bb", "read", "LOADING Redis is loading\n", "the final read does not succeed in bb"),
        ("bb", "read", "\n", "the final read in bb lacks 202 of 202 confirmed writes, but another has"),
        ("aa", "read", "7\n", "the set is not empty before the first write"),
    ],
)
def test_missing_evidence_is_undecided(where, verb, text, reason):
    async def odd(asked, honest):
        return text if asked.container in where and asked.verb == verb else await honest()

    result = run(changed("set", odd), ", settle: 2s")
    assert result.verdict.word == "undecided"
    assert result.sentence.startswith("not decided: ")
    assert (
        reason.replace("202", str(sum(operation.phase == "run" for operation in result.operations)))
        in result.sentence
    )


def test_nothing_is_called_lost_while_all_clients_are_down_or_two_lead():
    store = Store("set")
    result = run(store, ", settle: 2s", lambda: store.down.update(store.containers))
    assert "the final read never succeeded" in result.sentence
    store = Store("set")
    result = run(store, ", settle: 2s", store.items.clear, lambda: "aa and bb still have role=master")
    assert (result.verdict.word, result.lost) == ("undecided", None)


@pytest.mark.parametrize("code", [0, 500])
def test_a_container_whose_host_does_not_answer_is_not_called_down(code):
    async def unanswered(*_):
        raise EngineApiError("timed out", code)

    store = Store("set")
    store.inspect = unanswered
    result = run(store, ", settle: 2s", lambda: (store.down.add("bb"), store.items.clear()))
    assert (result.verdict.word, result.lost, result.notes) == ("undecided", None, ())
    assert "the final read does not succeed in bb" in result.sentence


@pytest.mark.parametrize("model", ["set", "counter", "queue"])
@pytest.mark.parametrize("readable_at", [1, 4.9, 5.1], ids=["soon", "late", "only at the end"])
@pytest.mark.parametrize("leftovers", [3, 300])
def test_data_of_an_earlier_run_hide_no_loss_if_the_first_read_fails(model, readable_at, leftovers):
    async def starting(asked, honest):
        if asked.verb != "add":
            return "LOADING Redis is loading\n" if asked.at < readable_at else await honest()
        return "OK\n" if asked.at < 0.05 else await honest()

    store = changed(model, starting)
    store.items = [str(n + 1) for n in range(leftovers)]
    result = run(store, ", reads: 0")
    assert (result.verdict.word, result.lost) == ("undecided", None)
    assert "use a new key or table" in result.sentence or (model, readable_at) == ("counter", 5.1)


@pytest.mark.parametrize("model", ["set", "counter", "queue"])
def test_an_empty_system_may_start_late(model):
    async def starting(asked, honest):
        return "LOADING Redis is loading\n" if asked.at < 1 else await honest()

    assert run(changed(model, starting)).verdict.word == "passed"


@pytest.mark.parametrize(("model", "verdict"), [("set", "passed"), ("counter", "undecided")])
def test_only_a_counter_must_be_readable_before_the_first_write(model, verdict):
    async def without_file(asked, honest):
        return await honest() if asked.store.items or asked.verb == "add" else "ERROR no such file\n"

    result = run(changed(model, without_file))
    assert result.verdict.word == verdict
    assert ("create it in `setup`" in result.sentence) == (model == "counter")


def test_two_live_runs_of_one_seed_share_no_value_unless_they_begin_empty():
    async def starting(asked, honest):
        return "LOADING Redis is loading\n" if asked.at < 1 else await honest()

    first, *others = (
        {operation.argument for operation in run(changed("set", starting)).operations} for _ in range(3)
    )
    assert first.intersection(*others) == {None}
    assert run(Store("set")).operations[1].argument == 1


@pytest.mark.long
def test_nothing_is_called_lost_while_the_final_reads_catch_up():
    async def restoring(asked, honest):
        if asked.verb == "read" and asked.at > 5:
            return "\n".join(asked.store.items[: int(asked.at)])
        return await honest()

    assert run(changed("set", restoring), ", settle: 2s").verdict


@pytest.mark.parametrize(("settle", "seconds"), [("", 30), (", settle: 40s", 40), (", settle: 3s", 3)])
def test_a_loss_counts_after_all_of_settle(settle, seconds):
    store = Store("set")
    result = run(store, settle, meanwhile=store.items.clear)
    assert result.lost == result.confirmed
    assert 5 + seconds <= result.operations[-1].began - result.began < 6 + seconds


@pytest.mark.parametrize("model", ["set", "register", "counter"])
@pytest.mark.parametrize(("until", "verdict"), [(8, "passed"), (100, "failed")])
@pytest.mark.parametrize("where", ["aa", "bb"])
def test_no_replica_may_end_with_an_invented_value(where, model, until, verdict):
    async def inventing(asked, honest):
        if (asked.container, asked.verb) == (where, "read") and 5 < asked.at < until:
            return (await honest() if model == "set" else "") + "9999\n"
        return await honest()

    result = run(changed(model, inventing), ", reads: 0")
    assert result.verdict.word == verdict
    assert ("9999" in result.sentence.replace(",", "")) == (verdict == "failed")


def test_items_that_only_unknown_dequeues_explain_leave_a_queue_undecided():
    async def swallowing(asked, honest):
        answer = await honest()
        return "ERR lost\n" if asked.verb == "take" and 1 < asked.at < 3 and answer.strip() else answer

    result = run(changed("queue", swallowing))
    swallowed = sum(operation.outcome == "unknown" for operation in result.operations)
    assert (result.verdict.word, result.lost) == ("undecided", None)
    assert f"nobody got {swallowed} confirmed items, which unknown dequeues may have taken" in result.sentence


@pytest.mark.parametrize("model", ["queue", "lock"])
def test_a_command_that_never_started_has_failed_and_excuses_no_loss(model):
    class Restarting(Store):
        async def execute(self, name, words, limit_s):
            if 2 < self.now() - self.start < 4:
                self.items.clear()
                return Outcome(-1, "node-1 is down", is_unsent=True)
            return await super().execute(name, words, limit_s)

    result = run(Restarting(model), ", reads: 0.2" if model == "queue" else ", clients: 1")
    assert {operation.outcome for operation in result.operations if "is down" in operation.said} == {"failed"}
    assert result.verdict.word == ("failed" if model == "queue" else "passed")
    assert any(
        operation.outcome == "ok" and operation.began > result.began + 4 for operation in result.operations
    )


@pytest.mark.parametrize("model", ["set", "register", "counter", "queue"])
@pytest.mark.parametrize(("writers", "verdict"), [("bb", "undecided"), ("aa", "failed")])
def test_writes_are_not_lost_while_the_container_that_confirmed_them_is_down(model, writers, verdict):
    async def replicas_refuse(asked, honest):
        return (
            await honest()
            if asked.verb in ("read", "take") or asked.container == writers
            else "READONLY no\n"
        )

    store = changed(model, replicas_refuse)

    def cut_off():
        store.down.add("bb")
        store.items[-7:] = []

    result = run(store, ", reads: 0, clients: 1", cut_off)
    assert (result.verdict.word, result.lost) == (verdict, None if verdict == "undecided" else 7)
    assert ("bb is down, and may still have" in result.sentence) == (verdict == "undecided")


@pytest.mark.parametrize(("doubled", "verdict"), [(3, "failed"), (None, "undecided")])
def test_doubled_values_are_counted(doubled, verdict):
    store = Store("set")
    result = run(store, meanwhile=lambda: store.items.extend(store.items[:doubled]))
    assert (result.verdict.word, result.doubled) == (verdict, doubled or result.confirmed)
    assert f"{result.doubled} of {result.confirmed} values came more than once" in result.sentence


def test_limits_are_reported(monkeypatch):
    monkeypatch.setattr(workloads, "OPERATIONS_MAX", 50)
    assert "at the limit of 50 operations" in run(Store("set")).verdict.undecided[0]


def test_hanging_commands_do_not_pile_up():
    async def hanging(asked, honest):
        if asked.at > 1 and asked.verb == "add":
            asked.store.running += 1
            await asyncio.sleep(100)
        return await honest()

    store = changed("set", hanging)
    assert run(store, ", every: 10ms, timeout: 20ms").notes == (workloads.PAUSED,)
    assert store.running == workloads.OPEN_MAX


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ("from: aa", '"to" is missing'),
        ("from: aa, to: bb, read: [x]", '"read" belongs to a workload'),
        ("from: [aa, bb], to: bb", "only a workload runs in several"),
        ("from: [aa, cc], model: counter, add: [x], read: [x]", 'no container "cc"'),
        ("from: aa, model: set, add: [x], read: [x]", 'add needs "{value}"'),
        ('from: aa, model: counter, add: [x], read: ["{value}"]', "read has no {value}"),
        ("from: aa, model: counter, add: [x]", '"read" is missing'),
        ("from: aa, model: counter, add: [x], read: [x], write: [x]", '"write" means nothing here'),
        ("from: aa, model: counter, add: [x], read: [x], status: 200", "means nothing in a workload"),
        ("from: aa, model: counter, add: [x], read: [x], clients: 0", "1 to 48 clients"),
        ("from: aa, model: counter, add: {command: [x], ok: (}, read: [x]", "is invalid"),
        ("from: aa, model: counter, add: {command: [x], faild: a}, read: [x]", 'did you mean "failed"'),
        ("from: aa, model: counter, add: {command: [x, 1]}, read: [x]", "between quotes"),
        ("from: aa, model: counter, add: x y, read: [x]", "write a list of the program"),
    ],
)
def test_a_wrong_workload_is_refused(entry, reason):
    with pytest.raises(ScenarioError) as error:
        scenario_with(entry)
    assert reason in str(error.value)


def test_a_workload_needs_time_and_can_be_written():
    entry = "from: [aa], model: counter, every: 1s, add: {command: [x], ok: y}, read: [x]"
    assert parse(scenario_to_yaml(scenario_with(entry))) == scenario_with(entry)
    with pytest.raises(ScenarioError, match="ends at once"):
        scenario_with(entry, "")


def test_a_run_that_ends_early_does_not_crash_its_clients():
    (spec,) = scenario_with(f"from: [aa, bb], model: set, {COMMANDS['set']}, every: 10ms").traffic

    async def play():
        crashes, store = [], Store("set")
        store.answer = lambda _, verb, *words: asyncio.sleep(0 if verb == "read" else 60, "")
        tasks = TaskScope(lambda _, error: crashes.append(error))
        tasks.start(
            workloads.WorkloadRunner(spec, store, store, store, tasks, "seed").run_clients(lambda: 4),
            "workload",
        )
        await asyncio.sleep(1)
        await tasks.close()
        return crashes

    assert not loop.run(play())


def test_a_register_that_nobody_could_read_during_the_run_is_undecided():
    async def unreadable(asked, honest):
        return "ERR busy\n" if asked.verb == "read" and asked.at < 6 else await honest()

    assert "not decided: no read succeeded while" in run(changed("register", unreadable)).sentence


def test_a_failed_write_must_not_be_in_the_final_read():
    async def lying(asked, honest):
        answer = await honest()
        return "refused\n" if asked.verb == "add" and 1 < asked.at < 1.2 else answer

    commands = {"set": 'add: {command: [add, "{value}"], failed: refused}, read: [read]'}
    with patch.dict(COMMANDS, commands):
        result = run(changed("set", lying))
    assert (result.verdict.word, result.lost) == ("failed", 0)


def test_a_write_that_one_final_read_has_is_not_lost():
    async def split(asked, honest):
        half = asked.store.items[asked.container == "aa" :: 2]
        return "\n".join(half) if asked.verb == "read" else await honest()

    result = run(changed("set", split), ", settle: 2s")
    assert ([finding.kind for finding in result.verdict.findings], result.lost) == (["replicas differ"], 0)
    result = run(changed("set", split), ", settle: 2s, may_differ: true")
    assert (result.verdict.word, result.lost) == ("undecided", 0)


def test_a_register_may_keep_either_of_two_concurrent_writes():
    async def slow_to_confirm(asked, honest):
        answer = await honest()
        await asyncio.sleep(1 if (asked.container, asked.verb) == ("aa", "write") else 0)
        return answer

    assert run(changed("register", slow_to_confirm), ", reads: 0").verdict
