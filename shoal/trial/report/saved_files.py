"""Saves what `shoal try` leaves for the user: a scenario for each finding, and the files that tests name."""

import os
import re
import shlex
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from shoal.scenario.files.node_settings import local_settings
from shoal.scenario.schema.model import Scenario, is_local_exec_step
from shoal.scenario.schema.saved_finding import ANY_FAILURE, SavedFinding
from shoal.system.advice.suggestions import suggested_command
from shoal.system.masking.known import REFERENCE, known_secrets
from shoal.system.masking.private_folder import PrivateFolder
from shoal.trial.judge.ids import broad_id
from shoal.trial.result import TryCommandResult
from shoal.trial.runner import ExperimentRunner
from shoal.trial.saved import scenario_of_finding

FILES_FOLDER = "shoal-try-files"
"""It lies beside the scenarios, which CI jobs publish, because a picture or a video can show a secret."""

WriteScenario = Callable[[Scenario, Path], Path | None]
"""Returns the path of the written file, or None if it cannot be written."""


@dataclass(slots=True)
class FindingFiles:
    """Writes into ``folder``. ``assignments`` set the variables that the project needs, in a shell."""

    runner: ExperimentRunner
    folder: Path
    write: WriteScenario
    assignments: Sequence[str]
    local_images: bool

    def save(self) -> TryCommandResult:
        """Save all files, and return the result that names them."""
        self._save_named_files()
        return self._with_saved_scenarios(self.runner.recorder.result)

    def _save_named_files(self) -> None:
        recorder, folder = self.runner.recorder, self.folder.parent / FILES_FOLDER
        outputs = [(row.name, row.output) for row in recorder.result.rows if row.is_bad or row.findings]
        outputs += [(seen.experiment, seen.output) for seen in recorder.result.unexplained]
        private = PrivateFolder(folder)
        for name, output in outputs:
            target = folder / _as_file_name(known_secrets.mask_text(name))
            recorder.add_notes(*recorder.named_files.save_lost(output, target, private))
        recorder.add_notes(*private.notes())

    def _with_saved_scenarios(self, result: TryCommandResult) -> TryCommandResult:
        files, counts = {}, Counter(broad_id(found.id) for found in result.findings)
        for found in result.findings:
            experiments = self.runner.recorder.reproductions[found.id]
            saved = SavedFinding(
                kind=found.kind, service=found.service, callee=found.callee, experiments=experiments
            )
            name = broad_id(found.id) if counts[broad_id(found.id)] == 1 else found.id
            files[found.id] = self._save_scenario(saved, name)
        failing = {found.id for found in result.findings if found.fails_run}
        rows = []
        for row in result.rows:
            file = next((files[name] for name in row.findings if name in failing), None)
            if row.is_bad and file is None:
                saved = SavedFinding(kind=ANY_FAILURE, service=row.service, experiments=(row.name,))
                file = self._save_scenario(saved, known_secrets.mask_text(row.name))
            rows.append(replace(row, **(file or {})))
        findings = tuple(replace(found, **files[found.id]) for found in result.findings)
        return replace(result, rows=tuple(rows), findings=findings)

    def _save_scenario(self, finding: SavedFinding, name: str) -> dict[str, str]:
        """Save the scenario of a finding, and return the fields `scenario` and `again` if that has worked."""
        runner, tester = self.runner, self.runner.options.tester
        container = next(iter(runner.project.containers_of(tester))) if tester else ""
        title = f"{runner.scenario.title}, {name}"
        scenario = scenario_of_finding(runner.scenario, runner.options, finding, title, container)
        file = self.write(scenario, self.folder / f"{_as_file_name(name)}.yaml")
        if file is None:
            return {}
        text = file.read_text("utf-8")
        referenced = os.environ.keys() & {reference["name"] for reference in REFERENCE.finditer(text)}
        assignments = sorted({*self.assignments, *map(known_secrets.shell_assignment, referenced)})
        is_local = any(map(is_local_exec_step, scenario.timeline)) or local_settings(scenario.settings)
        flags = " --allow-local" if is_local else ""
        if not self.local_images:
            flags += " --no-local-images"
        play = suggested_command(f"play {shlex.quote(str(file))}{flags}")
        return {"scenario": str(file), "again": " ".join([*assignments, play])}


def _as_file_name(name: str) -> str:
    return "-".join(re.findall(r"[\w.-]+", name.replace("->", "to")))
