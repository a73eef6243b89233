"""Lets steps name a container by its role: `role=master` is the one whose watch `role` says "master".

Where a step names a node, a role stands for the host of that container. observers/watches.py looks roles up.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from msgspec.structs import replace

from shoal.judge.printed import compile_pattern
from shoal.scenario.schema import model
from shoal.scenario.schema.background import ScenarioWatch
from shoal.scenario.schema.step import Step
from shoal.scenario.schema.step_keys import container_fields_of, node_fields_of

BUSIEST = "busiest"
"""`busiest=a,b,c` needs no watch: it is the one of these that sends the most packets."""
PRIMARY = "primary"
"""`primary=a,b,c` is the first of these that a ready client knows as a primary, or else the busiest."""


class RoleNotResolved(Exception):
    """Raised if no container, or more than one, has a role that a step names. The step is then skipped."""


def is_role(name: str) -> bool:
    """Return whether a name is a role such as `role=master`, rather than a container, a node or a URL."""
    watch, is_split, _ = name.partition("=")
    return bool(is_split) and "/" not in watch and "?" not in watch


def listed_candidates(role: str, watches: Collection[str]) -> list[str]:
    """Return the names in a role such as `busiest=a,b,c`; none for the role of a watch."""
    watch, is_split, value = role.partition("=")
    return value.split(",") if is_split and watch in (BUSIEST, PRIMARY) and watch not in watches else []


def _flatten_names(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, tuple):
        for element in value:
            yield from _flatten_names(element)


def roles_of(step: Step) -> list[str]:
    """Return the roles, such as `role=master`, that a step uses in place of container or node names."""
    values = (*container_fields_of(step).values(), *node_fields_of(step).values())
    return [*dict.fromkeys(filter(is_role, _flatten_names(values)))]


def with_resolved_roles[AnyStep: Step](step: AnyStep, holders: Mapping[str, tuple[str, str]]) -> AnyStep:
    """Replace the roles in a step by names. ``holders`` maps each role to its (container, host).

    If the step also lists that container or host by name, that entry is dropped. So a partition can separate
    `role=master` from a list of all servers. Raises RoleNotResolved if a list becomes empty.
    """
    changes: dict[str, Any] = {}
    for fields, place in ((container_fields_of(step), 0), (node_fields_of(step), 1)):
        values = {field: value for field, value in fields.items() if value}
        names = {
            role: holders[role][place] for role in _flatten_names(tuple(values.values())) if is_role(role)
        }
        changes |= {field: _replace_roles(value, names) for field, value in values.items() if names}
    return replace(step, **changes)


def _replace_roles(value: Any, names: Mapping[str, str]) -> Any:
    if not isinstance(value, tuple):
        return names.get(value, value) if isinstance(value, str) else value
    kept = tuple(
        dict.fromkeys(_replace_roles(element, names) for element in value if element not in names.values())
    )
    if value and not kept:
        roles = ", ".join(f"{role} is {name}" for role, name in names.items())
        raise RoleNotResolved(f"{roles}, which leaves nobody on the other side")
    return kept


def role_problems(role: str, watches: Collection[str]) -> Iterator[str]:
    """Yield an error message if a role names no known watch, or no value."""
    watch, _, value = role.partition("=")
    if not (watch and value):
        yield f'"{role}" is no role: write the name of a watch and its answer, as in role=master'
    elif watch not in watches:
        yield f'there is no watch "{watch}" to look up {role}'


def step_role_problems(step: Step, watches: Mapping[str, ScenarioWatch]) -> Iterator[str]:
    """Yield a message for each error in the roles of a step."""
    roles = roles_of(step)
    if roles and isinstance(step, model.StartStep):
        yield "what is down has no role: give the kill a time in for, or write the name"
    if not isinstance(step, model.WaitStep):
        for role in roles:
            if not listed_candidates(role, watches):
                yield from role_problems(role, watches)
    elif step.until in (model.WRITE, model.FAILOVER):
        if step.containers or step.count is not None:
            yield "the write of any client counts: leave out containers and count"
    elif reasons := list(role_problems(step.until, watches)):
        yield from reasons
    else:
        name = step.until.partition("=")[0]
        watched = watches[name].containers
        yield from (
            f"watch {name} does not run in {container}"
            for container in step.containers
            if container not in watched
        )
        if (step.count or 0) > len(asked := step.containers or watched):
            yield f"count is {step.count}, but only {', '.join(asked)} can have {step.until}"


def watch_problems(watch: ScenarioWatch) -> Iterator[tuple[str, str]]:
    """Yield (key, message) for each error of a watch."""
    if not 0.1 <= watch.every <= 3600:
        yield "every", "a watched command runs every 100ms to 1h"
    if not 0.1 <= watch.timeout <= 3600:
        yield "timeout", "the timeout of a watched command is 100ms to 1h"
    if watch.same_at_end and len(set(watch.containers)) < 2:
        yield "same_at_end", "it compares containers: give the watch at least two"
    try:
        compile_pattern(watch.pattern, by_line=True)
    except ValueError as error:
        yield "pattern", str(error)
