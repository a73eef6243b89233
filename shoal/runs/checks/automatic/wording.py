"""Words the findings of the automatic checks. Nothing in here affects a verdict."""

from collections.abc import Collection
from dataclasses import replace

from shoal.judge.by_model.missing import confirmed_writes
from shoal.judge.verdict import Finding, Harm
from shoal.runs.checks.automatic.excuses import reach_of
from shoal.runs.checks.automatic.facts import CLOCK_ERROR_S, Facts
from shoal.testbed.last_error import last_error

RECENT_S = 5.0
"""If no request shows when a program last worked, a fault that ended earlier is no evidence of a cause."""


def with_context(
    facts: Facts, finding: Finding, suspects: Collection[str], *, key: str = "", harm: Harm | None = None
) -> Finding:
    """Add to a finding about the programs ``suspects`` its time of harm, and the key that allows it.

    The message also says if no fault has reached them. It names none: results/causes.py does that.
    """
    harm = harm or _time_of_harm(facts, finding, suspects)
    is_related = reach_of(facts, *suspects).includes
    earlier = [fault for fault in facts.faults if fault.began <= harm.seen_at + CLOCK_ERROR_S]
    sentences = [finding.sentence]
    if not earlier:
        sentences.append("No fault came before it")
    elif not any(map(is_related, earlier)):
        sentences.append("No fault had touched it, or a container that it talks to")
    if key:
        sentences.append(f"{key} allows this")
    if not any(is_related(fault) for fault in earlier if fault.ended >= harm.since):
        harm = replace(harm, is_lasting=False)
    return replace(finding, sentence=". ".join(sentences), statement=finding.sentence, harm=harm)


def _time_of_harm(facts: Facts, finding: Finding, suspects: Collection[str]) -> Harm:
    """Return the time since the write that a replica lacks, or since a program that is down last worked."""
    harm = Harm(0.0, finding.at, seen_at=finding.at)
    if writes := confirmed_writes(finding.operations):
        return replace(harm, since=writes[0].begin, is_lasting=True, written_at=writes[0].end)
    if finding.kind not in ("exit", "recovery"):
        return harm
    if successes := [at for name in suspects for at in facts.programs[name].worked_at if at < finding.at]:
        return replace(harm, since=max(successes), is_lasting=True)
    is_recent = any(fault.began <= finding.at <= fault.ended + RECENT_S for fault in facts.faults)
    return replace(harm, is_lasting=is_recent)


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
