"""Checks two options of watches: `same_at_end` (containers agree) and `never_falls` (no decrease)."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Sequence
from decimal import Decimal

from shoal.judge.verdict import Finding, Verdict
from shoal.machine import timeouts
from shoal.scenario.automatic.disturbances import describe_preceding_fault
from shoal.scenario.automatic.facts import RecoveryCheckContext
from shoal.scenario.automatic.works_again import describe_last_logged_error
from shoal.scenario.observers.watches import ANSWER_LENGTH_MAX, WatchRecorder
from shoal.scenario.results.result import WatchAnswer
from shoal.scenario.worlds.testbed import Testbed

PAUSE_S = 0.5
_NUMBER = re.compile(r"[-+]?\d+(\.\d+)?([eE][-+]?\d{1,3})?")


def check_watch_never_decreases(
    facts: RecoveryCheckContext, name: str, answers: Iterable[WatchAnswer]
) -> Verdict:
    """Return a failed verdict if a watch's numeric answer has decreased in any of its containers."""
    latest: dict[str, WatchAnswer] = {}
    unreadable = ""
    for answer in answers:
        if answer.watch != name or not answer.ok:
            continue
        if not _NUMBER.fullmatch(answer.said):
            unreadable = (
                f'{answer.subject} said "{answer.said}", which is no number: give the watch a pattern'
            )
            continue
        before = latest.get(answer.container)
        if before is not None and Decimal(answer.said) < Decimal(before.said):
            text = f"{answer.subject} fell from {before.said} to {answer.said}, although it has `never_falls`"
            return _failed_watch_verdict(facts, name, text, [answer.container], answer.at)
        latest[answer.container] = answer
    if unreadable:
        return Verdict(undecided=(unreadable,))
    silent = [container for container in facts.scenario.watch[name].containers if container not in latest]
    return Verdict(undecided=tuple(f"watch {name} never got a number in {container}" for container in silent))


async def check_watch_answers_agree_at_end(
    facts: RecoveryCheckContext, name: str, watches: WatchRecorder, testbed: Testbed
) -> Verdict:
    """Check that a watch gives the same answer in all its running containers at the end of a run.

    The watch is polled until the answers agree, or until the scenario's recovery time (`settle`) is over.
    """
    running = {program.container for program in facts.programs if program.is_running}
    containers = [container for container in watches.specs[name].containers if container in running]
    if len(containers) < 2:
        return Verdict(
            undecided=(f"watch {name} has nothing to compare: fewer than two of its containers run",)
        )
    settle_s = facts.scenario.settle_s
    deadline, earlier, changed_at = timeouts.Deadline(settle_s), None, testbed.now()
    while True:
        is_last = deadline.is_over()
        answers = await asyncio.gather(
            *(watches.run_watch_once(name, container, whole=True) for container in containers)
        )
        said = {answer.container: answer.said for answer in answers if answer.ok}
        do_differ = len(set(said.values())) > 1
        if len(said) == len(containers) and not do_differ:
            return Verdict()
        if said != earlier:
            earlier, changed_at = said, testbed.now()
        if is_last:
            break
        await testbed.sleep_until(testbed.now() + PAUSE_S)
    listed = ", ".join(f'{answer.container} says "{answer.said[:ANSWER_LENGTH_MAX]}"' for answer in answers)
    if not do_differ:
        return Verdict(undecided=(f"watch {name} lacks an answer at the end: {listed}",))
    if testbed.now() - changed_at < settle_s / 2:
        return Verdict(
            undecided=(f"the answers of watch {name} still change ({listed}): make `settle` longer",)
        )
    text = f"watch {name} has `same_at_end`, but its answers still differ after {settle_s:g} s: {listed}"
    return _failed_watch_verdict(facts, name, text, containers, testbed.now())


def _failed_watch_verdict(
    facts: RecoveryCheckContext, name: str, text: str, containers: Sequence[str], at: float
) -> Verdict:
    sentence = ". ".join(
        [
            text,
            *describe_last_logged_error(facts, containers),
            describe_preceding_fault(facts.disturbances, at),
        ]
    )
    return Verdict((Finding("watch", sentence, at, subject=name),))
