"""Runs the watched commands of a scenario, records their answers, and looks up who has a role."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence

from msgspec.structs import replace

from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge.printed import compile_pattern
from shoal.judge.verdict import Undecided
from shoal.node.tasks import TaskScope
from shoal.runs.observers.leaders import describe_split_brain, roles_allowing_only_one_holder
from shoal.runs.observers.senders import BusiestSenderFinder, describe_busiest
from shoal.scenario.results.result import WatchAnswer
from shoal.scenario.schema.background import ScenarioWatch
from shoal.scenario.schema.model import WaitStep
from shoal.scenario.schema.roles import (
    PRIMARY,
    RoleNotResolved,
    listed_candidates,
    roles_of,
    with_resolved_roles,
)
from shoal.scenario.schema.step import Step
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed

NOT_STARTED = (126, 127)
"""The exit codes of a command that cannot be executed, or is not found."""
ANSWERS_MAX = 10_000
"""How many changes of one watch are kept. It then stops, and the run is undecided."""
ANSWER_LENGTH_MAX = 100
"""How many characters of an answer are kept."""
LONGER = "give the watch a longer `timeout`"
RETRY_S = 0.25
"""The pause between two lookups of a role that a step waits for."""


class WatchRecorder:
    """Runs the watched commands and records their results. ``say`` gets a line of text for each change."""

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        say: Callable[[str], None],
        is_away: Callable[[str], bool],
    ) -> None:
        self.find_primary: Callable[[Sequence[str]], Awaitable[str]] = lambda _: asyncio.sleep(0, "")
        """Returns the first of some containers or nodes that has the primary of a store, or ""."""
        self.answers: list[WatchAnswer] = []
        """An answer is recorded when it differs from the one before it in this container."""
        self.specs: dict[str, ScenarioWatch] = {}
        self.sole_roles: dict[str, None] = {}
        """The roles that the user's steps expect of only one container."""
        self._late: set[str] = set()
        """The keys of watches and containers whose last command has timed out."""
        self._is_away = is_away
        """Whether a fault keeps a node from answering."""
        self._testbed = testbed
        self._docker = docker
        self._say = say
        self._senders = BusiestSenderFinder(testbed, docker, is_away)
        self._unanswered: dict[str, str] = {}
        """For each watch and container without a result so far: the reason."""
        self._changes: Counter[str] = Counter()
        self._stopped: dict[str, float] = {}
        """When each watch reached its limit."""

    def start(self, name: str, spec: ScenarioWatch, tasks: TaskScope) -> None:
        """Run a watched command periodically in each of its containers."""
        self.specs[name] = spec
        for container in spec.containers:
            tasks.start(self._poll_watch(name, container), f"watch {name} in {container}")

    def describe_missing_answers(self, name: str) -> list[str]:
        """Say which containers have never answered a watch, and whether it has stopped at its limit."""
        keys = (_no_answer_message(name, container) for container in self.specs[name].containers)
        reasons = [f"{key}: {self._unanswered[key]}" for key in keys if key in self._unanswered]
        if name in self._stopped:
            reasons.append(
                f"watch {name} stopped at {self._stopped[name]:.1f} s, after {ANSWERS_MAX:,} "
                "changes of its answers: make its every longer, or give it a pattern"
            )
        return reasons

    async def describe_competing_leaders(self) -> str:
        """Run the watches again, and describe any containers that claim to be the leader at the same time.

        Return "" if there is no such split brain.
        """
        names = dict.fromkeys(
            role.partition("=")[0] for role in roles_allowing_only_one_holder(self.answers, self.sole_roles)
        )
        asked = (
            self.run_watch_once(name, container)
            for name in names
            for container in self.specs[name].containers
        )
        return describe_split_brain(self.answers, self.sole_roles) or describe_split_brain(
            [*self.answers, *await asyncio.gather(*asked)], self.sole_roles
        )

    async def _poll_watch(self, name: str, container: str) -> None:
        place, key = None, _no_answer_message(name, container)
        self._unanswered[key] = "the run ended first"
        while self._changes[name] < ANSWERS_MAX:
            answer = await self.run_watch_once(name, container)
            before = None if place is None else self.answers[place]
            if place is not None and before and (before.said, before.ok) == (answer.said, answer.ok):
                self.answers[place] = replace(before, until=answer.at)
            else:
                place = len(self.answers)
                self.answers.append(answer)
                self._changes[name] += 1
                self._say(f"{name} in {container}: {answer.said}")
            await self._testbed.sleep_until(answer.at + self.specs[name].every)
        self._stopped.setdefault(name, self._testbed.now())

    async def run_watch_once(self, name: str, container: str, *, whole: bool = False) -> WatchAnswer:
        """Run the command of watch ``name`` once in a container, and return its answer.

        A long answer is truncated unless ``whole`` is set.
        """
        spec, at, key = self.specs[name], self._testbed.now(), _no_answer_message(name, container)
        outcome = await self._docker.execute(container, spec.command, spec.timeout)
        placed = self._docker.containers.get(container)
        is_slow = outcome.is_late and not (placed and self._is_away(placed.node))
        if is_slow:
            self._late.add(key)
        else:
            self._late.discard(key)
        is_ok = outcome.code == 0
        streams = [stream for stream in outcome.streams if stream.strip() and is_ok] or [outcome.text]
        said = last_line(streams[0])
        if not is_ok and not said.strip("^~"):  # it only points into the statement, as in psql's errors
            said = outcome.text.strip().partition("\n")[0]
        if outcome.code >= 0 and outcome.code not in NOT_STARTED:
            self._unanswered.pop(key, None)
        elif key in self._unanswered:
            self._unanswered[key] = said[: 2 * ANSWER_LENGTH_MAX] + (f": {LONGER}" if outcome.is_late else "")
        if spec.pattern and is_ok:
            pattern = compile_pattern(spec.pattern, by_line=True)
            found = next(filter(None, map(pattern.search, streams)), None)
            said, is_ok = (found.group(pattern.groups) or "").strip() if found else said, bool(found)
        return WatchAnswer(
            watch=name,
            container=container,
            at=at,
            until=at,
            said=said if whole else said[:ANSWER_LENGTH_MAX],
            ok=is_ok,
            is_slow=is_slow,
        )

    # -- roles ------------------------------------------------------------------------------------

    async def _look_up_role(self, role: str, containers: Sequence[str] = ()) -> tuple[list[str], str]:
        """Find the containers that currently have a role such as `role=master`, by running its watch.

        Return their names, and a text that lists every container's answer for use in error messages.
        """
        name, _, value = role.partition("=")
        asked = dict.fromkeys(containers or self.specs[name].containers)
        answers = await asyncio.gather(*(self.run_watch_once(name, container) for container in asked))
        holders = [answer.container for answer in answers if answer.ok and answer.said == value]
        return holders, ", ".join(
            f'{answer.container} says "{answer.said}"' if answer.ok else f"{answer.container}: {answer.said}"
            for answer in answers
        )

    async def find_role_holder(self, role: str, within_s: float = 0.0) -> str:
        """Return the one container that has a role now, or within ``within_s``. Raises RoleNotResolved."""
        deadline = timeouts.Deadline(within_s)
        self.sole_roles[role] = None
        while True:
            holders, answers = await self._look_up_role(role)
            if len(holders) == 1 and holders[0] in self._docker.containers:
                return holders[0]
            if deadline.is_over():
                raise RoleNotResolved(f"{_describe_role_holders(holders)} {role} ({answers})")
            await self._testbed.sleep_until(self._testbed.now() + RETRY_S)

    async def resolve_roles[AnyStep: Step](
        self, step: AnyStep, within_s: float = 0.0
    ) -> tuple[AnyStep, dict[str, str]]:
        """Replace each role in a step, such as `role=master`, by the name of its current container or host.

        Return the new step, and a mapping from role to container. Raises RoleNotResolved.
        """
        holders = {}
        for role in roles_of(step):
            if candidates := listed_candidates(role, self.specs):
                name, holder = await self._choose_among(role, candidates)
            else:
                name, holder = await self.find_role_holder(role, within_s), role
            placed = self._docker.containers.get(name)
            holders[role] = name, placed.node if placed else name
            self._say(f"{holder} is {name}, on {placed.node}" if placed else f"{holder} is {name}")
        return with_resolved_roles(step, holders) if holders else step, {
            role: holder[0] for role, holder in holders.items()
        }

    async def _choose_among(self, role: str, candidates: Sequence[str]) -> tuple[str, str]:
        """Return the holder of a role that lists its candidates, and the role in words."""
        if role.startswith(f"{PRIMARY}=") and (primary := await self.find_primary(candidates)):
            return primary, "the primary"
        return await self._senders.find_busiest(candidates), describe_busiest(candidates)

    async def wait_for_role(self, step: WaitStep) -> None:
        """Wait until as many containers as a `wait` step requires have a role, such as `role=master`.

        Raises StepFailed after ``step.within`` seconds. Raises Undecided instead if the watch command timed
        out in some containers, and those containers could have made up the required number.
        """
        deadline, name = self._testbed.now() + step.within, step.until.partition("=")[0]
        if step.count == 1 and not step.containers:
            self.sole_roles[step.until] = None
        while True:
            holders, answers = await self._look_up_role(step.until, step.containers)
            if bool(holders) if step.count is None else len(holders) == step.count:
                return
            if self._testbed.now() >= deadline:
                late = sum(
                    _no_answer_message(name, container) in self._late
                    for container in step.containers or self.specs[name].containers
                )
                if len(holders) < (1 if step.count is None else step.count) <= len(holders) + late:
                    raise Undecided(f"{_describe_role_holders(holders)} it ({answers})")
                raise StepFailed(
                    f"{_describe_role_holders(holders)} it ({answers})",
                    FailureFacts("wrong number of holders" if holders else "no holder"),
                )
            await self._testbed.sleep_until(self._testbed.now() + RETRY_S)


def _no_answer_message(name: str, container: str) -> str:
    return f"watch {name} never got an answer in {container}"


def _describe_role_holders(holders: Sequence[str]) -> str:
    return f"{len(holders)} containers have" if holders[1:] else f"{next(iter(holders), 'no container')} has"
