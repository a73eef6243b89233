"""Collects what `shoal try` learns, and keeps one finding for each cause."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from shoal.trial.evidence.sites import CallSite
from shoal.trial.findings import CallProfile, NotTested, TryFinding
from shoal.trial.judge.conclusions import Judgement, Measured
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
        """Return the finding with this id, if it has been reported."""
        return next((found for found in self.result.findings if found.id == finding), None)

    def add_findings(self, judgement: Judgement) -> None:
        """Record the findings of an experiment, which may not be over."""
        name = judgement.row.name
        for confirmed in judgement.confirmed:
            experiments = [name, *confirmed.earlier, name] if confirmed.earlier else [name]
            self.add_finding(replace(confirmed.finding, experiment=name), experiments)

    def add_conclusions(self, judgement: Judgement) -> None:
        """Record the findings, gaps and measurements of an experiment."""
        self.add_findings(judgement)
        self.add_gaps(replace(gap, experiment=judgement.row.name) for gap in judgement.gaps)
        self.add_measurements(judgement.measurements)

    def add_finding(self, finding: TryFinding, experiments: Sequence[str]) -> None:
        """Record a finding and show it, unless its cause is known."""
        if self.known(finding.id):
            return
        finding = replace(
            finding,
            is_accepted=finding.id in self._options.accepted,
            fails_run=fails_run(finding, self._options),
            found_s=round(self.elapsed_s, 1),
        )
        self.reproductions[finding.id] = tuple(experiments)
        self.update(findings=(*self.result.findings, finding))
        self._progress.on_finding(finding)

    def add_row(self, row: ExperimentResultRow, left_s: float = 0.0) -> None:
        """Record the result of an experiment, and show it with the estimated time of the others."""
        findings = [finding for finding in self.result.findings if finding.id in row.findings]
        is_bad = any(finding.fails_run for finding in findings)
        if self._options.fail_on == "fails" and not any(finding.is_accepted for finding in findings):
            is_bad |= row.effect not in ("unaffected", "undecided")
        row = replace(row, is_bad=is_bad)
        if is_bad or row.findings:
            self.named_files.keep(row.output)
        rows = sorted((*self.result.rows, row), key=lambda other: self._positions.get(other.name, math.inf))
        self.update(rows=tuple(rows))
        self.take_off_plan(row.name)
        self._progress.on_experiment_finished(
            row, len(self.result.left_out), min(left_s, self._options.budget_s - self.elapsed_s)
        )

    def withdraw_row(self, name: str) -> None:
        """Record that an experiment must be made again."""
        rows = tuple(row for row in self.result.rows if row.name != name)
        self.update(rows=rows, left_out=(*self.result.left_out, name))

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
