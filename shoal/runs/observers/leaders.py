"""Finds the periods in which two containers both claimed to be the leader."""

from collections.abc import Collection, Iterable, Sequence

from shoal.scenario.results.result import SplitBrainPeriod, WatchAnswer

LEADERS = ("master", "leader", "primary")
"""Answers that only one container should give at a time."""
TOGETHER_S = 0.05
"""Answers that overlap for less than this may have been given one after the other."""
RIVALS_MAX = 1000


def find_rival_leaders(
    answers: Sequence[WatchAnswer], roles: Iterable[str] = ()
) -> tuple[SplitBrainPeriod, ...]:
    """Find split-brain periods, in which two containers reported the same exclusive role at once.

    Leader roles are recognized in the watch ``answers``. ``roles`` lists further roles that are exclusive.
    """
    periods: list[SplitBrainPeriod] = []
    sole = {*roles, *roles_allowing_only_one_holder(answers, ())}
    holding: dict[str, list[WatchAnswer]] = {}
    for answer in sorted(answers, key=lambda answer: answer.at):
        if answer.ok and (role := f"{answer.watch}={answer.said}") in sole:
            others = [other for other in holding.get(role, ()) if other.until - answer.at >= TOGETHER_S]
            holding[role] = [*others, answer]
            periods += [
                SplitBrainPeriod(
                    watch=answer.watch,
                    value=answer.said,
                    containers=(other.container, answer.container),
                    began=answer.at,
                    ended=min(other.until, answer.until),
                )
                for other in others
                if answer.until - answer.at >= TOGETHER_S
            ][: RIVALS_MAX - len(periods)]
    return tuple(periods)


def describe_split_brain(answers: Sequence[WatchAnswer], roles: Collection[str] = ()) -> str:
    """Describe a split brain in the latest watch answers, or return "" if there is none.

    A split brain means that several containers claim to be the leader, or claim the same one of ``roles``.
    """
    last = {(answer.watch, answer.container): answer for answer in answers}.values()
    for role in roles_allowing_only_one_holder(answers, roles):
        names = [answer.container for answer in last if answer.ok and f"{answer.watch}={answer.said}" == role]
        if len(names) > 1:
            return f"{' and '.join(names)} still have {role}" + (
                "" if _is_leader(role) else ", which a step expects of only one,"
            )
    return ""


def roles_allowing_only_one_holder(answers: Sequence[WatchAnswer], aimed: Collection[str]) -> list[str]:
    """Return the roles that only one container should have at a time, such as `role=master`.

    The candidates are leader roles in the watch answers, and the roles that steps target (``aimed``). If
    several containers have a role from the start, the system is assumed to be sharded, and the role is left
    out unless it is a leader role in ``aimed``.
    """
    first = {(answer.watch, answer.container): answer for answer in reversed(answers) if answer.ok}.values()
    at_first = [f"{answer.watch}={answer.said}" for answer in first]
    said = (f"{answer.watch}={answer.said}" for answer in answers if answer.container)
    sole = [role for role in dict.fromkeys((*aimed, *filter(_is_leader, said))) if at_first.count(role) <= 1]
    return [*sole, *filter(_is_leader, aimed)]  # as Redis servers are, before they become replicas


def _is_leader(role: str) -> bool:
    return role.partition("=")[2].lower() in LEADERS
