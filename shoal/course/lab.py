"""Defines a lab: what a student gets, and what is checked. See docs/reference/course/lab-format.md."""

import os
from collections.abc import Iterator
from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from shoal.course.maelstrom import faults, steps
from shoal.course.maelstrom.settings import NODES_MAX
from shoal.judge.verdict import MaelstromKind
from shoal.node.runtime import catalogue
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.chaos_kinds import ScenarioChaos
from shoal.scenario.schema.containers import ContainerOrServiceSpec
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.model import AnyStep, Scenario
from shoal.scenario.schema.values import Seconds, Struct, seconds

Value = str | int | bool
Measure = Literal[
    "requests", "answered", "messages", "messages_per_request", "messages_of_one_node", "spread_s"
]
"""The keys of Result.measures (maelstrom/result.py), plus one from checks/message_observers.py."""


class LabError(Exception):
    """A lab cannot be found, parsed or run on this machine. The message says what to do."""


class DockerInspectFieldSelector(Struct, frozen=True, kw_only=True):
    """Selects one field of `docker inspect` for a container, a network or a service."""

    container: str = ""
    network: str = ""
    service: str = ""
    on: str = ""
    """The host to query; by default the container's host, or node-1."""
    field: str
    """A dotted path, such as "HostConfig.NetworkMode" or "IPAM.Config.0.Subnet"."""
    keys: bool = False
    """Select only the keys of this field, sorted and joined with ", ", such as a container's networks."""


class NodeCountAndLoadOverride(Struct, frozen=True, kw_only=True):
    """Overrides the number of nodes, the number of clients or the request rate in some tries of a run."""

    nodes: Annotated[int, Meta(ge=1, le=NODES_MAX)] | None = None
    clients: Annotated[int, Meta(ge=0, le=1000)] | None = None
    rate: Annotated[float, Meta(gt=0, le=1000)] | None = None


class LabRunConfig(Struct, frozen=True, kw_only=True):
    """One run of a student's program on nodes n1, n2 ... The keys are options of `shoal maelstrom test`."""

    nodes: Annotated[int, Meta(ge=1, le=NODES_MAX)] = 3
    workload: str = "echo"
    time_limit: Seconds = seconds(0.0)
    """How long the workload's clients send requests; 0 runs only the script."""
    rate: Annotated[float, Meta(gt=0, le=1000)] = 5.0
    latency: Seconds = seconds(0.01)
    topology: Literal["grid", "line", "total", "tree2", "tree3", "tree4"] = "grid"
    nemesis: tuple[faults.Kind, ...] = ()
    nemesis_interval: Seconds = seconds(3.0)
    tries: Annotated[int, Meta(ge=1, le=1000)] = 1
    """How often a check plays the run. Each further try has another seed, and other faults of `nemesis`."""
    sizes: tuple[NodeCountAndLoadOverride, ...] = ()
    """Further sizes of the run. The tries cycle through the run's own size and these sizes."""
    recovery: Seconds = seconds(0.0)
    """The time after the faults by which confirmed writes must be visible, and new requests must succeed."""
    clients: Annotated[int, Meta(ge=0, le=1000)] = 0
    """The number of the workload's clients; 0 for one on each node."""
    requests: str = ""
    """The function of rules.py that makes the clients' requests, in place of a workload."""
    last_requests: str = ""
    """The function of rules.py that lists the requests for each node after the faults."""
    rule: str | tuple[str, ...] = ""
    """The function of rules.py that judges the history, or several."""
    observe: tuple[str, ...] = ()
    """The request types whose answers the rules see at the moment of sending, also between nodes."""
    script: tuple[steps.AnyStep, ...] = ()
    services: bool = False
    """Whether nodes may use lin-kv and the other services."""
    one_sender: dict[str, str] = msgspec.field(default_factory=dict)
    """Message type -> field. For each value of that field, only one node may send that type."""

    @property
    def search(self) -> steps.Search | None:
        """The `search` step of the script, if it has one."""
        return steps.search_step_of(self.script)

    @property
    def has_own_requests(self) -> bool:
        """Whether the clients send requests that the lab defines, in place of those of a workload."""
        return bool(self.requests or (self.search and self.workload == LabRunConfig().workload))

    @property
    def rule_names(self) -> tuple[str, ...]:
        """The names of the functions in the lab's rules.py that check this run's history."""
        if isinstance(self.rule, str):
            return (self.rule,) if self.rule else ()
        return self.rule


class LabRunConfigWithRules(LabRunConfig, frozen=True, kw_only=True):
    """The configuration of a lab's test run, plus the source code of the teacher's checks in rules.py."""

    rules: str


class SubmittedImage(Struct, frozen=True, kw_only=True):
    """An image that the grader builds from a submission. Its paths count from the submission's folder."""

    dockerfile: Annotated[str, Meta(min_length=1)] = "Dockerfile"
    context: Annotated[str, Meta(min_length=1)] = "."
    tag: str = "submission"


class LabTests(Struct, frozen=True, kw_only=True):
    """The teacher's own tests, which run in the submission's folder once its images are built."""

    command: Annotated[str, Meta(min_length=1)]
    """A line of bash."""
    points: dict[str, Annotated[int, Meta(ge=0)]] | Annotated[int, Meta(ge=0)] = msgspec.field(
        default_factory=dict
    )
    """The points of each test, or the points for the exit code 0."""
    junit: str = ""
    """The JUnit files that the command writes, as a glob. unittest and pytest need none."""
    packages: str | tuple[str, ...] | None = None
    """The Python packages of the tests; by default those of the lab."""
    timeout: Seconds = seconds(300.0)
    """The longest virtual time that one test may take."""


WHOLE_COMMAND = "*"
"""As the `test` of a condition, it stands for the exit code of the lab's test command."""


class Condition(Struct, frozen=True, kw_only=True):
    """One requirement of a check. It has steps or traffic, or one of invariants, inspect, fact, run, test."""

    why: str = ""
    """The rule that is broken if the condition fails. A `run` may leave that to the lab's `promises`."""
    hint: str = ""
    """A likely cause of the failure, which the student sees as a guess."""
    steps: tuple[AnyStep, ...] = ()
    traffic: tuple[ScenarioTraffic, ...] = ()
    chaos: tuple[ScenarioChaos, ...] = ()
    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """How long the traffic and the random faults go on."""
    tries: Annotated[int, Meta(ge=1, le=1000)] = 1
    """How often the condition is played, each time with other random faults."""
    test: str = ""
    """The name of one of the lab's `tests`, or of their class or module."""
    invariants: tuple[str, ...] = ()
    inspect: DockerInspectFieldSelector | None = None
    fact: str = ""
    equals: Value | None = msgspec.field(name="is", default=None)
    is_not: Value | None = None
    contains: str = ""
    below: int | None = None
    """A number that the inspected one must be less than. A missing value counts as 0."""
    apart_from: DockerInspectFieldSelector | None = None
    """A second inspected subnet, which must not overlap that of `inspect`."""
    run: str = ""
    without: tuple[MaelstromKind, ...] | None = None
    """The kinds of finding that the run must not have; by default, all kinds."""
    at_most: dict[Measure, float] = msgspec.field(default_factory=dict)
    at_least: dict[Measure, float] = msgspec.field(default_factory=dict)


class LabCheck(Struct, frozen=True, kw_only=True):
    """A graded item, which awards its points only if all its conditions hold."""

    name: str
    points: Annotated[int, Meta(ge=0)]
    needs: tuple[str, ...] = ()
    """Earlier checks that must pass; otherwise this one is skipped."""
    after: tuple[str, ...] = ()
    """Earlier checks that the student should correct first. This check still runs if they fail."""
    conditions: Annotated[tuple[Condition, ...], Meta(min_length=1)]


class Lab(Struct, frozen=True, kw_only=True):
    """A parsed lab.yaml, with its placeholders replaced by one student's random values.

    Students answer with a Dockerfile if the lab has a ``submission``, with a program if it has ``runs``, and
    otherwise with docker commands.
    """

    title: str
    aim: str = ""
    vary: dict[str, str | tuple[str | int, ...]] = msgspec.field(default_factory=dict)
    hints: tuple[str, ...] = ()
    submission: SubmittedImage | tuple[SubmittedImage, ...] = ()
    images: tuple[str, ...] = ()
    """The images that the grader takes from the teacher's engine or a registry."""
    packages: str | tuple[str, ...] = ()
    """The Python packages that containers can install: a list, or a requirements file in the lab's folder."""
    tests: LabTests | None = None
    hidden_files: tuple[str, ...] = ()
    """The hidden files and folders that the grader, or from starter/ a student, may get."""
    cluster: Scenario | None = None
    """The initial state for docker commands. For a Dockerfile, each condition sets it up anew."""
    facts: dict[str, str] = msgspec.field(default_factory=dict)
    """The questions of answers.yaml, by their keys."""
    readable: tuple[str, ...] = ()
    """The facts that students are meant to read directly from `docker ps`, `inspect` or the logs."""
    runs: dict[str, LabRunConfig] = msgspec.field(default_factory=dict)
    promises: dict[str, str] = msgspec.field(default_factory=dict)
    """The lab's requirements, keyed by the request type, rule, workload or measure that tests them."""
    silent: str = ""
    """The student's feedback if a script's request gets no response. It overrides the condition's `why`."""
    checks: tuple[LabCheck, ...] = ()

    @property
    def answer_kind(self) -> Literal["commands", "program", "image"]:
        """What students hand in."""
        if self.submission:
            return "image"
        return "commands" if self.cluster else "program"

    @property
    def submitted_images(self) -> tuple[SubmittedImage, ...]:
        """The key `submission`, always as a tuple."""
        return self.submission if isinstance(self.submission, tuple) else (self.submission,)

    @property
    def needs_real_programs(self) -> bool:
        """Whether no simulated cluster can play the lab, whatever the answer is."""
        if self.submission or self.images or self.packages:
            return True
        for program in self.all_programs():
            image = catalogue.find_built_in_image(program.image)
            if (
                image is None
                or not image.is_simulated
                or (program.files and not os.path.isabs(program.files))
            ):
                return True
        return False

    def all_programs(self) -> Iterator[ContainerOrServiceSpec]:
        """Yield the containers and services that the lab's cluster and its checks start."""
        steps = tuple(step for condition in self.all_check_conditions() for step in condition.steps)
        for scenario in filter(None, (self.cluster, Scenario(title="", timeline=steps))):
            yield from (program for _, program in all_programs(scenario))

    @property
    def max_points(self) -> int:
        """The maximum possible points."""
        return sum(check.points for check in self.checks)

    @property
    def correct_answers(self) -> dict[str, str]:
        """The correct answer to each question in answers.yaml, by the question's key."""
        right = {
            condition.fact: condition.contains if condition.equals is None else str(condition.equals)
            for condition in self.all_check_conditions()
            if condition.is_not is None
        }
        return {fact: right.get(fact, "") for fact in self.facts}

    def all_check_conditions(self) -> Iterator[Condition]:
        """Yield the conditions of all checks."""
        for check in self.checks:
            yield from check.conditions
