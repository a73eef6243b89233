"""Builds the report of a scenario's run, for `shoal play` and `shoal sim`."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from shoal.cli.kept_seeds import KeptSeeds
from shoal.cli.results import Report
from shoal.engines.search.seeds import SeedSearch
from shoal.node.model.gaps import Gap
from shoal.report.data_folders import write_damaged_folders
from shoal.report.folder import write_lines, write_run_folder
from shoal.report.junit import junit
from shoal.report.operator import operator_lines
from shoal.report.summary import summary
from shoal.scenario.results.gaps import doubts_from
from shoal.scenario.results.outcomes import SHOAL_IS_SOUND
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.system.masking.private_folder import PrivateFolder
from shoal.testbed.transcript import ContainerLogGap, ContainerOutput
lazy from shoal.report.run_page import run_page_data
lazy from shoal.web.document import encode_initial_state, page_html
lazy from shoal.web.runs import RunRecording

NOT_RECORDED = ContainerOutput(
    gaps=(ContainerLogGap("", "Shoal was interrupted before it had recorded them"),)
)


type GapsOfRun = Callable[[Result], Sequence[Gap]]
"""Returns what the survey of a Compose project has left out of a run, or has changed for it."""


def no_gaps(_: Result) -> Sequence[Gap]:
    """Return the gaps of a scenario that the user has given."""
    return ()


def with_gaps(result: Result, gaps: Sequence[Gap]) -> Result:
    """Return a run's result with the gaps that the command has met before it."""
    if not gaps:
        return result
    return result.with_further_outcome(SHOAL_IS_SOUND.judged(doubts_from(gaps)))


def scenario_report(
    scenario: Scenario,
    result: Result,
    replay_command: Callable[[Result], str],
    recording: RunRecording | None,
    search: SeedSearch[Result] | None,
    seeds: KeptSeeds | None = None,
) -> Report:
    """Return the report of a run. If a ``search`` has chosen the run, it includes the other failures."""
    again = "" if search and search.gaps else replay_command(result)  # no single seed shows those
    result = with_gaps(result, search.gaps if search else ())

    def as_json() -> dict[str, Any]:
        fields = result.as_json() | {"summary": operator_lines(result)}
        if search is not None:
            fields["search"] = search.as_json(replay_command)
        return fields

    def as_html() -> str:
        recorded = recording or RunRecording()
        about = run_page_data(scenario, result, again, recorded.origin)
        return page_html(encode_initial_state(about, recorded.journal))

    def keep(folder: Path, private: PrivateFolder) -> None:
        printed = recording.printed if recording else NOT_RECORDED
        write_run_folder(folder, scenario, result, printed, again, private=private)
        if seeds is not None:
            seeds.write_tables(folder, result)
        if recording and (lines := list(write_damaged_folders(folder, result, recording.copies, private))):
            write_lines(folder / "data.txt", lines)

    shown = result
    if result.world == "live" and search is None:  # its events have just been printed as they happened
        shown = replace(result, story=())
    *lines, last_line = summary(scenario, shown, "" if result.passed else again)
    if search is not None and search.run_count:  # its summary has just been printed
        opening = search.opening_lines() if not result.passed else operator_lines(result)
        lines = [line for line in lines if line not in opening]
    other_failures = search.other_failures if search else []
    return Report(
        verdict=result.verdict,
        summary=["", *lines],
        last_line=last_line,
        json=as_json,
        junit=lambda: junit([result, *other_failures]),
        html=as_html,
        keep=keep,
    )
