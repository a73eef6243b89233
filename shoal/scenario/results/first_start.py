"""Says in a finding that it follows, or needs, a power failure just after the very first start."""

from collections.abc import Sequence
from dataclasses import replace

from shoal.judge.verdict import Finding
from shoal.scenario.results.causes import harm_of, with_first_finding
from shoal.scenario.results.fault_effects import list_paths
from shoal.scenario.results.result import Result


def _remark(verb: str, files: Sequence[str]) -> str:
    return (
        f"\nIt {verb} a power failure just after the very first start, which had not synced "
        f"{list_paths(files, len(files), 3)}. With `installed: true`, those files are on the disk"
    )


def with_first_start_files(finding: Finding, files: Sequence[str]) -> Finding:
    """Record in a finding that a power failure before it has damaged these files of the first start."""
    if not files:
        return finding
    harm = replace(harm_of(finding), first_start_files=tuple(files))
    return replace(finding, sentence=finding.sentence + _remark("may need", files), harm=harm)


def with_first_start_decided(result: Result, *, is_needed: bool) -> Result:
    """Confirm or withdraw the remark of a run's first finding, after a control experiment."""
    finding = result.verdict.findings[0]
    harm = harm_of(finding)
    files = harm.first_start_files
    sentence = finding.sentence.replace(
        _remark("may need", files), _remark("needs", files) if is_needed else ""
    )
    harm = replace(harm, first_start_files=files if is_needed else ())
    return with_first_finding(result, replace(finding, sentence=sentence, harm=harm))
