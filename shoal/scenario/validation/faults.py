"""Validates the keys of steps and of `chaos` entries. problems.py checks that their names exist."""

from collections.abc import Iterator

from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import ScenarioChaos
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.roles import is_role
from shoal.scenario.schema.targets import has_several_targets, target_problems
from shoal.scenario.validation.figures import figure_problems
from shoal.scenario.validation.limits import Key, Problem
from shoal.scenario.validation.recipe_kinds import targets_by_fault_kind

FLIPS_MAX = 100_000
LEAST_MEMBERS = {"ring": 4, "bridge": 3}


def step_problems(step: model.AnyStep, key: Key = ()) -> Iterator[Problem]:
    """Yield (path, message) for each error in the keys of a step."""
    if isinstance(step, model.LifecycleStep) and (has_several_targets(step) or step.pick):
        for reason in target_problems(step):
            yield key, reason
        if isinstance(step, model.StartStep) and {step.pick, step.nodes} & {"one", "minority", "majority"}:
            yield key, "the seed would pick others than those that are down: give the kill a time in for"
        if step.nodes and isinstance(step, model.RestartStep) and step.loses_files:
            yield (*key, "loses_files"), "only a container can lose its files: write containers, not nodes"
    if isinstance(step, model.RestartStep) and step.new_container:
        if step.node or step.nodes:
            yield (*key, "new_container"), "only a container can be replaced: write container, not node"
        if step.loses_files:
            yield (
                (*key, "new_container"),
                "write either new_container, which keeps named volumes, or loses_files",
            )
    if (
        isinstance(step, PartitionStep)
        and step.spared is not None
        and (step.to or step.shape or not step.containers)
    ):
        yield (
            (*key, "except"),
            "it cuts `containers` off from all others: write those, and no `to` or `shape`",
        )
    if isinstance(step, model.DamageStep):
        if (step.flip > 0) == (step.truncate > 0) or not 0 <= step.flip <= FLIPS_MAX or step.truncate < 0:
            yield key, f"write either flip, with 1 to {FLIPS_MAX:,} bits, or truncate, with a number of bytes"
        if not step.file.startswith("/") or "/../" in step.file:
            yield (*key, "file"), "write an absolute path in a data folder, as in /data/log"
    if isinstance(step, model.KillStep):
        yield from _kill_problems(step, key)
    if isinstance(step, model.ExecStep):
        yield from _exec_problems(step, key)
    timeout = step.timeout if isinstance(step, model.ExecStep | model.CommandStep) else None
    if timeout is not None and not 0 < timeout <= model.DURATION_S_MAX:
        yield (*key, "timeout"), "the timeout of a command is more than 0s, and at most 24h"
    if isinstance(step, model.CommandStep):
        if not step.command:
            yield (*key, "command"), "a command has at least the name of a program"
        if bool(step.undo) != bool(step.lasts):
            yield key, "undo runs after the time in for: write both, or neither"


def _kill_problems(step: model.KillStep, key: Key) -> Iterator[Problem]:
    if step.node or step.nodes:
        if step.new_address:
            yield (*key, "new_address"), "only a container gets a new address: write container, not node"
        if step.point:
            yield (*key, "point"), "only a container has crash points: write container and power, not node"
    elif step.disk != "strict" and not step.power:
        yield (*key, "disk"), "a killed container loses no data: add power: true"
    if (point := step.point) is None:
        return
    if not step.lasts:
        yield key, "no later step knows when the point is reached: say in for when the container starts again"
    if point.file and not point.file.startswith(("/", "*")):
        yield (*key, "point", "file"), "write an absolute path in a data folder, as in /data/wal/*"
    if point.nth is not None and point.nth < 1:
        yield (*key, "point", "nth"), "calls are counted from 1"
    if point.sweep and point.nth:
        yield (*key, "point", "nth"), "a sweep chooses the call itself: write either sweep or nth"
    if not 0 < point.within <= model.DURATION_S_MAX:
        yield (*key, "point", "within"), "this time is more than 0s, and at most 24h"


def _exec_problems(step: model.ExecStep, key: Key) -> Iterator[Problem]:
    if bool(step.container) == step.local:
        yield key, "this step needs either a container, or local: true for your own machine"
    if step.folder and not step.local:
        yield (*key, "folder"), "only a local command has a folder"
    if step.local and not step.command:
        yield (*key, "command"), "a command has at least the name of a program"
    if step.blocks and step.background:
        yield key, "say either blocks or background"
    if step.may_fail and (step.code or step.prints or step.prints_exactly is not None):
        yield (*key, "may_fail"), "the result would not be checked: leave out may_fail, or what it expects"
    yield from figure_problems(step, key)


def _chaos_disk_problems(chaos: ScenarioChaos, scenario: model.Scenario, key: Key) -> Iterator[Problem]:
    kinds: set[str] = {*(targets_by_fault_kind(chaos, scenario) if chaos.uses_common_recipe else chaos.kinds)}
    if chaos.also and not chaos.uses_common_recipe:
        yield (*key, "with"), "it adds kinds to the common recipe: write either do or with"
    elif not kinds.issuperset(chaos.also):
        yield (*key, "with"), "these kinds need containers that have `data`, and must not be in without"
    if chaos.disk and "power-failure" not in kinds:
        yield (
            (*key, "disk"),
            "this entry generates no power failure: allow that kind, and name containers that have `data`",
        )
    if chaos.nodes and "crash-point" in chaos.kinds:
        yield (*key, "do"), "only a container has crash points: write containers for crash-point"


def _chaos_list_problems(chaos: ScenarioChaos, key: Key) -> Iterator[Problem]:
    for name, names in (("coordinators", chaos.coordinators), ("replace", chaos.replaced)):
        if names and not (chaos.containers and chaos.uses_common_recipe):
            yield (*key, name), "it belongs to the common recipe on containers: leave out do and nodes"
    if both := [name for name in chaos.coordinators if name in chaos.containers]:
        yield (*key, "coordinators"), f"{both[0]} is in containers, too: name it only once"
    if others := [name for name in chaos.replaced or () if name not in chaos.containers]:
        yield (*key, "replace"), f"{others[0]} is no target: add it to containers"


def chaos_problems(chaos: ScenarioChaos, scenario: model.Scenario, key: Key) -> Iterator[Problem]:
    """Yield (path, message) for each error of an entry of `chaos`."""
    targets, kinds = (*chaos.nodes, *chaos.containers), {*chaos.kinds}
    if bool(chaos.nodes) == bool(chaos.containers):
        yield key, "random faults need either nodes or containers"
    if chaos.uses_common_recipe and len(kinds) > 1:
        yield (*key, "do"), "auto chooses the kinds itself: write the others in an entry of their own"
    if chaos.without and not chaos.uses_common_recipe:
        yield (*key, "without"), "it takes kinds out of the common recipe: write either do or without"
    if chaos.uses_common_recipe and not targets_by_fault_kind(chaos, scenario):
        yield (*key, "without"), "no kind of fault is left for these targets: leave out fewer"
    yield from _chaos_disk_problems(chaos, scenario, key)
    if not kinds:
        yield (*key, "do"), "it does nothing: write kinds of faults, such as [partition, kill]"
    if {"partition", "one-way"} & kinds and len({*targets}) == 1 and not is_role(targets[0]):
        yield (*key, "do"), "a cut needs two sides: name a second host or container"
    if chaos.nodes and "lose-files" in kinds:
        yield (*key, "do"), "only a container can lose its files: write containers for lose-files"
    if chaos.nodes and "replace" in kinds:
        yield (*key, "do"), "only a container can be replaced: write containers for replace"
    yield from _chaos_list_problems(chaos, key)
    for shape, least in LEAST_MEMBERS.items():
        if shape in kinds and (len({*targets}) < max(least, len(targets)) or any(map(is_role, targets))):
            yield (*key, "do"), f"a {shape} needs at least {least} members, each named once, and no role"
    if "ring" in kinds and chaos.containers:
        yield (*key, "do"), "a ring consists of hosts: give each container a host, and write those in nodes"
    takes_several = kinds & {
        "kill",
        "pause",
        "restart",
        "lose-files",
        "replace",
        "auto",
        "power-failure",
        "crash-point",
    }
    if chaos.pick == () or (chaos.pick not in (None, ("one",)) and not takes_several):
        yield (*key, "pick"), "it says how many targets a kill, pause or restart hits, as in [one, majority]"
    is_half_given = ("command" in kinds) != bool(chaos.command) and not chaos.uses_common_recipe
    if is_half_given or (not chaos.command and (chaos.undo or chaos.runs_in)):
        yield key, "your own fault needs both: the kind command in do, and the key command"
    if chaos.command and chaos.nodes and not chaos.runs_in:
        yield (*key, "command"), "it runs in a container: write containers, or add runs_in"
    for name, (least_s, most_s), lowest in (("every", chaos.every, 0.01), ("for", chaos.lasts_s, 0.0)):
        if not lowest <= least_s <= most_s:
            yield (*key, name), f"write the shortest and the longest time, from {lowest:g}s: [1s, 5s]"
    if not 0 <= chaos.begins < chaos.until_s(scenario.lasts) <= model.DURATION_S_MAX:
        yield (*key, "until"), f"it ends after its beginning, and within {model.DURATION_S_MAX:g} s"
