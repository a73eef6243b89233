"""Services that stay broken, exit, hang or drop work get their finding, and their repairs get none."""

import asyncio
import itertools
from contextlib import suppress

import pytest

from shoal.trial.judge.ids import broad_id
from tests.shoal.trial.applications import (
    Client,
    Idempotent,
    Queueing,
    Web,
    add_and_count,
    jobs,
    notes,
    store,
    worker,
)
from tests.shoal.trial.simulated import Service, exact_ids_of, gaps_of, ids_of, now

START = "db: away while callers start"


class NeedsStore(Web):
    async def start(self):
        await self.db("LLEN", "settings")


class ConnectsOnce(Web):
    async def start(self):
        try:
            await self.db("LLEN", "settings")
        except OSError:
            self.db.host = "nowhere"


class Breaker(Web):
    open_until = 0

    async def post(self, name):
        if now() < self.open_until:
            raise ConnectionError
        await super().post(name)

    def on_error(self):
        self.open_until = self.open_until or now() + 16


def wedging():
    return Web.service(keeps_connection=True, keeps_after=(OSError,))


def exiting(code, restart):
    class Exiting(Web):
        def on_error(self):
            self.exit(code)

    return Exiting.service(restart)


@pytest.mark.parametrize(
    ("project", "experiment", "found"),
    [
        (notes(wedging()), "db: kill", ["stays-broken:web:db"]),
        (notes(Web.service(keeps_connection=True)), "db: kill", []),
        (notes(Breaker.service()), "db: kill", []),
        (jobs(worker(keeps_after=(OSError,))), "db: repeated restart", ["stays-broken:worker:db"]),
        (notes(Web.service(keeps_address=True)), "db: new address", ["stale-address:web:db"]),
        (notes(Web.service()), "db: new address", []),
        (jobs(worker(gives_up=(5, None))), "db: kill", []),
        (jobs(worker(gives_up=(5, None))), "db: long outage", ["gives-up:worker:db"]),
        (jobs(worker()), "db: long outage", []),
        (jobs(worker(timeout_s=None), hosts=4), "db: lose host", ["dead-connection:worker:db"]),
        (jobs(worker(), hosts=4), "db: lose host", []),
        (notes(ConnectsOnce.service()), START, ["start-order:web:db"]),
        (notes(NeedsStore.service("on-failure:2")), START, ["start-order:web:db"]),
        (notes(NeedsStore.service("no")), START, ["no-restart-policy:web", "start-order:web:db"]),
        (notes(NeedsStore.service()), START, []),
        (notes(exiting(1, "always")), "db: kill", ["hidden-exit:web"]),
        (notes(exiting(139, "always")), "db: kill", ["crash:web"]),
        (notes(exiting(1, "no")), "db: kill", ["no-restart-policy:web", "crash:web"]),
        (notes(exiting(0, "on-failure")), "*lose each LLEN", ["crash:web"]),
        (notes(exiting(0, "always")), "db: kill", []),
        (notes(Web.service(keeps_connection=True)), "*nobody calls", ["stale-connection:web:db"]),
        (notes(Idempotent.service(keeps_connection=True, attempts=2)), "*nobody calls", []),
        (notes(Web.service(keeps_connection=True)), "*drop idle*", ["idle-connection:web:db"]),
        (notes(Idempotent.service(keeps_connection=True, attempts=2)), "*drop idle*", []),
        (notes(Idempotent.service(attempts=20, pause_s=0)), "*lose each SADD", ["retry-storm:web:db"]),
        (notes(Idempotent.service(attempts=20)), "*lose each SADD", []),
        (notes(type("Abrupt", (Web,), {"drain_s": 0}).service()), "web: stop*", ["dropped-at-shutdown:web"]),
        (notes(Web.service()), "web: stop*", []),
    ],
)
def test_a_fault_shows_exactly_the_bug_that_the_application_has(project, experiment, found):
    result = project.tried(experiment)
    assert ids_of(result) == found
    assert [[*map(broad_id, row.findings)] for row in result.rows] == [found[-1:]]


@pytest.mark.long
def test_dead_workers_fail_the_run_although_the_tests_pass_and_the_exit_code_is_0():
    workers = {name: worker(gives_up=(1, 0), restart="on-failure") for name in ("mail", "sms")}
    result = notes(Web.service(), others=workers).tried("db: kill")
    assert (sorted(ids_of(result)), result.verdict.word) == (["crash:mail", "crash:sms"], "failed")
    assert (result.rows[0].reasons[-1], result.rows[0].recovered_s) == ("Shoal restarted mail, sms", None)


@pytest.mark.long
def test_a_job_that_outlasts_the_baseline_may_finish():
    async def seed(process, volume):
        await Client(process)("SADD", "samples", 1)
        await asyncio.sleep(10)
        return 0

    result = notes(Web.service(), others={"seed": Service(seed, "on-failure")}).tried("*: kill")
    assert (ids_of(result), [row.name for row in result.rows]) == ([], ["db: kill", "web: kill"])


@pytest.mark.long
def test_a_program_that_keeps_crashing_after_a_kill_is_found_although_no_test_uses_it():
    async def fragile(process, volume):
        volume["starts"] = volume.get("starts", 0) + 1
        await asyncio.sleep(3 if volume["starts"] > 1 else 10**6)
        return 1

    result = notes(Web.service(), others={"cron": Service(fragile)}).tried("cron: kill")
    assert "lasting-damage:cron" in ids_of(result)


@pytest.mark.long
def test_a_service_that_stays_unhealthy_is_broken_although_the_tests_pass():
    class Sickly(Web):
        async def start(self):
            self.volume["sick"] = False

        def on_error(self):
            self.volume["sick"] = True

    result = notes(Sickly.service(has_health_check=True)).tried("db: kill")
    assert (ids_of(result), "web was unhealthy" in result.findings[0].evidence[0]) == (
        ["stays-broken:web:db"],
        True,
    )


def test_a_lost_host_without_a_restart_policy_gets_only_that_warning():
    result = notes(Web.service(keeps_connection=True), others={"db": Service(store, "no")}, hosts=3).tried(
        "*lose host"
    )
    assert (ids_of(result), result.rows[0].findings) == (["no-restart-policy:db"], ("no-restart-policy:db",))


@pytest.mark.long
def test_one_breakage_gives_one_finding_and_names_what_it_hides():
    result = notes(wedging()).tried("db: kill", "db: new address", "db: long outage")
    assert (ids_of(result), len(result.rows)) == (["stays-broken:web:db"], 2)
    assert "whether web recovers from similar faults, because stays-broken:web:db hides that" in gaps_of(
        result
    )


@pytest.mark.long
def test_two_broken_callers_are_both_found():
    project = jobs(worker(keeps_after=(OSError,)))
    project.services["web"] = Queueing.service(keeps_connection=True, keeps_after=(OSError,))
    assert sorted(ids_of(project.tried("db: kill"))) == ["stays-broken:web:db", "stays-broken:worker:db"]


@pytest.mark.long
def test_of_two_servers_that_move_together_the_right_one_is_named():
    class Caching(Web):
        async def start(self):
            self.cache = Client(self.process, "cache", keeps_address=True)

        async def get(self, name):
            return await self.cache("LLEN", name) + await super().get(name)

    result = notes(Caching.service(), others={"cache": Service(store)}).tried("cache, db: new address")
    assert ids_of(result) == ["stale-address:web:cache"]


def test_a_caller_that_does_without_its_server_from_then_on_is_named():
    class Caching(Web):
        is_used = True

        async def get(self, name):
            if self.is_used:
                try:
                    await Client(self.process, "cache")("LLEN", name)
                except OSError:
                    self.is_used = False
            return await super().get(name)

    result = notes(Caching.service(), others={"cache": Service(store)}).tried("cache: kill")
    assert (ids_of(result), result.rows[0].silent_callers) == ([], ("web",))


@pytest.mark.long
def test_tests_that_use_up_a_quota_accuse_nobody():
    class Limited(Web):
        async def post(self, name):
            if self.volume.setdefault("used", 0) >= 6:
                raise FileExistsError
            await super().post(name)
            self.volume["used"] += 1

    result = notes(Limited.service()).tried("db: kill", "web: kill", "db: new address")
    assert result.findings == ()
    assert "also begin to fail without a fault" in result.verdict.undecided[0]


@pytest.mark.long
def test_tests_that_skip_themselves_have_not_passed():
    async def skipping(connect):
        with suppress(OSError):
            await add_and_count(connect)

    assert ids_of(notes(wedging(), skipping).tried("db: kill")) == ["stays-broken:web:db"]


@pytest.mark.long
def test_a_name_that_is_cached_for_a_little_longer_than_settle_is_no_stale_address():
    class Caching(Web):
        def on_error(self):
            asyncio.get_running_loop().call_later(23, setattr, self.db, "keeps_address", False)

    assert ids_of(notes(Caching.service(keeps_address=True)).tried("db: new address", settle_s=20)) == []


@pytest.mark.long
def test_a_back_off_may_take_as_long_as_the_outage():
    project = jobs(worker(attempts=2, pause_s=70))
    assert ids_of(project.tried("db: long outage", outage_s=40)) == []


@pytest.mark.long
def test_a_service_that_serves_only_some_requests_has_not_recovered():
    class Limping(Web):
        turns = itertools.repeat(False)

        async def post(self, name):
            if next(self.turns):
                raise FileExistsError
            await super().post(name)

        def on_error(self):
            self.turns = itertools.cycle([True, True, False])

    project = notes(Limping.service())
    assert ids_of(project.tried("db: kill")) == ["stays-broken:web:db"]


@pytest.mark.long
def test_the_scenario_of_a_leak_repeats_the_experiments_that_have_added_up():
    class Leaking(Web):
        leaked = 0

        def on_error(self):
            self.leaked += 1
            self.db.host = "db" if self.leaked < 2 else "nowhere"

    project = notes(Leaking.service())
    (found,) = exact_ids_of(project.tried("*lose reply to RPUSH", "*lose each LLEN"))
    first, second = "web -> db: lose reply to RPUSH", "web -> db: lose each LLEN"
    assert project.runner.recorder.reproductions[found] == (second, first, second)


@pytest.mark.long
def test_a_restart_policy_gets_the_time_to_use_up_its_attempts():
    assert ids_of(notes(NeedsStore.service("on-failure:7")).tried(START, outage_s=60)) == [
        "start-order:web:db"
    ]


@pytest.mark.long
def test_a_server_stays_away_for_longer_than_a_driver_tries_at_its_start():
    web = ConnectsOnce.service(attempts=11, pause_s=3)
    assert ids_of(notes(web).tried(START, outage_s=60)) == ["start-order:web:db"]


@pytest.mark.long
def test_a_server_that_starts_slowly_gets_more_than_settle():
    async def slow(process, volume):
        await asyncio.sleep(25)
        return await store(process, volume)

    assert (
        ids_of(notes(Web.service(), others={"db": Service(slow)}).tried("db: kill", "db: new address")) == []
    )


@pytest.mark.long
def test_a_caller_that_breaks_only_at_its_sixth_reconnection_is_found():
    async def program(process, volume):
        for _ in range(6):
            await Client(process, attempts=99)("LLEN", "jobs")
            await worker(gives_up=(1, 0)).program(process, volume)
        await asyncio.Future()

    assert ids_of(jobs(Service(program)).tried("*repeated restart", outage_s=60)) == [
        "stays-broken:worker:db"
    ]


def test_a_health_check_that_never_passes_is_not_held_against_a_fault():
    class NeverWell(Web):
        async def start(self):
            asyncio.get_running_loop().call_later(2.5, self.volume.update, {"sick": True})

    async def slowly(connect):
        await asyncio.sleep(4)
        await add_and_count(connect)

    assert ids_of(notes(NeverWell.service(has_health_check=True), slowly).tried("db: kill")) == []


def test_an_exit_belongs_only_to_its_own_experiment():
    result = notes(exiting(139, "always")).tried("db: kill", "db: new address")
    assert [row.effect for row in result.rows] == ["crashes", "unaffected"]


@pytest.mark.long
def test_a_known_bug_of_a_special_fault_hides_no_other():
    project = jobs(worker(gives_up=(5, None), timeout_s=None), hosts=4)
    assert ids_of(project.tried("db: long outage", "db: lose host")) == [
        "gives-up:worker:db",
        "dead-connection:worker:db",
    ]


@pytest.mark.long
def test_the_retries_of_a_call_and_the_time_to_recover_are_measured():
    result = notes(Breaker.service(attempts=3)).tried("*lose each RPUSH")
    (measured,) = (call for call in result.calls if call.is_write)
    assert (measured.retries, round(measured.retry_pause_s, 1), measured.is_optional) == (2, 0.2, False)
    assert 12 < result.rows[0].recovered_s < 17


@pytest.mark.parametrize(("fault", "restarts"), [("kill one replica", 1), ("kill", 3)])
def test_one_replica_or_all_are_killed(fault, restarts):
    async def count_start(process, volume):
        starts.append(now())
        await asyncio.Future()

    starts = []
    result = notes(Web.service(), others={"cron": Service(count_start, replicas=3)}).tried(f"cron: {fault}")
    assert (ids_of(result), len(starts)) == ([], 3 + restarts)
