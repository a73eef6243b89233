"""The planner blames a fault only for what it does from a fresh start. The application here is a model."""

from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace

from shoal.report.experiment_formats import as_json, as_junit
from shoal.report.experiment_table import try_report_lines
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.planner import planner
from shoal.scenario.planner.baseline import FaultFreeBaseline
from shoal.scenario.planner.layout import scenario_for_compose_project
from shoal.scenario.planner.trial import consecutive_passes_needed, error_exits_since
from shoal.scenario.results.experiments import TESTS, CallGraphEdge, ExperimentResultRow, TryCommandResult
from shoal.scenario.worlds.exits import ProgramExit

MODEL = {"name": "app", "services": {"db": {"image": "alpine"}, "web": {"image": "alpine"}}}
LINKS = (CallGraphEdge(caller=TESTS, callee="web"),)


@pytest.fixture
def tried(monkeypatch):
    """Try an application whose ``effect`` follows from the faults since its start."""

    async def run(effect, links=LINKS, good_runs=99, silent="", **options):
        @asynccontextmanager
        async def start():
            async def test(*_):
                stage.passes += 1
                return Mock(problem="the table is full" if stage.passes > good_runs else "", output="")

            stage = Mock(history=[], passes=3, run_tests=test)
            yield stage

        def trial(stage, _baseline, experiment, settle_s, _is_brief):
            stage.history.append(experiment.blank_result_row.name)
            row = replace(
                experiment.blank_result_row, effect=effect(stage.history) or "unaffected", reasons=("seen",)
            )
            row = replace(row, silent_callers=("web",) if row.name == silent else ())
            play, steps = AsyncMock(return_value=row), Mock(return_value=[experiment.step])
            return Mock(
                run_experiment=play,
                reproducing_steps=steps,
                infrastructure_failure_causes=tuple,
                test_run_count=2,
                settle_s=settle_s,
            )

        monkeypatch.setattr(planner, "FaultExperimentTrial", trial)
        monkeypatch.setattr(planner, "wait_until_tests_pass", AsyncMock())
        monkeypatch.setattr(
            planner,
            "measure_baseline",
            AsyncMock(return_value=FaultFreeBaseline({}, 1, {}, links, set(), set(), ())),
        )
        scenario = scenario_for_compose_project(MODEL, [Path("compose.yaml")])
        made = planner.FaultExperimentRunner(
            scenario,
            DeployableComposeProject.from_compose_model(MODEL, scenario),
            planner.TryCommandOptions(command=("t",), **options),
            Mock(),
        )
        await made.run(start)
        return made.result, {name: len(scenario.timeline) for name, scenario in made.scenarios.items()}

    return run


async def test_damage_does_not_reach_the_next_row(tried):
    result, bad = await tried(lambda faults: "db: kill" in faults and "stays broken")
    assert bad == {"db: kill": 1}
    assert [row.effect for row in result.rows].count("unaffected") == 5
    assert list(try_report_lines(result))[-1].startswith("FAILED: 1 of 6 experiments")
    assert 'tests="6" failures="1" errors="0"' in as_junit(result)
    assert "<system-out>unaffected" in as_junit(result)


async def test_neither_does_damage_that_a_failover_hides(tried):
    result, _ = await tried(lambda faults: "db: kill" in faults[:-1] and "fails meanwhile", silent="db: kill")
    assert {row.effect for row in result.rows} == {"unaffected"}
    printed = list(try_report_lines(result))
    assert "  the tests pass, but web has not called db again since the fault" in printed
    assert printed[-1].endswith("; a service was not called again after 1")


async def test_a_row_that_a_fresh_start_does_not_confirm_is_undecided(tried):
    result, bad = await tried(lambda faults: faults == ["db: freeze", "db: kill"] and "stays broken")
    assert (bad, as_json(result)["verdict"], result.rows[1].effect) == ({}, "undecided", "undecided")


async def test_a_leak_is_confirmed_by_repeating_its_fault(tried):
    _, bad = await tried(lambda faults: len(faults) >= 5 and "stays broken")
    assert bad == {"web: kill": 5}


async def test_data_that_the_tests_pile_up_is_no_leak(tried):
    result, bad = await tried(lambda faults: len(faults) >= 3 and "stays broken", good_runs=6)
    assert (bad, result.verdict.word) == ({}, "undecided")
    assert "the table is full" in result.stopped


@pytest.mark.parametrize(
    ("fail_on", "expected"),
    [("broken", []), ("hangs", ["db: freeze"]), ("fails", ["db: freeze", "web: freeze"])],
)
async def test_stricter_runs(tried, fail_on, expected):
    _, bad = await tried(lambda faults: "freeze" in faults[-1] and "hangs meanwhile", fail_on=fail_on)
    assert list(bad) == expected


@pytest.mark.parametrize("fail_on", ["broken", "hangs", "fails"])
async def test_a_crash_fails_the_run_at_every_level(tried, fail_on):
    result, bad = await tried(lambda faults: faults[-1] == "db: kill" and "crashes", fail_on=fail_on)
    assert (list(bad), result.verdict.word) == (["db: kill"], "failed")


async def test_a_spent_budget_is_no_pass(tried):
    result, _ = await tried(lambda _: "", budget_s=1)
    assert result.verdict.exit_code == 3
    assert "  db: freeze, kill, lose host" in try_report_lines(result)
    assert 'errors="1" skipped="6"' in as_junit(result)


async def test_tests_that_never_reach_the_project_are_no_pass(tried):
    result, _ = await tried(lambda _: "", links=())
    assert "have not reached a published port" in result.verdict.undecided[0]


def test_the_table_names_a_container_that_exits_and_comes_back():
    api = Mock(
        container="api", exits=[ProgramExit(0, 1, 1, "not ready"), ProgramExit(1, 6, 1, "Error: ECONNRESET")]
    )
    killed = Mock(container="db", exits=[ProgramExit(0, 5, 137, is_stopped=True)])
    row = ExperimentResultRow(
        service="db", fault="kill", effect="unaffected", exits=error_exits_since([api, killed], 5)
    )
    printed = "\n".join(try_report_lines(TryCommandResult(title="app", command=("t",), rows=(row,))))
    assert "unaffected; api exited" in printed
    assert 'api, first under "db: kill": Error: ECONNRESET' in printed


@pytest.mark.parametrize(
    ("results", "took_s", "needed"), [("", 0.01, 8), ("", 5, 1), ("FF", 5, 2), ("F.F", 5, 8)]
)
def test_quick_tests_and_relapses_need_a_longer_series(results, took_s, needed):
    assert (
        consecutive_passes_needed([Mock(problem=result.strip(".")) for result in results], took_s) == needed
    )
