"""Which copy of a project gets which experiment."""

import asyncio
import random

import pytest

from shoal.engines.simulator import loop
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.plan.schedule import FIRST_COPY, HOLDS, Schedule
from shoal.trial.stage.turns import Turns
from tests.shoal.trial.shop import Shop
from tests.shoal.trial.simulated import ids_of, now
from tests.shoal.trial.test_plan import plan


@pytest.mark.parametrize("seed", range(30))
def test_each_experiment_is_made_once_and_after_those_that_it_needs_even_if_a_copy_fails(seed):
    rng, planned = random.Random(seed), plan().experiments
    schedule, current, made = Schedule(planned, 1.0, 60.0), {}, {}
    schedule.copies |= {2, 3, 4}
    for step in range(2000):
        copy = rng.choice(sorted(schedule.copies))
        if step == seed:
            schedule.remove_copy(4)
        elif experiment := current.pop(copy, None):
            assert experiment not in made
            made[experiment] = copy
            schedule.finish(experiment)
        elif experiment := schedule.next_for(copy, has_waits=False):
            earlier = {Method.LOSE_REQUEST: Method.LOSE_REPLY, Method.LATE_REPLY: Method.HOLD_REPLY}
            needed = earlier.get(experiment.method), experiment.site
            assert all(other in made for other in planned if (other.method, other.site) == needed)
            schedule.begin(experiment, copy, step)
            current[copy] = experiment
        assert schedule.is_needed(FIRST_COPY) == (len(made) < len(planned))
    assert made.keys() == set(planned)
    assert {copy for experiment, copy in made.items() if experiment.method is Method.LOSE_HOST} == {
        FIRST_COPY
    }
    assert len({copy for experiment, copy in made.items() if experiment.method in HOLDS} - {4}) <= 1


def test_further_copies_begin_with_the_long_waits():
    schedule, methods = Schedule(plan().experiments, 1.0, 60.0), []
    for copy in range(1, 5):
        schedule.copies.add(copy)
        schedule.begin(experiment := schedule.next_for(copy, has_waits=False), copy, 0.0)
        methods.append(experiment.method)
    assert methods == [Method.LOSE_REPLY, Method.HOLD_REPLY, Method.LONG_OUTAGE, Method.DROP_IDLE]
    assert schedule.left_s(0.0) > 60


def test_a_copy_waits_only_for_a_simpler_fault_of_the_same_service_elsewhere():
    kill, outage = (Experiment(method, ("db",)) for method in (Method.KILL, Method.LONG_OUTAGE))
    schedule = Schedule([kill, outage], 1.0, 60.0)
    schedule.copies.add(2)
    assert [schedule.may_explain(outage, ["db"], copy) for copy in (1, 2)] == [False, True]
    schedule.begin(kill, 2, 0.0)
    assert [schedule.may_explain(outage, [name], 1) for name in ("db", "web")] == [True, False]
    assert not schedule.may_explain(kill, ["db"], 1)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (
            Experiment(Method.KILL_DURING_JOB, ("worker",)),
            Experiment(Method.KILL_AFTER_WRITE, ("db",), "worker"),
        ),
        (Experiment(Method.HOLD_REPLY, ("db",), "web"), Experiment(Method.LATE_REPLY, ("db",), "web")),
        (Experiment(Method.LOSE_REPLY, ("db",), "web"), Experiment(Method.LOSE_ONCE, ("db",), "web")),
    ],
)
def test_an_experiment_waits_for_what_it_learns_from(first, second):
    schedule = Schedule([first, second], 1.0, 60.0)
    schedule.copies.add(2)
    schedule.begin(first, 1, 0.0)
    assert schedule.next_for(2, has_waits=False) is None
    schedule.finish(first)
    assert schedule.next_for(2, has_waits=False) == second


def test_paused_tests_give_their_turn_away_and_get_it_back_alone():
    async def take_turns():
        turns = Turns(busy_s=10)
        async with asyncio.timeout(99), turns.alone(1):
            async with turns.stepping_aside(1):
                await turns.begin_run(2)
                began = now()
            waited_s = now() - began
            waiting = asyncio.create_task(turns.begin_run(3))
            await asyncio.sleep(5)
            assert not waiting.done()
        await waiting
        return round(waited_s)

    assert loop.run(take_turns()) == 10


def test_the_first_copy_gets_the_kill_of_a_pooled_server_and_no_copy_waits_for_it():
    kill_db, move_db, kill_web, move_web = (
        Experiment(method, (name,)) for name in ("db", "web") for method in (Method.KILL, Method.NEW_ADDRESS)
    )
    schedule = Schedule(
        [kill_db, kill_web, move_db, move_web, Experiment(Method.QUIET_RESTART, ("db",))], 1, 60
    )
    schedule.copies.add(2)
    for expected in (kill_web, move_web):
        assert (schedule.next_for(1, has_waits=False), schedule.next_for(2, has_waits=False)) == (
            kill_db,
            expected,
        )
        schedule.begin(expected, 2, 0.0)
        schedule.finish(expected)


@pytest.mark.long
def test_confirmations_on_the_first_copy_cost_the_buggy_shop_at_most_a_tenth_more_virtual_time():
    without_repeats_s = 146.7  # as in 0.7.0, where each copy confirmed its own findings
    result = Shop().tried()
    assert sorted(ids_of(result)) == [
        "dropped-at-shutdown:api",
        "no-timeout:api:db",
        "stale-address:web:api",
        "stays-broken:worker:db",
        "unsafe-retry:api:db:EVAL",
    ]
    assert result.lasted_s <= 1.1 * without_repeats_s
