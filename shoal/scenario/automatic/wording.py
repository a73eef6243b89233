"""Words the findings of the automatic checks. Nothing in here affects a verdict."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from shoal.judge.verdict import Finding
from shoal.scenario.automatic.excuses import reach_of
from shoal.scenario.automatic.facts import CLOCK_ERROR_S, Facts
from shoal.scenario.worlds.last_error import last_error

TOGETHER_S = 0.5


def with_context(
    facts: Facts, finding: Finding, suspects: Collection[str], *, key: str = "", since: float | None = None
) -> Finding:
    """Add to a finding the last fault that reached the programs ``suspects``, and the key that allows it.

    ``since`` is when the trouble began, if that was before the finding's time.
    """
    sentences = [
        finding.sentence,
        _describe_last_fault(facts, suspects, finding.at if since is None else since),
    ]
    if key:
        sentences.append(f"{key} allows this")
    return replace(finding, sentence=". ".join(sentences), statement=finding.sentence)


def with_last_error(facts: Facts, text: str, suspects: Collection[str]) -> str:
    """Append the last error that one of the ``suspects`` has logged, or else one of their dependencies."""
    for name in sorted(facts.with_dependencies(suspects), key=lambda name: (name not in suspects, name)):
        program = facts.programs[name]
        error = last_error(program.last_lines)
        if not error and program.exits and program.exits[-1].is_error:
            error = program.exits[-1].message
        if error:
            return f'{text}. The last error of {name}: "{error}"'
    return text


def _describe_last_fault(facts: Facts, suspects: Collection[str], at: float) -> str:
    earlier = [fault for fault in facts.faults if fault.began <= at + CLOCK_ERROR_S]
    if not earlier:
        return "No fault came before it"
    related = list(filter(reach_of(facts, *suspects).includes, earlier))
    if not related:
        return "No fault had touched it, or a container that it talks to"
    together = [fault for fault in related if fault.began >= related[-1].began - TOGETHER_S]
    own = [fault for fault in together if not fault.targets.isdisjoint(suspects)]
    return f"The fault before it: {(own or together)[-1]}"
