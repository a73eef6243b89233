"""Collects what `shoal try` learns, and keeps one finding for each cause."""

import math
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from shoal.system.masking.known import known_secrets
from shoal.trial.evidence.sites import CallSite
from shoal.trial.findings import CallProfile, NotTested, TryFinding, Unexplained
from shoal.trial.judge.conclusions import Judgement, Measured, OpenQuestion
from shoal.trial.judge.ids import broad_id, is_covered
from shoal.trial.judge.kinds import fails_run
from shoal.trial.named_files import NamedFiles
from shoal.trial.options import ExperimentProgressListener, TryCommandOptions
from shoal.trial.result import ExperimentResultRow, TryCommandResult


class ResultRecorder:
    """Holds the result so far, which is valid at any moment, so that an interrupt loses nothing."""

    def __init__(
        self,
        title: str,
        options: TryCommandOptions,
        progress: ExperimentProgressListener,
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        self._options, self._progress, self.now = options, progress, now
        self.result = TryCommandResult(title=title, command=options.command)
        self.reproductions: dict[str, tuple[str, ...]] = {}
        """The names of the experiments that lead to each finding, by its id."""
        self.named_files = NamedFiles(options.folder)
        self._began = now()
        self._positions: dict[str, int] = {}
        self._rows: list[ExperimentResultRow] = []
        """The rows as their own experiments have left them, before unexplained harm makes them undecided."""
        self._questions: list[OpenQuestion] = []

    @property
    def elapsed_s(self) -> float:
        """The seconds since the command began its work."""
        return self.now() - self._began

    def update(self, **fields: Any) -> None:
        """Replace fields of the result."""
        self.result = replace(self.result, **fields)

    def add_notes(self, *notes: str) -> None:
        """Add remarks for the user, skipping duplicates."""
        self.update(notes=tuple(dict.fromkeys((*self.result.notes, *notes))))

    def add_gaps(self, gaps: Iterable[NotTested]) -> None:
        """Record what was not tested, skipping duplicates."""
        unique: dict[tuple[str, str], NotTested] = {}
        for gap in (*self.result.not_tested, *gaps):
            unique.setdefault((gap.what, gap.because), gap)
        self.update(not_tested=tuple(unique.values()))

    def set_plan(self, names: Sequence[str]) -> None:
        """Take the names of the planned experiments. Rows keep that order, whichever copy finishes first."""
        self._positions = {name: number for number, name in enumerate(names)}
        self.update(left_out=tuple(names))

    def known(self, finding: str) -> TryFinding | None:
        """Return the first reported finding that an exact or a broad id covers."""
        return next((found for found in self.result.findings if is_covered(found.id, [finding])), None)

    def explain_accepted_ids(self) -> None:
        """Note each accepted id that covers nothing in a complete run, or that covers several findings."""
        reported = [found.id for found in self.result.findings] + [
            seen.id for seen in self.result.unexplained
        ]
        for accepted in self._options.accepted:
            covered = [exact for exact in reported if is_covered(exact, [accepted])]
            if len(covered) > 1:
                self.add_notes(f"{accepted} covers {len(covered)} findings: {', '.join(covered)}")
            elif not (covered or self.result.stopped):
                self.add_notes(f"{accepted} is accepted, but this run has not found it")

    def add_findings(self, judgement: Judgement) -> None:
        """Record the findings of an experiment, which may not be over."""
        name = judgement.row.name
        for confirmed in judgement.confirmed:
            experiments = [name, *confirmed.earlier, name] if confirmed.earlier else [name]
            self.add_finding(replace(confirmed.finding, experiment=name), experiments)

    def add_harm(self, judgement: Judgement) -> None:
        """Record the findings and the unexplained harm of an attempt. A later attempt takes none back."""
        self.add_findings(judgement)
        for question in judgement.questions:
            known_secrets.add_public_id(question.seen.id)
            seen = replace(
                question.seen,
                experiment=judgement.row.name,
                is_accepted=is_covered(question.seen.id, self._options.accepted),
            )
            self._questions.append(OpenQuestion(seen, question.is_explained_by))
            self.named_files.keep(seen.output)
        self._publish_rows_and_questions()

    def add_conclusions(self, judgement: Judgement) -> None:
        """Record the findings, harm, gaps and measurements of an experiment."""
        self.add_harm(judgement)
        self.add_gaps(replace(gap, experiment=judgement.row.name) for gap in judgement.gaps)
        self.add_measurements(judgement.measurements)

    def add_finding(self, finding: TryFinding, experiments: Sequence[str]) -> None:
        """Record a finding and show it, unless its cause is known."""
        if finding.id in self.reproductions:
            return
        finding = replace(
            finding,
            is_accepted=is_covered(finding.id, self._options.accepted),
            fails_run=fails_run(finding, self._options),
            found_s=round(self.elapsed_s, 1),
        )
        known_secrets.add_public_id(finding.id)
        known_secrets.add_public_id(broad_id(finding.id))
        self.reproductions[finding.id] = tuple(experiments)
        self.update(findings=(*self.result.findings, finding))
        self._publish_rows_and_questions()
        self._progress.on_finding(finding)

    def add_row(self, row: ExperimentResultRow, left_s: float = 0.0) -> None:
        """Record the result of an experiment, and show it with the estimated time of the others."""
        findings = [finding for finding in self.result.findings if finding.id in row.findings]
        is_bad = any(finding.fails_run for finding in findings)
        if self._options.fail_on == "fails" and not any(finding.is_accepted for finding in findings):
            is_bad |= row.effect not in ("unaffected", "recovers", "not checked", "undecided")
        row = replace(row, is_bad=is_bad)
        if is_bad or row.findings:
            self.named_files.keep(row.output)
        self._rows.append(row)
        self._publish_rows_and_questions()
        self.take_off_plan(row.name)
        self._progress.on_experiment_finished(
            self._with_open_questions(row),
            len(self.result.left_out),
            min(left_s, self._options.budget_s - self.elapsed_s),
        )

    def _publish_rows_and_questions(self) -> None:
        """Drop the harm that a finding has explained by now, and publish the rest with the rows."""
        findings = self.result.findings
        self._questions = [one for one in self._questions if not any(map(one.is_explained_by, findings))]
        first_of_id: dict[str, Unexplained] = {}
        for question in self._questions:
            first_of_id.setdefault(question.seen.id, question.seen)
        rows = sorted(self._rows, key=lambda row: self._positions.get(row.name, math.inf))
        self.update(rows=tuple(map(self._with_open_questions, rows)), unexplained=tuple(first_of_id.values()))

    def _with_open_questions(self, row: ExperimentResultRow) -> ExperimentResultRow:
        own = [question.seen for question in self._questions if question.seen.experiment == row.name]
        reasons = tuple(dict.fromkeys([*(seen.summary for seen in own), *row.reasons]))
        if ids := tuple(dict.fromkeys(seen.id for seen in own if not seen.is_accepted)):
            return replace(row, effect="undecided", reasons=reasons, unexplained=ids)
        return replace(row, reasons=reasons)

    def withdraw_row(self, name: str) -> None:
        """Record that an experiment must be made again."""
        self._rows = [row for row in self._rows if row.name != name]
        self._publish_rows_and_questions()
        self.update(left_out=(*self.result.left_out, name))

    def take_off_plan(self, name: str) -> None:
        """Record that a planned experiment is done or needless."""
        self.update(left_out=tuple(other for other in self.result.left_out if other != name))

    def add_measurements(self, measurements: Iterable[Measured]) -> None:
        """Add measurements to the lines of their kinds of call. One without values only creates its line."""
        profiles = {(profile.caller, profile.callee, profile.kind): profile for profile in self.result.calls}
        for measured in measurements:
            site, (caller, callee) = measured.site, measured.site.link
            blank = CallProfile(caller=caller, callee=callee, protocol=site.protocol.value, kind=site.kind)
            key = caller, callee, site.kind
            profiles[key] = _with_measurement(profiles.get(key, blank), site, measured.values)
        self.update(calls=tuple(profiles.values()))


def _with_measurement(profile: CallProfile, site: CallSite, measured: Mapping[str, Any]) -> CallProfile:
    new = {name: value for name, value in measured.items() if getattr(profile, name) is None}
    if (measured.get("retries") or 0) > (profile.retries or 0):  # it retries only after some errors
        new |= {name: measured[name] for name in ("retries", "retry_pause_s")}
    if measured.get("is_optional") is False:  # it is optional only if it is so at every place
        new["is_optional"] = False
    return replace(profile, is_write=profile.is_write or (site.is_write and bool(site.kind)), **new)
