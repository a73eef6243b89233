"""Makes a live run independent of the machine's load, or cuts the plan of `shoal try` short.

Shoal discounts what it finds on a busy machine, so beside other tests a live run may be undecided where a
test expects a finding. With the marker `ignores_load`, the finding counts in either case. Only tests on
virtual time, and the few that run alone, check when a finding is discounted.

With the marker `experiments("db: kill", "*: answer 503 *")`, `shoal try` makes only the matching experiments.

Both markers act on `warm_shoal()` and on the `shoal` of PATH, but not on `python -m shoal`. The first also
acts on the test's own process.
"""

import fnmatch
import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from unittest import mock

import pytest

from shoal.runs.checks.parties import FailureCauseClassifier
from tests.support import warm_command
lazy from shoal.trial import runner

SCRIPT = """#!{python}
import sys
sys.path.append({root!r})
from tests.support.patched_command import patch
sys.path.pop()
patch(ignores_load={ignores_load}, experiments={experiments!r})
from shoal.cli.main import main
if __name__ == "__main__":
    sys.exit(main())
"""


def _counting_all_findings() -> AbstractContextManager[object]:
    return mock.patch.object(FailureCauseClassifier, "slowdown_that_explains", return_value=None)


def patch(*, ignores_load: bool, experiments: Sequence[str]) -> None:
    """Patch the process of a command, for the rest of its life."""
    if ignores_load:
        _counting_all_findings().__enter__()
    if experiments:
        plan_all = runner.plan_experiments

        def plan_some(*arguments):
            plan = plan_all(*arguments)
            names = [experiment.name for experiment in plan.experiments]
            assert all(fnmatch.filter(names, pattern) for pattern in experiments), names
            chosen = {name for pattern in experiments for name in fnmatch.filter(names, pattern)}
            plan.experiments = [experiment for experiment in plan.experiments if experiment.name in chosen]
            return plan

        runner.plan_experiments = plan_some


@pytest.fixture(autouse=True)
def _patched_command(request: pytest.FixtureRequest) -> Iterator[None]:
    """Put the patched command in the place of `shoal`, if the test has one of the markers."""
    ignores_load = request.node.get_closest_marker("ignores_load") is not None
    experiments = request.node.get_closest_marker("experiments")
    if not (ignores_load or experiments):
        yield
        return
    folders = request.getfixturevalue("tmp_path_factory")
    script, command = (folders.mktemp(name) / "shoal" for name in ("script", "command"))
    script.write_text(
        SCRIPT.format(
            python=sys.executable,
            root=str(Path(__file__).parents[2]),
            ignores_load=ignores_load,
            experiments=experiments.args if experiments else (),
        )
    )
    script.chmod(0o755)
    warm_command.write_client(command, str(Path(warm_command.warm_shoal()).with_name("socket")), script)
    with (
        pytest.MonkeyPatch.context() as variables,
        _counting_all_findings() if ignores_load else nullcontext(),
    ):
        variables.setenv(warm_command.VARIABLE, str(command))
        variables.setenv("PATH", str(command.parent), prepend=os.pathsep)
        yield
