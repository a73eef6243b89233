"""Holds a reply back, or leaves a new connection unanswered, to measure the caller's timeouts."""

import asyncio
import dataclasses
from abc import ABC, abstractmethod
from dataclasses import dataclass
from functools import partial
from typing import Any

from shoal.cluster.calls.entries import ANSWERED, Call, Connection, Link, link_of
from shoal.node.chaos.faults import Direction, IpProtocol
from shoal.node.chaos.kinds import Flows
from shoal.node.model.call_protocols import CallProtocol
from shoal.scenario.schema.call_fault_steps import HoldReplyStep, LoseRequestStep
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.trial.evidence.breakage import has_worked_after
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.tree import CallTree
from shoal.trial.evidence.waits import (
    RESUME_S,
    WaitEnd,
    end_of_connecting,
    end_of_wait,
    request_awaiting,
    was_still_waiting,
)
from shoal.trial.procedures.lost_replies import examine_retry
from shoal.trial.procedures.recovery import recover
from shoal.trial.procedures.trial import HANG_S, RUNS_MAX, NotMade, Trial, in_background
from shoal.trial.records import NotMet, Waited
from shoal.trial.result import TESTS
from shoal.trial.stage.stage import UNTIL_HEALED

POLL_S, NOTICE_S = 0.1, 10.0
SHIELD_AFTER_S = 0.6
"""Tests wait longer than this, and many callers do not."""
MARGIN_S = 1.5
"""A wait lasts a little longer than `--outage`, so that a timeout of just that length is measured."""
POOL_RUNS_MAX = 6
"""How often the tests run for a pool to use up its connections."""
LAST_SYN_S = 60.0
"""Linux repeats a SYN with doubling pauses, and for the last time soon after this time."""


@dataclass
class _Wait(ABC):
    """The faults that keep one caller waiting, since the time ``began``."""

    trial: Trial
    faults: list[str]
    began: float
    shield: str = ""
    """The fault that hides from the caller that its own caller gives up."""

    @property
    def tree(self) -> CallTree:
        return CallTree(self.trial.stage.calls.calls_between(self.began))

    @property
    def limit_s(self) -> float:
        """How long the caller is left waiting."""
        trial = self.trial
        is_measured = trial.experiment in trial.shared.waited_out
        return min(HANG_S, trial.options.outage_s) if is_measured else trial.options.outage_s

    @abstractmethod
    async def find_start(self) -> float | None:
        """Return since when the caller waits; None if the faults have caught nothing yet."""

    @abstractmethod
    def request(self) -> Call | None:
        """Return the request that the caller owes an answer meanwhile."""

    @abstractmethod
    def end(self) -> WaitEnd | None:
        """Return when the caller gave up; None if nothing shows that it has."""

    @abstractmethod
    async def observe(self, run: UserTestsResult) -> Waited:
        """Describe the wait, which has ended or has lasted for `--outage`."""

    async def run_tests(self) -> UserTestsResult | None:
        """Run the tests, and leave the caller waiting. Return None if they have outlasted the whole wait."""
        trial, stage = self.trial, self.trial.stage
        async with in_background(trial.run_tests(extra_s=2 * self.limit_s)) as testing:
            while not (await asyncio.wait([testing], timeout=POLL_S))[0]:
                if (start := await self.find_start()) is None:
                    continue
                if stage.now() >= start + trial.baseline.took_s + self.limit_s:
                    await self.finish(stage.with_calls(UserTestsResult(self.began, stage.now())))
                    return None
                await self._update_shield(start)
        return stage.with_calls(testing.result())

    async def _update_shield(self, start: float) -> None:
        """Keep the caller from learning that its own caller leaves, for as long as it owes an answer.

        Many servers cancel their work then, so the tests' timeout would be measured instead of the caller's.
        """
        stage, request = self.trial.stage, self.request()
        if request is None or not request.traits.cancels_by_closing:
            return
        if request.caller == TESTS and request.callee in stage.services_with_tests:
            return  # no fault of packets reaches a container's loopback
        if self.shield and request.outcome in ANSWERED:  # the connection may get another request
            await stage.heal(self.shield)
            self.shield = ""
        elif not self.shield and request.outcome == "pending" and stage.now() >= start + SHIELD_AFTER_S:
            step = PartitionStep(
                containers=(request.connection.callee_container,),
                direction=Direction.INCOMING,
                ports=(request.connection.caller_port,),
                **UNTIL_HEALED,
            )
            self.shield = await stage.execute_step(step)

    def go_on_beside_others(self, run: UserTestsResult) -> None:
        """Leave the rest of the wait until the copy needs its end."""
        self.trial.is_waiting = True
        self.trial.copy.waits.append(partial(self.finish, run))

    async def finish(self, run: UserTestsResult) -> None:
        """Wait until the caller gives up or `--outage` is over, record which, and end the faults."""
        trial, (caller, callee) = self.trial, self.trial.site.link
        start = await self.find_start() or self.began
        shortened_to_s = self.limit_s if self.limit_s < trial.options.outage_s else 0.0
        left_s = start + (shortened_to_s or self.limit_s + MARGIN_S) - trial.stage.now()
        if self.end() is None and _has_warning(trial):
            trial.note(NotMet(""))
        else:
            if left_s > NOTICE_S and self.end() is None:
                trial.shared.say(f"Waiting up to {left_s:.0f} s for {caller} to give up on {callee}")
            await trial.stage.wait_until(self.end, left_s, RESUME_S / 2)
            trial.note(dataclasses.replace(await self.observe(run), shortened_to_s=shortened_to_s))
        await self.release()
        trial.is_waiting = False

    async def release(self) -> None:
        """End the faults."""
        if faults := list(filter(None, (*self.faults, self.shield))):
            await self.trial.heal(*faults)


@dataclass
class _HeldReply(_Wait):
    call: Call | None = None

    async def find_start(self) -> float | None:
        self.call = self.call or next((call for call in self.tree.calls if call.fault in self.faults), None)
        return self.call.began if self.call else None

    def request(self) -> Call | None:
        return self.trial.site.request_behind(self.call, self.tree) if self.call else None

    def end(self) -> WaitEnd | None:
        return end_of_wait(self.call, self.trial.site, self.tree, self.trial.usual) if self.call else None

    async def observe(self, run: UserTestsResult) -> Waited:
        assert self.call is not None
        trial, call, link = self.trial, self.call, self.trial.site.link
        end, shown, reuses = self.end(), trial.case.shown_calls(run), trial.shared.reuses_connection
        if end is not None:
            reuses[link] = reuses.get(link) or call.connection.closed is None
            return Waited(
                run=run,
                shown=shown,
                end=end,
                is_broken=call.outcome == "broken",
                was_shielded=bool(self.shield),
            )
        released = trial.stage.now()
        await trial.heal(self.faults.pop())
        is_waiting = await trial.stage.wait_until(
            lambda: was_still_waiting(call, released, self.tree), RESUME_S
        )
        if is_waiting:
            reuses.setdefault(link, False)
        else:
            trial.shared.unmeasurable.add(link)
        return Waited(run=run, shown=shown, end=None, is_still_waiting=is_waiting)


@dataclass
class _UnansweredConnection(_Wait):
    attempt: Connection | None = None

    async def find_start(self) -> float | None:
        """Once the caller connects, also narrow the faults to that attempt, so that other requests work."""
        if self.attempt is None and (attempts := self._attempts()):
            self.attempt, broad = attempts[0], self.faults
            self.faults = [
                await self.trial.inject(
                    drop_new_connections(self.trial, self.trial.site.link, self.attempt.caller_port)
                )
            ]
            await self.trial.heal(*broad)
        return self.attempt.opened if self.attempt else None

    def _attempts(self) -> list[Connection]:
        return [
            flow
            for flow in self.trial.stage.calls.connections()
            if flow.opened >= self.began and link_of(flow) == self.trial.site.link
            if not flow.is_accepted and flow.protocol is not CallProtocol.UDP
        ]

    def request(self) -> Call | None:
        return request_awaiting(self.attempt, self.tree) if self.attempt else None

    def end(self) -> WaitEnd | None:
        connections = self.trial.stage.calls.connections()
        return end_of_connecting(self.attempt, self.tree, connections) if self.attempt else None

    async def observe(self, run: UserTestsResult) -> Waited:
        assert self.attempt is not None
        attempt, end, shown = self.attempt, self.end(), self.trial.case.shown_calls(run)
        seen = Waited(
            run=run,
            shown=shown,
            end=end,
            is_broken=attempt.closed is not None,
            was_shielded=bool(self.shield),
        )
        if end is not None:
            return seen
        await self.trial.heal(self.faults.pop())
        await self._wait_for_next_syn()
        has_sent_all_syns = attempt.last_packet - attempt.opened >= LAST_SYN_S
        if attempt.is_accepted or has_sent_all_syns:
            return dataclasses.replace(seen, is_still_waiting=True)
        return dataclasses.replace(seen, end=self.end())

    async def release(self) -> None:
        """End the faults. For the caller, they end only when it repeats its SYN."""
        await super().release()
        await self._wait_for_next_syn()

    async def _wait_for_next_syn(self) -> None:
        attempt, stage = self.attempt, self.trial.stage
        if attempt is not None:
            # The pause before the next SYN is about as long as the attempt had lasted at the previous SYN.
            due = attempt.last_packet + (attempt.last_packet - attempt.opened) + 2 * MARGIN_S
            await stage.wait_until(lambda: attempt.is_accepted or self.end(), due - stage.now())
            self.trial.healed = stage.now()


def _has_warning(trial: Trial) -> bool:
    """Return whether a link needs no further wait. If one can fail the run, the user needs the id of each."""
    return trial.options.fail_on == "broken" and trial.is_reported("no-timeout", trial.site.link)


async def hold_reply(trial: Trial) -> None:
    """Hold one reply until the caller gives up. A long wait goes on beside the next experiments."""
    link, scope = trial.site.link, trial.scope_of(trial.site)
    step = HoldReplyStep(times=1, **scope)
    for _ in range(RUNS_MAX):
        if _has_warning(trial) or link in trial.shared.unmeasurable:
            raise NotMade
        await trial.begin()
        await trial.copy.wait_for_turn()
        hold = _HeldReply(trial, [await trial.inject(step)], trial.began)
        if (run := await hold.run_tests()) is None:
            await recover(trial)
            return
        await hold.find_start()
        if hold.call is not None:
            break
        await hold.release()
        await recover(trial, run)
    else:
        raise trial.missed_call()
    trial.faulted = FaultedRun(run, hold.call.fault, hold.call)
    if hold.end() is not None:
        await hold.finish(run)
        await examine_retry(trial, trial.faulted, step, LoseRequestStep(times=1, silent=True, **scope))
        return
    hold.go_on_beside_others(run)
    if not has_worked_after(hold.call, run, trial.usual):
        await recover(trial, await trial.run_tests())


async def hold_connection(trial: Trial) -> None:
    """Drop the handshake of one new connection until the caller gives up. Pooled connections are reset."""
    if _has_warning(trial):
        raise NotMade
    await trial.copy.wait_for_turn()
    faults = [await trial.inject(drop_new_connections(trial, trial.site.link))]
    wait = _UnansweredConnection(trial, faults, trial.stage.now())
    all_calls: dict[str, Any] = {**trial.scope_of(trial.site), "request": "*", "skip": 0}
    faults.append(await trial.inject(LoseRequestStep(**all_calls)))
    for _ in range(POOL_RUNS_MAX):
        if (run := await wait.run_tests()) is None:
            break
        if await wait.find_start() is not None:
            if wait.end() is None:
                wait.go_on_beside_others(run)
            else:
                await wait.finish(run)
            break
    else:
        await wait.release()
        raise NotMade("the caller opened no new connection")
    await recover(trial)


def drop_new_connections(trial: Trial, link: Link, *ports: int) -> PartitionStep:
    """Return the fault that leaves the new connections of a link unanswered, or only those from ``ports``."""
    caller, callee = link
    return PartitionStep(
        containers=trial.copy.containers_of([caller]),
        to=trial.copy.containers_of([callee]),
        protocols=(IpProtocol.TCP,),
        ports=ports,
        flows=Flows.NEW,
        **UNTIL_HEALED,
    )
