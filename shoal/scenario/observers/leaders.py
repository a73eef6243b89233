"""Finds the times at which two containers both said that they lead."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from shoal.scenario.results.result import Answer, Rivals

LEADERS = ("master", "leader", "primary")
"""Answers that only one container should give at a time."""
TOGETHER_S = 0.05
"""Answers that overlap for less than this may have been given one after the other."""
RIVALS_MAX = 1000


def rivals(answers: Sequence[Answer], roles: Iterable[str] = ()) -> tuple[Rivals, ...]:
    """Return when two containers both had one of these roles, or both said that they lead."""
    found: list[Rivals] = []
    sole = {*roles, *leading(answers, ())}
    holding: dict[str, list[Answer]] = {}
    for answer in sorted(answers, key=lambda one: one.at):
        if answer.ok and (role := f"{answer.watch}={answer.said}") in sole:
            others = [one for one in holding.get(role, ()) if one.until - answer.at >= TOGETHER_S]
            holding[role] = [*others, answer]
            found += [
                Rivals(
                    watch=answer.watch,
                    value=answer.said,
                    containers=(one.container, answer.container),
                    began=answer.at,
                    ended=min(one.until, answer.until),
                )
                for one in others
                if answer.until - answer.at >= TOGETHER_S
            ][: RIVALS_MAX - len(found)]
    return tuple(found)


def two_leaders(answers: Sequence[Answer], roles: Collection[str] = ()) -> str:
    """Return a message if several containers last said that they lead, or have one of ``roles``; else ""."""
    last = {(one.watch, one.container): one for one in answers}.values()
    for role in leading(answers, roles):
        names = [one.container for one in last if one.ok and f"{one.watch}={one.said}" == role]
        if len(names) > 1:
            return f"{' and '.join(names)} still have {role}" + (
                "" if _is_leader(role) else ", which a step expects of only one,"
            )
    return ""


def leading(answers: Sequence[Answer], aimed: Collection[str]) -> list[str]:
    """Return the roles of leaders. One that several containers have from the start is one of shards."""
    first = {(one.watch, one.container): one for one in reversed(answers) if one.ok}.values()
    at_first = [f"{one.watch}={one.said}" for one in first]
    said = (f"{one.watch}={one.said}" for one in answers if one.container)
    sole = [role for role in dict.fromkeys((*aimed, *filter(_is_leader, said))) if at_first.count(role) <= 1]
    return [*sole, *filter(_is_leader, aimed)]  # as Redis servers are, before they become replicas


def _is_leader(role: str) -> bool:
    return role.partition("=")[2].lower() in LEADERS
