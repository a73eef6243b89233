"""Kills or stops a worker in the middle of a job, and restarts it at once."""

from collections import Counter
from contextlib import nullcontext
from dataclasses import dataclass, replace

from shoal.cluster.calls.entries import ANSWERED
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import LoseRequestStep
from shoal.scenario.schema.values import Seconds
from shoal.trial.evidence.jobs import Mark, Message, count_marks, is_job_taken_again, job_marks
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.judge.causes import REDELIVERY_OUTAGES
from shoal.trial.plan.experiment import Method
from shoal.trial.procedures.recovery import leave_wrong_data, recover
from shoal.trial.procedures.trial import HANG_S, NotMade, Trial, in_background
from shoal.trial.records import JobInterrupted
from shoal.trial.stage.fault_free import PAUSE_S, WATCHED_S
from shoal.trial.stage.stage import UNTIL_HEALED

POLL_S = 0.02
ACKNOWLEDGE_S = 0.05
"""The time that a worker gets to acknowledge its job, if it does so before the work."""


@dataclass
class _Interruption:
    """One run of the tests in which the worker is interrupted. ``marks`` are those of its jobs."""

    trial: Trial
    marks: Counter[Mark]
    began: float = 0.0
    killed: float = 0.0
    was_unfinished: bool = False

    def messages(self) -> list[Message]:
        messages = self.trial.messages_of(self.trial.experiment.service, self.began)
        return [message for message in messages if message.mark in self.marks]

    async def run(self, held_write: CallSite | None = None) -> UserTestsResult:
        """Interrupt the worker soon after it takes a job, or else while ``held_write`` keeps it waiting."""
        trial, stage = self.trial, self.trial.stage
        containers = trial.copy.containers_of([trial.experiment.service])
        await trial.copy.wait_for_turn()
        self.began, faults = stage.now(), []
        if held_write is not None:
            faults.append(
                await trial.inject(LoseRequestStep(times=1, silent=True, **trial.scope_of(held_write)))
            )

        def is_at_work() -> bool:
            calls = stage.calls.calls_between(self.began)
            return any(call.fault in faults for call in calls) if faults else bool(self.messages())

        async with in_background(trial.run_tests()) as testing:
            if has_job := await stage.wait_until(is_at_work, trial.baseline.took_s + HANG_S, POLL_S):
                await stage.sleep(ACKNOWLEDGE_S)
                is_stop = trial.experiment.method is Method.STOP_DURING_JOB
                if not is_stop:
                    faults.append(await trial.inject(model.KillStep(containers=containers, **UNTIL_HEALED)))
                self.killed = stage.now()
                self.was_unfinished = bool(held_write or self.marks - count_marks(self.messages()))
                if is_stop:
                    await trial.inject(model.RestartStep(at=Seconds(), containers=containers))
            if faults:
                await trial.heal(*faults)
        if not (has_job and self.messages()):
            raise NotMade("it took no job that Shoal could recognize")
        return testing.result()

    def is_taken_again(self, run: UserTestsResult) -> bool:
        messages = self.messages()
        has_one_job = self.marks[messages[0].mark] == 1
        submissions = (
            [] if has_one_job else [request.began for request in run.requests if request.is_write][1:]
        )
        return is_job_taken_again(self.marks, messages, self.killed, submissions)

    async def measure_redelivery(self, run: UserTestsResult, limit_s: float) -> None:
        """Note how long after the kill the job was done. A mere look at the queue also leaves marks."""
        trial, stage, worker = self.trial, self.trial.stage, self.trial.experiment.service

        def has_made_all_writes() -> bool:
            calls = [call for call in stage.calls.calls_between(self.began) if call.outcome in ANSWERED]
            return all(any(map(site.has_made, calls)) for site in trial.baseline.writes_of_job(worker))

        if not run.problem or has_made_all_writes():
            trial.shared.redelivery_s[worker] = self.messages()[-1].at - self.killed
        elif await stage.wait_until(has_made_all_writes, self.killed + limit_s - stage.now(), 1.0):
            trial.shared.redelivery_s[worker] = stage.now() - self.killed
        trial.healed = stage.now()


async def interrupt_job(trial: Trial) -> None:
    """Kill or stop a worker during a job. Before that, the control kills the idle worker."""
    marks, control = await _kill_idle_worker(trial)
    copy, stage, worker = trial.copy, trial.stage, trial.experiment.service
    is_kill, job = trial.experiment.method is Method.KILL_DURING_JOB, _Interruption(trial, marks)
    trial.old_addresses = await stage.addresses()
    async with copy.alone() if is_kill else nullcontext():  # a lost job is too slow to try twice
        run = await job.run()
    was_too_short = not (run.problem or job.was_unfinished or job.is_taken_again(run))
    if is_kill and was_too_short and (write := _write_of_result(trial, marks)) and await recover(trial):
        await trial.begin()
        async with copy.alone():
            run = await job.run(write)
    limit_s = REDELIVERY_OUTAGES * trial.options.outage_s + copy.start_time_s([worker])
    if run.problem and not job.is_taken_again(run):
        trial.shared.say(f"Waiting up to {limit_s:.0f} s for {worker} to take its job again")
        await stage.wait_until(lambda: job.is_taken_again(run), job.killed + limit_s - stage.now(), 1.0)
        trial.healed = stage.now()
    seen = JobInterrupted(
        run=run,
        control=control,
        first_mark=next(iter(marks)),
        was_unfinished=job.was_unfinished,
        is_taken_again=job.is_taken_again(run),
        waited_s=limit_s,
    )
    if seen.is_taken_again and is_kill:
        await job.measure_redelivery(run, limit_s)
    if seen.is_taken_again or not run.problem:
        trial.note(seen)
        await recover(trial)
    else:
        await _offer_new_job(trial, seen, marks)


def _write_of_result(trial: Trial, marks: Counter[Mark]) -> CallSite | None:
    """Return the write that stores a job's result. The first writes to the queue may only claim the job."""
    writes, queue = trial.baseline.writes_of_job(trial.experiment.service), next(iter(marks)).callee
    elsewhere = [site for site in writes if site.link.callee != queue]
    return next(iter(elsewhere or writes[-1:]), None)


async def _kill_idle_worker(trial: Trial) -> tuple[Counter[Mark], UserTestsResult]:
    """Return the marks that tell a job from a start of the worker, and a passed run after that start."""
    copy, stage, worker = trial.copy, trial.stage, trial.experiment.service
    await trial.heal(
        await trial.inject(model.KillStep(containers=copy.containers_of([worker]), **UNTIL_HEALED))
    )
    started = stage.now()
    await stage.wait_until(
        lambda: trial.messages_of(worker, started), max(WATCHED_S, copy.start_time_s([worker]))
    )
    await stage.sleep(WATCHED_S)
    idle = [*trial.baseline.idle[worker], *trial.messages_of(worker, trial.began)]
    control = await trial.run_tests()
    if control.problem:
        raise NotMade("the tests also fail after a kill of the idle worker")
    await _wait_for_end_of_job(trial, worker, control.began)
    marks = job_marks([trial.messages_of(worker, control.began)], idle) & trial.baseline.marks[worker]
    if not marks:
        raise NotMade("its jobs have no message in common")
    return marks, control


async def _wait_for_end_of_job(trial: Trial, worker: str, since: float) -> None:
    """Wait until a worker has exchanged all messages of a job since a time, or for as long as a job takes."""
    marks = trial.baseline.marks[worker]
    await trial.stage.wait_until(
        lambda: not marks - count_marks(trial.messages_of(worker, since)), trial.baseline.took_s + PAUSE_S
    )


async def _offer_new_job(trial: Trial, seen: JobInterrupted, marks: Counter[Mark]) -> None:
    """Tell a worker that has lost one job from a worker that takes none."""
    later = await trial.run_tests()
    takes_new_jobs = bool(marks & count_marks(trial.messages_of(trial.experiment.service, later.began)))
    trial.note(replace(seen, later=later, takes_new_jobs=takes_new_jobs))
    if takes_new_jobs:
        await leave_wrong_data(trial)
    elif later.problem:
        await recover(trial)
    else:
        raise NotMade("its jobs have no message in common")
