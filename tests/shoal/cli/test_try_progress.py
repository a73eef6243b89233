"""The progress lines of `shoal try`."""

from shoal.cli.try_runs import terminal_progress
from shoal.trial.judge.kinds import new_finding
from shoal.trial.result import ExperimentResultRow


def test_lines_count_upward_in_whichever_order_experiments_finish(capsys):
    first, second = (ExperimentResultRow(service=name, fault="kill", effect="unaffected") for name in "ab")
    printer = terminal_progress()
    printer.on_experiment_started(first.name)
    printer.on_experiment_started(second.name)
    printer.on_experiment_finished(second, 1, 22)
    printer.on_experiment_finished(first, 0, 0)
    assert capsys.readouterr().err.splitlines() == [
        "[1/2, about 20 s left] b: kill: unaffected",
        "[2/2] a: kill: unaffected",
    ]


def test_a_warning_about_the_same_default_is_shown_once(capsys):
    printer = terminal_progress()
    for kind in ("no-timeout", "unsafe-retry"):
        for service in ("web", "api"):
            printer.on_finding(new_finding(kind, service, service, "db"))
    assert capsys.readouterr().err.split() == ["warning", "web", "ERROR", "web", "ERROR", "api"]
