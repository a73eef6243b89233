"""Detects when a node has told a client that its request failed, but seems to have applied it anyway."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from shoal.judge.history import Operation
from shoal.judge.verdict import Verdict

CANDIDATES_MAX = 20
"""How many refused requests are tried. The history is judged once more for each."""


def explain_rejected_request_that_took_effect(
    verdict: Verdict,
    history: Sequence[Operation],
    codes: Mapping[int, int | None],
    judge: Callable[[Sequence[Operation]], Verdict],
) -> Verdict:
    """Add a hint to a failed verdict if a node seems to have applied a request that it reported as failed.

    To test a suspect request, its outcome is changed to unknown and ``judge`` checks the history again. If
    the verdict's first finding disappears, the hint names that request. ``codes`` maps the index of each
    rejected request in ``history`` to its error code.
    """
    if not verdict.findings:
        return verdict
    finding = verdict.findings[0]
    keys = {operation.key for operation in finding.operations}
    candidates = [
        index for index in codes if history[index].key in keys and history[index].begin <= finding.at
    ]
    for index in candidates[::-1][:CANDIDATES_MAX]:
        refused = history[index]
        rejudged = judge([*history[:index], refused.unanswered(), *history[index + 1 :]])
        if not rejudged.undecided and all(other.at != finding.at for other in rejudged.findings):
            sentence = (
                f"{finding.sentence}\n{refused.server} answered {refused.client}'s {refused.function} of "
                f"{refused.begin:.2f} s with error {codes[index]}, which promises that it has no effect. "
                "Without that promise, this answer would be possible."
            )
            return Verdict((replace(finding, sentence=sentence), *verdict.findings[1:]), verdict.undecided)
    return verdict
