"""Checks a student's program: plays a lab's runs, with each node in a jail."""

import random
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import msgspec

from shoal.course.checks.message_observers import MessageSenderTracker, NodeResponseRecorder
from shoal.course.checks.reasons import feedback_for_finding
from shoal.course.checks.rules import RulesFileErrorMessage, make_history_checker, make_request_generators
from shoal.course.checks.searches import SearchCoverage
from shoal.course.grade import ConditionOutcome
from shoal.course.lab import Condition, Lab, LabError, LabRunConfig
from shoal.course.maelstrom import steps
from shoal.course.maelstrom.messages import Message
from shoal.course.maelstrom.network import Latency
from shoal.course.maelstrom.play import play
from shoal.course.maelstrom.programs.choose import ProgramInvocation
from shoal.course.maelstrom.questions import WRONG
from shoal.course.maelstrom.real_time_gaps import (
    dropped_in_real_time,
    verdict_despite_delay,
    why_not_in_containers,
)
from shoal.course.maelstrom.result import Result
from shoal.course.maelstrom.run import BROKEN, FLOOD, QUIET, MaelstromRunCallbacks
from shoal.course.maelstrom.schedules.frontier import ScheduleFrontier
from shoal.course.maelstrom.schedules.schedule import Schedule, format_schedule
from shoal.course.maelstrom.script_player import step_of_finding
from shoal.course.maelstrom.settings import Limits, Settings
from shoal.course.maelstrom.workloads.workload import Options
from shoal.engines.search.replays import confirm_by_replay
from shoal.judge.history import Operation
from shoal.judge.verdict import Finding, Verdict
from shoal.node.interfaces import Clock
from shoal.scenario.results.gaps import doubts_from
from shoal.scenario.schema.values import Seconds

STARTS_MAX = 2
"""A program counts as unable to start if its first runs, this many, all break before any request."""
MEASURES = {
    "requests": "clients could send {:.0f} requests",
    "answered": "the nodes carried out {:.0%} of the requests",
    "messages": "the nodes sent each other {:.0f} messages",
    "messages_per_request": "the nodes sent each other {:.1f} messages for each request",
    "messages_of_one_node": "one node sent {:.0f} messages to the others",
    "spread_s": "a value took {:.2f} s to reach all nodes",
}


def config_and_seed_for_repetition(run: LabRunConfig, seed: int, number: int) -> tuple[LabRunConfig, int]:
    """Return the configuration and seed for one repetition of a lab's test run. ``number`` starts at 1.

    Repetition 1 uses the run as written. Later repetitions vary how often faults occur, and disable some
    kinds of fault at random, because enabling all of them can mask a bug (Groce et al., "Swarm Testing",
    2012). Two kinds are never disabled: the first that the run lists, and "lull", which only prolongs other
    faults.
    """
    if number == 1:
        return run, seed
    rng = random.Random(f"{seed}/{number}")
    share = rng.choice((0.15, 0.5, 0.7))
    kinds = (*run.nemesis[:1], *(kind for kind in run.nemesis[1:] if rng.random() < share or kind == "lull"))
    interval = Seconds(run.nemesis_interval * rng.choice((0.4, 1, 2)))
    if place := (number - 1) % (len(run.sizes) + 1):
        size = msgspec.structs.asdict(run.sizes[place - 1])
        run = msgspec.structs.replace(run, **{key: value for key, value in size.items() if value is not None})
    return msgspec.structs.replace(run, nemesis=kinds, nemesis_interval=interval), rng.getrandbits(30)


def maelstrom_settings_of(run: LabRunConfig, jail: Limits | None, cluster: str = "") -> Settings:
    """Convert a test run from lab.yaml into the settings of a Maelstrom run. Raises LabError."""
    if cluster and any(isinstance(step, steps.Partition) and step.type for step in run.script):
        raise LabError(
            "this run drops messages by type, which real packets cannot do: leave out --in-containers"
        )
    nodes = tuple(f"n{number}" for number in range(1, run.nodes + 1))
    settings = Settings(
        workload=run.workload,
        options=Options(nodes, run.clients or len(nodes), run.topology, run.latency),
        time_limit_s=run.time_limit,
        rate=run.rate,
        latency=Latency(run.latency),
        faults=run.nemesis,
        fault_interval_s=run.nemesis_interval,
        script=run.script,
        has_services=run.services,
        jail=jail,
        cluster=cluster,
        requests=make_request_generators(run),
        rule=make_history_checker(run),
        recovery_s=run.recovery,
        must_be_touched=False,  # a student chooses neither the faults nor the seed
    )
    if cluster and run.latency > LabRunConfig().latency:
        raise LabError("the latency of this run does not act on real packets: leave out --in-containers")
    if cluster and (reason := why_not_in_containers(settings)):
        raise LabError(f"{reason}: choose another run, or leave out --in-containers")
    return settings


def run_student_program_with_settings(
    run: LabRunConfig,
    settings: Settings,
    choice: ProgramInvocation,
    seed: int,
    watch: MaelstromRunCallbacks = QUIET,
) -> Result:
    """Play a lab's test run with the given Maelstrom settings, which may differ from those in lab.yaml.

    This is how a failed run is retried with fewer faults or requests. Raises StartError, Failed,
    ClusterError, LabError.
    """
    nodes = settings.options.nodes
    senders, answers, rule = (
        MessageSenderTracker(run.one_sender),
        NodeResponseRecorder(run.observe),
        settings.rule,
    )

    def begin(clock: Clock) -> None:
        answers.now = clock.now
        watch.begins(clock)

    def judge_with_recorded_responses(history: Sequence[Operation]) -> Verdict:
        assert rule is not None, "the loader refuses `observe` without a rule"
        whole = sorted([*history, *answers.operations], key=lambda operation: operation.begin)
        return rule(whole) + answers.verdict

    def note(event: str, message: Message) -> None:
        senders.on_message(event, message)
        answers.on_message(event, message)
        if watch.messages is not None:
            watch.messages(event, message)

    if run.observe:
        settings = replace(settings, rule=judge_with_recorded_responses)
    result = play(settings, choice, seed, replace(watch, messages=note, begins=begin))
    measures = {**result.measures, "messages_of_one_node": max(senders.sent[node] for node in nodes)}
    return msgspec.structs.replace(result, verdict=senders.verdict + result.verdict, measures=measures)


class _Attempt(NamedTuple):
    """One try or schedule of a lab's run."""

    replay: str
    run: LabRunConfig
    settings: Settings
    result: Result


class StudentProgramChecker:
    """Evaluates a lab's conditions by running a student's program.

    ``labs`` maps each seed to the lab with that seed's random values. The result of each run is cached, so
    that several conditions can share it.
    """

    def __init__(self, labs: Mapping[int, Lab], choice: ProgramInvocation, jail: Limits | None) -> None:
        self._labs = labs
        self._own = next(iter(labs.values()))
        self._choice = choice
        self._jail = jail
        self._results: dict[str, Result] = {}
        """The result of each played run, by the command that replays it."""
        self._coverage: dict[str, SearchCoverage] = {}
        self.differs: str | None = None
        """The first difference between a failed run and its replay; None until one was replayed."""
        self.has_discounted = False
        """Whether a failure has not counted, because the machine was slow."""

    def describe_searches(self) -> list[str]:
        """Return notes that tell the student what the searches have covered so far."""
        if not self._choice.language:
            return []
        return [coverage.describe(name) for name, coverage in self._coverage.items()]

    def check_condition(self, condition: Condition) -> ConditionOutcome:
        """Evaluate a condition with every seed. Raises StartError.

        Return the outcome of the first seed that fails, or else of the first seed that is undecided.
        """
        place = next(
            place
            for place, candidate in _conditions_by_check_and_index(self._own).items()
            if candidate is condition
        )
        worst = ConditionOutcome(Verdict())
        for seed, lab in self._labs.items():
            varied = _conditions_by_check_and_index(lab).get(place)
            if varied is None or not varied.run:
                continue  # `only` leaves it out for this seed
            outcome = self._repeat_run_until_failure(lab, varied, seed)
            if outcome.verdict.findings:
                return outcome
            worst = outcome if worst.verdict else worst
        return worst

    def _repeat_run_until_failure(self, lab: Lab, condition: Condition, seed: int) -> ConditionOutcome:
        """Play a condition's test run with each of its tries or schedules, and stop at a failure.

        Faults can leave a single repetition with too little to judge. So the outcome is undecided only if all
        repetitions are undecided, if the lab's rules.py has a bug, or if a gap prevents a decision.
        """
        outcomes = []
        run = lab.runs[condition.run]
        attempts = self._search if run.search else self._play_tries
        try:
            for attempt in attempts(condition.run, run, seed):
                verdict = _evaluate_despite_delay(condition, attempt)
                if verdict.discounted:
                    self.has_discounted = True
                    return ConditionOutcome(verdict, replay=attempt.replay)
                if verdict.findings:
                    self._replay_first_failure(attempt)
                    why, hint = feedback_for_finding(lab, condition, verdict.findings[0])
                    return ConditionOutcome(verdict, why, attempt.replay, hint)
                outcomes.append(ConditionOutcome(verdict, replay=attempt.replay if verdict.undecided else ""))
        except LabError as error:  # from rules.py, which may fail on this student's answers alone
            return ConditionOutcome(Verdict(undecided=(str(error),)))
        for outcome in outcomes:
            if any(isinstance(reason, RulesFileErrorMessage) for reason in outcome.verdict.undecided):
                return outcome
        if not self._choice.language:
            doubts = doubts_from(dropped_in_real_time(maelstrom_settings_of(run, self._jail)))
            if doubts.undecided:
                return ConditionOutcome(doubts)
        return next((outcome for outcome in outcomes if outcome.verdict), outcomes[0])

    def _play_tries(self, name: str, run: LabRunConfig, seed: int) -> Iterator[_Attempt]:
        for number in range(1, run.tries + 1):
            replay = f"lab replay {name} --seed {seed}" + (f" --try {number}" if number > 1 else "")
            yield self._play_once(replay, *config_and_seed_for_repetition(run, seed, number))

    def _search(self, name: str, run: LabRunConfig, seed: int) -> Iterator[_Attempt]:
        """Play a run without faults, and then with one schedule after the other."""
        assert run.search is not None
        frontier, coverage = ScheduleFrontier(seed), self._coverage.setdefault(name, SearchCoverage())
        schedule: Schedule | None = ()
        runs_max = 1 + run.search.schedules if self._choice.language else 1
        for _ in range(runs_max):
            if schedule is None:
                return
            replay = f"lab replay {name} --seed {seed}"
            if schedule:
                replay += f" --schedule {format_schedule(schedule)}"
            is_new = replay not in self._results
            attempt = self._play_once(replay, run, seed, schedule)
            frontier.add_children(schedule, attempt.result.actions)
            if is_new:
                coverage.count(schedule, attempt.result)
            yield attempt
            schedule = frontier.take()

    def _play_once(self, replay: str, run: LabRunConfig, seed: int, schedule: Schedule = ()) -> _Attempt:
        """Play the run that the command ``replay`` names, unless its result is known.

        If the program has failed to start in each of several earlier runs, skip this run to save time, and
        return the most recent failure instead.
        """
        settings = replace(maelstrom_settings_of(run, self._jail), schedule=schedule)
        if replay not in self._results:
            played = self._results.values()
            if len(played) >= STARTS_MAX and all(map(_program_failed_to_start, played)):
                self._results[replay] = next(reversed(played))
            else:
                self._results[replay] = run_student_program_with_settings(run, settings, self._choice, seed)
        return _Attempt(replay, run, settings, self._results[replay])

    def _replay_first_failure(self, attempt: _Attempt) -> None:
        """Check that a failure is reproducible by replaying the run.

        This is done only once per submission.
        """
        result = attempt.result
        is_cheap = all(
            finding.kind not in (BROKEN, FLOOD) for finding in result.mistakes
        )  # these are slow to hit
        if self.differs is None and result.run_log and is_cheap:
            play_again = partial(
                run_student_program_with_settings,
                attempt.run,
                attempt.settings,
                self._choice,
                result.seed,
                MaelstromRunCallbacks(run_log=True),
            )
            self.differs = confirm_by_replay(result, play_again).replay_differs


def _program_failed_to_start(result: Result) -> bool:
    return not result.has_requests and any(finding.kind == BROKEN for finding in result.mistakes)


def _conditions_by_check_and_index(lab: Lab) -> dict[tuple[str, int], Condition]:
    return {
        (check.name, number): condition
        for check in lab.checks
        for number, condition in enumerate(check.conditions)
    }


def _evaluate_despite_delay(condition: Condition, attempt: _Attempt) -> Verdict:
    """Evaluate a condition. A failure is discounted if the machine's delay may have caused it."""
    result = attempt.result
    if not result.delay_s:
        return _evaluate_condition(condition, attempt.run, result)
    # The run has discounted findings of all kinds, but a condition may ask for only some.
    discounted = result.verdict.discounted
    reasons = {entry.reason for entry in discounted}
    found = Verdict(
        (*result.mistakes, *(entry.finding for entry in discounted)),
        tuple(reason for reason in result.undecided if reason not in reasons),
    )
    verdict = _evaluate_condition(condition, attempt.run, msgspec.structs.replace(result, verdict=found))
    return verdict_despite_delay(result.delay_s, verdict)


def _evaluate_condition(condition: Condition, run: LabRunConfig, result: Result) -> Verdict:
    """Return whether a test run's findings and measurements satisfy a lab's condition, as a Verdict."""
    kinds = condition.without
    for finding in result.mistakes:
        is_unexpected = step_of_finding(run.script, finding) is not None and WRONG in (kinds or ())
        if kinds is None or finding.kind in (*kinds, BROKEN, FLOOD) or is_unexpected:
            return Verdict((finding,))
    for finding in result.mistakes:
        if step_of_finding(run.script, finding) is not None:
            return Verdict(undecided=(f"the run has ended early: {finding.sentence}",))
    verdict = Verdict(undecided=result.undecided)
    for bounds, sign, word in ((condition.at_most, 1, "most"), (condition.at_least, -1, "least")):
        for name, bound in bounds.items():
            if (measured := result.measures.get(name)) is None:
                verdict += Verdict(undecided=(f"the run has not measured {name}",))
            elif measured * sign > bound * sign:
                limit = f"{bound:.0%}" if name == "answered" else f"{bound:g}"
                seen = f"{MEASURES[name].format(measured)}; the lab asks for at {word} {limit}"
                return Verdict((Finding("check", seen, 0.0, subject=name),))
    return verdict
