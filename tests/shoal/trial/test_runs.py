"""Whole runs: the baseline, copies side by side, a busy machine, the budget, and saved findings."""

import asyncio
import itertools
import math
from contextlib import nullcontext, suppress
from unittest import mock

import pytest

from shoal.cluster.calls.call_log import CallLog
from shoal.cluster.calls.entries import Connection
from shoal.cluster.record import ClusterError
from shoal.engines.simulator.testbed import SimulatedTestbed
from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.schema.saved_finding import SavedFinding
from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.options import TryCommandOptions
from shoal.trial.saved import outcome_of_replay
from shoal.trial.stage.copies import ProjectCopy
from shoal.trial.stage.final_check import checked_stage
from shoal.trial.stage.further_copies import FurtherCopies
from shoal.trial.stage.stage import ExperimentsStopped
from tests.shoal.trial.applications import Idempotent, Web, add_and_count, jobs, new_name, notes, worker
from tests.shoal.trial.simulated import Service, ids_of, now
from tests.shoal.trial.test_recovery import exiting, wedging
from tests.shoal.trial.test_wrong_data import Confirmed, Swallowing, TwoWrites, Unconfirmed, Undoing

RETRY = "unsafe-retry:web:db:RPUSH"


@pytest.mark.long
def test_copies_give_the_rows_of_one_copy_in_less_than_half_the_time():
    one, several = (notes(Idempotent.service(attempts=2, keeps_connection=True), hosts=3) for _ in range(2))
    alone, together = one.tried(outage_s=30), several.tried(outage_s=30, copies=4)
    assert ids_of(alone) == ids_of(together) == []
    assert [(row.name, row.effect) for row in together.rows] == [(row.name, row.effect) for row in alone.rows]
    assert (alone.copies, together.copies) == (1, 4)
    assert together.lasted_s < alone.lasted_s / 2


def test_an_unread_link_of_a_right_application_passes_all_its_experiments():
    result = notes(Idempotent.service(attempts=2, is_unread=True)).tried()
    assert ids_of(result) == []
    assert {"freeze", "slow", "drop everything", "lose replies"} <= {row.fault for row in result.rows}


@pytest.mark.long
def test_copies_report_one_breakage_once():
    project = jobs(worker(keeps_after=(OSError,)))
    result = project.tried("db: kill", "db: new address", "db: long outage", "web*", copies=4, outage_s=4)
    assert (ids_of(result), result.copies > 2) == (["stays-broken:worker:db"], True)


@pytest.mark.parametrize(
    ("web", "experiment", "output"),
    [
        (Web.service(attempts=2), "*lose reply to*", "2 notes"),
        (Swallowing.service(), "*each RPUSH", "0 notes"),
    ],
)
def test_an_error_is_confirmed_while_no_other_copy_runs_tests(web, experiment, output):
    project = notes(web)

    async def keep_testing(shared, *_):
        while True:
            await shared.turns.begin_run(2)
            others.append(now())
            await asyncio.sleep(0.5)
            shared.turns.end_run(2)

    others = []
    with mock.patch.object(FurtherCopies, "_add_copies", staticmethod(keep_testing)):
        assert len(ids_of(project.tried(experiment))) == 1
    failures = [(began, ended) for began, ended, printed in project.test_runs if output in printed]
    assert [any(began - 0.5 < at < ended for at in others) for began, ended in failures] == [True, False]


@pytest.mark.parametrize(
    ("keys", "note"),
    [
        (
            {"shared_thing": "web can write to your ./uploads"},
            "one after the other, because web can write to",
        ),
        ({"further_starts_max": 0}, "the disk is full"),
        ({"room_from_s": math.inf}, "no cores, memory or disk space to spare"),
    ],
)
def test_one_copy_makes_all_experiments_and_says_why(keys, note):
    result = notes(Web.service(), **keys).tried("db: *", copies=3, outage_s=60)
    assert (ids_of(result), result.copies, len(result.rows)) == ([], 1, 3)
    assert note in "".join(result.notes)


@pytest.mark.parametrize(("busy_cores", "copies"), [(0.1, 4), (1.5, 2)])
@pytest.mark.long
def test_tests_that_keep_the_cores_busy_get_few_copies(busy_cores, copies):
    project = notes(Web.service(), busy_cores=busy_cores)

    async def slow_tests(connect, tests=project.tests):
        await tests(connect)
        await asyncio.sleep(10)

    project.tests = slow_tests
    assert project.tried(copies=4).copies == copies


def test_a_busy_machine_is_named_at_once_and_its_experiment_is_repeated_at_the_end():
    project = notes(Web.service(attempts=2), busy_until_s=9)
    assert ids_of(project.tried("*lose reply to*", "db: *")) == [RETRY]
    started = [call.args[0] for call in project.progress.on_experiment_started.call_args_list]
    assert (started[0], len(started)) == (started[-1], 5)
    assert "No error counts while" in project.said.splitlines()[1]


@pytest.mark.parametrize(
    ("project", "experiment", "seen"),
    [
        (notes(Web.service(attempts=2)), "*lose reply to*", "web repeats RPUSH"),
        (notes(Swallowing.service()), "*each RPUSH", "web reports success"),
        (notes(TwoWrites.service()), "*each RPUSH", "web leaves POST"),
        (notes(wedging()), "db: kill", "after the fault had ended"),
        (notes(exiting(0, "on-failure")), "db: kill", "web exits"),
        (jobs(worker(redelivers_after_s=math.inf)), "*kill during a job", "worker loses its job"),
    ],
)
@pytest.mark.long
def test_what_is_seen_on_a_machine_that_stays_busy_is_undecided(project, experiment, seen):
    project.busy_until_s = 10**6
    result = project.tried(experiment)
    (reason,) = result.verdict.undecided
    assert (result.findings, "this machine was busy" in reason, seen in reason) == ((), True, True)


@pytest.mark.long
def test_a_suspicion_is_reported_if_the_run_ends_before_its_second_attempt():
    def stop_at_the_kill(name):
        if name == "db: kill":
            raise ExperimentsStopped("it was interrupted")

    project = notes(Web.service(attempts=2), busy_until_s=10**6)
    project.progress.on_experiment_started.side_effect = stop_at_the_kill
    result = project.tried("*lose reply to*", "db: kill")
    (row,) = result.rows
    assert (row.effect, result.left_out) == ("undecided", ("db: kill",))
    assert "web repeats RPUSH" in row.reasons[0]


def test_a_spent_budget_is_no_pass():
    result = notes(Web.service()).tried(budget_s=20, copies=2)
    assert (result.verdict.word, bool(result.rows), bool(result.left_out)) == ("undecided", True, True)


@pytest.mark.parametrize(
    ("passing", "reason"),
    [((), "fail without a fault"), ((0, 1), "are flaky"), (None, "have not reached a published port")],
)
def test_tests_that_cannot_serve_as_a_baseline_stop_the_run(passing, reason):
    numbers = itertools.count()

    async def tests(connect):
        await asyncio.sleep(4)
        if passing is not None:
            await add_and_count(connect)
            assert next(numbers) in passing

    result = notes(Web.service(), tests).tried()
    assert (result.verdict.word, reason in result.stopped, result.rows) == ("undecided", True, ())


def test_a_fault_that_touches_nothing_is_no_pass():
    class Caching(Web):
        async def get(self, name):
            return 1 if project.progress.on_experiment_started.called else await super().get(name) + 1

        post = get

    project = notes(Caching.service())
    result = project.tried("*lose each LLEN")
    assert "the fault touched nothing" in result.verdict.undecided[0]


def test_any_failed_test_counts_with_fail_on_fails():
    result = notes(Web.service()).tried("db: kill", "db: new address", fail_on="fails")
    assert (result.verdict.word, [row.is_bad for row in result.rows]) == ("failed", [True, False])


@pytest.mark.parametrize(
    ("kind", "service", "experiment", "buggy", "repaired"),
    [
        (
            "half-done",
            "web",
            "web -> db: lose each RPUSH",
            notes(TwoWrites.service()),
            notes(Undoing.service()),
        ),
        (
            "repeated-job",
            "worker",
            "worker -> db: kill the worker after RPUSH",
            jobs(worker("RPUSH")),
            jobs(worker()),
        ),
        (
            "false-success",
            "web",
            "web -> db: silently lose a call",
            notes(Unconfirmed.service()),
            notes(Confirmed.service()),
        ),
        ("stays-broken", "web", "web -> db: reset connections", notes(wedging()), notes(Web.service())),
    ],
)
def test_a_saved_finding_fails_until_it_is_repaired(kind, service, experiment, buggy, repaired):
    saved = SavedFinding(kind=kind, service=service, callee="db", experiments=(experiment,))
    outcomes = [outcome_of_replay(saved, project.tried(replayed=saved)) for project in (buggy, repaired)]
    assert [outcome.state for outcome in outcomes] == ["violated", "held"], outcomes


@pytest.mark.parametrize(("failures", "broken_s", "found"), [(7, 0, []), (0, 25, ["stays-broken:web:db"])])
def test_waiting_for_another_copy_neither_causes_nor_hides_an_error(failures, broken_s, found):
    class Hurt(Web):
        failures_left, broken_until = 0, 0

        async def post(self, name):
            try:
                await self.get(name)
            except OSError:
                self.failures_left, self.broken_until = failures, now() + broken_s
                raise
            self.failures_left -= 1
            if self.failures_left >= 0 or now() < self.broken_until:
                raise ConnectionError
            await super().post(name)

    async def hold_up(shared, *_):
        shared.schedule.copies.add(2)
        await asyncio.sleep(3)
        async with shared.turns.alone(2):
            await asyncio.sleep(60)

    with mock.patch.object(FurtherCopies, "_add_copies", staticmethod(hold_up)):
        assert ids_of(notes(Hurt.service()).tried("db: kill")) == found


def test_a_repair_that_turns_a_repeated_job_into_a_lost_job_does_not_pass():
    experiments = ("worker -> db: kill the worker after RPUSH",)
    saved = SavedFinding(kind="repeated-job", service="worker", callee="db", experiments=experiments)
    result = jobs(worker("RPUSH", redelivers_after_s=math.inf)).tried(replayed=saved)
    assert outcome_of_replay(saved, result).state == "violated"


def test_without_tests_the_health_checks_take_their_place():
    result = notes(Web.service(has_health_check=True)).tried("web: kill", command=())
    assert (ids_of(result), "it has used only: health check of web" in result.notes[0]) == ([], True)


@pytest.mark.parametrize("entry", ["<skipped/>", "<failure/>"])
def test_the_junit_file_overrules_an_exit_code_of_0(tmp_path, entry):
    async def reporting(connect):
        await asyncio.sleep(0.5)
        try:
            await add_and_count(connect)
            case = ""
        except OSError:
            case = entry
        cases = f"<testcase name='unit'/><testcase name='notes'>{case}</testcase>"
        (tmp_path / f"{new_name()}.xml").write_text(f"<testsuite>{cases}</testsuite>")

    async def in_place(function, *arguments):  # virtual time does not wait for threads
        return function(*arguments)

    with mock.patch("asyncio.to_thread", in_place):
        result = notes(wedging(), reporting).tried("db: kill", test_report=str(tmp_path))
    assert (ids_of(result), result.rows[0].failed_tests) == (["stays-broken:web:db"], ("notes",))


def test_a_log_that_has_lost_calls_proves_nothing():
    project = notes(Web.service(attempts=2))

    def is_complete_since(log, at):
        return not project.progress.on_experiment_started.called

    with mock.patch.object(CallLog, "is_complete_since", is_complete_since):
        result = project.tried("*lose reply to*")
    assert (result.findings, "too many calls" in result.verdict.undecided[0]) == ((), True)


def test_a_crash_of_a_node_keeps_the_run_from_passing():
    project = notes(Web.service())

    def crashes(_):
        crash = Finding("crash", "node-1 has crashed", now())
        return Verdict((crash,) * project.progress.on_experiment_finished.called)

    with mock.patch.object(SimulatedTestbed, "collect_new_node_crashes", crashes):
        assert "node-1 has crashed" in project.tried("web: kill").verdict.undecided[0]


def test_a_server_outside_the_project_allows_one_copy():
    hosted = Connection(caller="web", callee="", port=5432, is_accepted=True)
    connections = CallLog.connections
    with mock.patch.object(CallLog, "connections", lambda log: [hosted, *connections(log)]):
        result = notes(Web.service()).tried("db: *", copies=3, outage_s=60)
    assert (result.copies, "a server outside the project" in result.notes[0]) == (1, True)


def test_the_experiments_of_a_copy_that_fails_go_to_the_first_copy():
    async def fail_in_further_copies(copy):
        if copy.number > 1:
            raise ExperimentsStopped("the disk is full")

    with mock.patch.object(ProjectCopy, "make_ready", fail_in_further_copies):
        result = notes(Web.service()).tried("db: *", copies=2, outage_s=60)
    assert (ids_of(result), len(result.rows), "the disk is full" in result.notes[0]) == ([], 3, True)


async def migrate(process, volume):
    return 0


def test_a_finished_job_gets_no_probe_no_fault_and_no_warning():
    project = notes(
        Web.service(has_health_check=True), others={"migrate": Service(migrate, "no", has_health_check=True)}
    )
    result = project.tried("*: kill", command=())
    assert (ids_of(result), [row.service for row in result.rows]) == ([], ["db", "web"])


def test_only_a_chosen_service_is_asked_for_its_restart_policy():
    assert ids_of(notes(Web.service("no")).tried("db: kill", services=("db",))) == []


def test_tests_that_pass_without_being_served_stop_the_run_and_the_logs_are_shown():
    async def skipping(connect):
        with suppress(OSError):
            await add_and_count(connect)

    result = notes(Web.service(host="nowhere"), skipping).tried()
    assert ("do they skip themselves" in result.stopped, "web: running" in result.logs) == (True, True)


def test_a_project_that_crashes_without_a_fault_gets_no_experiment():
    async def crash(process, volume):
        await asyncio.sleep(3)
        return process.fail("bad pointer", 139)

    result = notes(Web.service(), others={"cron": Service(crash, "no")}).tried()
    assert "the project fails without a fault" in result.stopped
    assert result.logs.endswith("cron: exited, exit code 139\n  bad pointer")


def test_a_folder_that_cannot_be_copied_gets_one_copy():
    project = notes(Web.service())
    project.prepare_further_copies = mock.AsyncMock(side_effect=ExperimentsStopped("it is too large"))
    result = project.tried("db: *", copies=3, outage_s=60)
    assert (ids_of(result), result.copies, "too large" in result.notes[0]) == ([], 1, True)


def test_harm_whose_control_misses_its_call_is_undecided():
    class Switching(Web):
        async def post(self, name):
            try:
                await self.db(self.volume.get("verb", "RPUSH"), name, 1)
            except OSError:
                self.volume["verb"] = "LPUSH"
                await self.db("RPUSH", name, 1)

    assert (
        "the call did not come again"
        in notes(Switching.service()).tried("*lose reply to*").verdict.undecided[0]
    )


@pytest.mark.parametrize("is_left_to_the_end", [False, True])
def test_a_copy_whose_cluster_fails_keeps_the_run_from_passing(is_left_to_the_end):
    stage = mock.Mock(experiments=["db: kill"])
    stage.run.check_and_build_result = mock.AsyncMock(side_effect=ClusterError("etcd is gone"))
    recorder = ResultRecorder("notes", TryCommandOptions(), mock.Mock())

    async def use():
        async with checked_stage(lambda: nullcontext(stage), recorder):
            if not is_left_to_the_end:
                raise ExperimentsStopped("no time is left")

    with pytest.raises(ClusterError):
        asyncio.run(use())
    assert recorder.result.verdict.undecided == ("Shoal: its own trouble: etcd is gone",)
