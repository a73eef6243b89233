"""Gives tests the fixture ``swarm``, and plays them with many seeds (docs/reference/experiments/testing.md).

    def test_one_leader(swarm): ...           pytest --shoal-seeds 100

pytest loads this plugin wherever Shoal is installed. So it imports the rest of Shoal only when a test uses a
swarm, and options and fixtures of the same name in a project's own conftest.py take precedence.
"""

import os
import re
import shlex
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, suppress
from itertools import pairwise
from typing import TYPE_CHECKING, Any, cast

import pytest

from shoal.pytest_workloads import UnreadFailuresPlugin

# No import here is `lazy`: pytest reads every name of a plugin, which would load Shoal in all projects.
if TYPE_CHECKING:
    from shoal import Swarm
    from shoal.judge.verdict import Line

SEEDS_MAX = 100_000
"""The limit for one pytest run, which creates a test item for every seed during collection."""
DEFAULT_SEEDS = "0-0"
FIXTURE, SEED_FIXTURE = "swarm", "swarm_seed"
GROUP = "shoal"
ALIASES = {"--seeds": "shoal_seeds", "--live": "shoal_live"}
"""The aliases of --shoal-seeds and --shoal-live, and the names under which pytest stores their values."""
SET_BY_FULL_NAME = pytest.StashKey[set[str]]()
"""The aliases of the options that the user has given with their full names."""
SWARM = pytest.StashKey["Swarm"]()
"""The swarm of the running test."""
HAS_PASSED = pytest.StashKey[bool]()
PRINTED = pytest.StashKey["list[Line]"]()
"""The output of a simulated test's containers, for comparison with a second run if it fails."""
UNDECIDED = "verdict"
"""The phase of an undecided test. In any phase but "call", pytest and its JUnit report count an error."""
UNDECIDED_EXIT_CODE = 13
"""The exit code if undecided tests are the only problem. The shoal command uses 3, which pytest has taken."""


# -- options --------------------------------------------------------------------------------------


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options --shoal-seeds and --shoal-live."""
    group = parser.getgroup(GROUP, "simulated swarms (the fixture swarm)")
    group.addoption(
        "--shoal-seeds",
        default=DEFAULT_SEEDS,
        metavar="SEEDS",
        help="run each test that uses a swarm once for each seed: a count, or ranges such as 7-7 or 3,20-29",
    )
    group.addoption(
        "--shoal-live",
        action="store_true",
        help="run tests on a live cluster, with real processes and real time, instead of a simulated cluster",
    )


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_load_initial_conftests(
    early_config: pytest.Config, parser: pytest.Parser, args: list[str]
) -> Generator[None]:
    """Add the aliases --seeds and --live, unless the project's conftest.py has options with these names."""
    given_options = {word.partition("=")[0] for word in args}
    early_config.stash[SET_BY_FULL_NAME] = {
        alias for alias in ALIASES if alias.replace("--", "--shoal-") in given_options
    }
    paths = early_config.known_args_namespace.file_or_dir
    for option, value in pairwise(args):
        if option == "--seeds" and value in paths and not os.path.exists(value.partition("::")[0]):
            paths.remove(value)  # pytest took the unknown option's value for a path
    yield
    group = parser.getgroup(GROUP)
    if "--seeds" not in _options_of_other_plugins(parser):
        text = "an alias of --shoal-seeds"
        group.addoption("--seeds", dest="shoal_seeds", default=DEFAULT_SEEDS, metavar="SEEDS", help=text)
    if "--live" not in _options_of_other_plugins(parser):
        text = "an alias of --shoal-live"
        group.addoption("--live", dest="shoal_live", action="store_true", help=text)


def _options_of_other_plugins(parser: pytest.Parser) -> set[str]:
    """Return the command-line options that other plugins and conftest.py files have registered.

    This reads pytest's internals, because parsing a trial command line would run those options' validators.
    """
    groups = [group for group in (parser._anonymous, *parser._groups) if group.name != GROUP]
    return {name for group in groups for option in group.options for name in option.names()}


def _is_given_with_shoal_prefix(config: pytest.Config, alias: str) -> bool:
    """Return whether the user has set an option as --shoal-seeds or --shoal-live, and not by its alias."""
    return alias in config.stash.get(SET_BY_FULL_NAME, ())


def _unregister_option_aliases(parser: pytest.Parser) -> None:
    """Unregister --seeds and --live from argparse, so that a conftest.py loaded later can define them.

    pytest has no public API for removing an option.
    """
    taken = getattr(getattr(parser, "optparser", None), "_option_string_actions", {})
    for name in ALIASES.keys() - _options_of_other_plugins(parser):
        taken.pop(name, None)


def _patch_getoption_defaults(config: pytest.Config) -> None:
    """Patch ``config.getoption`` to return the caller's default if --seeds or --live was not given.

    A project that queries these option names then behaves as it does without Shoal installed.
    """
    getoption = config.getoption

    def wrapper(name: str, *fallback: Any, **named: Any) -> Any:
        has_default = fallback or "default" in named or named.get("skip")
        if name in ALIASES and has_default and name not in _options_of_other_plugins(config._parser):
            is_given = any(word.partition("=")[0] == name for word in config.invocation_params.args)
            if not is_given and (
                getoption(name) in (False, DEFAULT_SEEDS) or _is_given_with_shoal_prefix(config, name)
            ):
                name = f"{name} (not given)"  # unknown to pytest, which then takes the default, or skips
        return getoption(name, *fallback, **named)

    config.getoption = wrapper  # type: ignore[method-assign]


def pytest_collection_finish(session: pytest.Session) -> None:
    """Reject --seeds or --live if Shoal consumed an option that was meant for the project's conftest.py.

    That happens if the conftest.py is loaded only during collection, and no test uses Shoal. Without this
    plugin, pytest would reject the option too.
    """
    config = session.config
    for name in ALIASES.keys() & _options_of_other_plugins(config._parser):
        has_value = config.getoption(ALIASES[name], False) not in (False, DEFAULT_SEEDS)
        is_given = has_value and not _is_given_with_shoal_prefix(config, name)
        if is_given and not any(map(_uses_shoal, session.items)):
            raise pytest.UsageError(f"unrecognized arguments: {name}: name the folder of its conftest.py")


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """Register the `swarm` marker, and the plugins for undecided tests and for failed workloads."""
    _unregister_option_aliases(config._parser)
    _patch_getoption_defaults(config)
    config.pluginmanager.register(_UndecidedExitCodePlugin())
    config.pluginmanager.register(UnreadFailuresPlugin())
    config.addinivalue_line("markers", "swarm(nodes=3, sites=...): the hosts of the fixture swarm")
    if config.getoption("shoal_seeds", DEFAULT_SEEDS) != DEFAULT_SEEDS:
        _selected_seeds(config)  # during collection, a wrong value would be an error of each test file


def _selected_seeds(config: pytest.Config) -> Sequence[int]:
    from shoal.cli.seed_ranges import parse_seeds

    try:
        return parse_seeds(config.getoption("shoal_seeds", DEFAULT_SEEDS), limit=SEEDS_MAX, count_from=0)
    except ValueError as error:
        option = "--shoal-seeds" if _is_given_with_shoal_prefix(config, "--seeds") else "--seeds"
        raise pytest.UsageError(f"{option}: {error}") from None


# -- the fixtures ---------------------------------------------------------------------------------


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Parametrize each test that uses Shoal's fixtures with the seeds from --shoal-seeds.

    A test that replaces these fixtures, or parametrizes ``swarm_seed`` itself, is left unchanged.
    """
    if _uses_shoal(metafunc.definition) and not _is_seed_already_parametrized(metafunc):
        chosen = _selected_seeds(metafunc.config)
        metafunc.parametrize(SEED_FIXTURE, chosen, ids=[f"seed-{seed}" for seed in chosen], indirect=True)


def _uses_shoal(item: pytest.Item) -> bool:
    """Return whether a test uses Shoal's fixture ``swarm`` or ``swarm_seed``.

    A project's unrelated fixture with the same name does not count.
    """
    definitions = getattr(getattr(item, "_fixtureinfo", None), "name2fixturedefs", {})
    for name in (FIXTURE, SEED_FIXTURE):
        for definition in reversed(definitions.get(name, ())):
            if getattr(definition.func, "__module__", "") == __name__:
                return True
            if name not in definition.argnames:  # else it extends the fixture that it overrides
                break
    return False


def _is_seed_already_parametrized(metafunc: pytest.Metafunc) -> bool:
    """Return whether a marker, a fixture or an earlier hook parametrizes ``swarm_seed``."""
    for marker in metafunc.definition.iter_markers("parametrize"):
        names = marker.args[0] if marker.args else marker.kwargs.get("argnames", ())
        if SEED_FIXTURE in (re.split(r"[\s,]+", names) if isinstance(names, str) else names):
            return True
    definitions = metafunc.definition._fixtureinfo.name2fixturedefs.get(SEED_FIXTURE, ())
    if any(definition.params for definition in definitions):
        return True
    return any(SEED_FIXTURE in call.params for call in metafunc._calls)


@pytest.fixture
def swarm_seed(request: pytest.FixtureRequest) -> int:
    """The seed of this run of the test: one of --shoal-seeds."""
    seed: int = request.param
    return seed


@pytest.fixture
def swarm(request: pytest.FixtureRequest, swarm_seed: int) -> Iterator[Swarm]:
    """A simulated swarm of three hosts, or a live cluster with --shoal-live.

    See docs/reference/experiments/testing.md.
    """
    import shoal

    marker = request.node.get_closest_marker(FIXTURE)
    options = dict(marker.kwargs) if marker is not None else {}
    if table := options.get("round_trips"):
        options["round_trips"] = request.path.parent / table
    begin = shoal.live if request.config.getoption("shoal_live", False) else shoal.simulated
    with ExitStack() as opened, begin(seed=swarm_seed, **options) as swarm:
        request.node.stash[SWARM] = swarm
        yield swarm
        del request.node.stash[SWARM]
        if not request.node.stash.get(HAS_PASSED, False):  # teardown would raise the verdict again
            opened.enter_context(suppress(AssertionError, shoal.Undecided))


# -- failures -------------------------------------------------------------------------------------


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """Run a test that has a swarm. If it fails in a simulation, run it again, and compare the two runs."""
    if not _uses_shoal(item):
        return None
    from _pytest.runner import runtestprotocol  # pytest has no public way to run a test twice

    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    reports = runtestprotocol(item, log=False, nextitem=nextitem)
    failed = next((report for report in reports if report.when == "call" and report.failed), None)
    if failed is not None and PRINTED in item.stash and not item.config.getoption("usepdb", False):
        first = item.stash[PRINTED]
        del item.stash[PRINTED]
        runtestprotocol(item, log=False, nextitem=nextitem)
        _report_replay_difference(failed, first, item.stash.get(PRINTED, None))
    if PRINTED in item.stash:
        del item.stash[PRINTED]
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def _report_replay_difference(
    report: pytest.TestReport, first: list[Line], second: list[Line] | None
) -> None:
    from shoal.report.difference import first_difference

    if second is None:
        _add_report_section(
            report, "played again", "The second run ended early, so the two were not compared."
        )
    elif differs := first_difference(first, second):
        _add_report_section(report, "this run does not repeat", differs)
        _with_masked_secrets(report)


class _UndecidedExitCodePlugin:
    """A pytest plugin that counts undecided tests, and sets a special exit code if no other test failed."""

    _undecided = 0

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Turn the failure of an undecided test into an error."""
        if getattr(report, "is_undecided", False):
            report.when = cast("Any", UNDECIDED)
            self._undecided += 1

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Replace exit code 1 with UNDECIDED_EXIT_CODE if all failures are undecided tests."""
        if session.exitstatus == pytest.ExitCode.TESTS_FAILED and 0 < self._undecided == session.testsfailed:
            session.exitstatus = UNDECIDED_EXIT_CODE


def pytest_report_teststatus(report: pytest.TestReport) -> tuple[str, str, str] | None:
    """Show an undecided test as "U" or "UNDECIDED" in pytest's output, and count it as an error."""
    return ("error", "U", "UNDECIDED") if getattr(report, "when", "") == UNDECIDED else None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    """Fail a test unless the verdict of its swarm passes."""
    __tracebackhide__ = True
    try:
        yield
    except AssertionError as error:
        if (swarm := item.stash.get(SWARM, None)) is None:
            raise
        for note in swarm._session.read_lateness():  # the assertion may be about a time
            error.add_note(note)
        if (blamed := swarm._session.as_undecided_if_environment_at_fault(error)) is not error:
            raise blamed from error
        raise
    if (swarm := item.stash.get(SWARM, None)) is not None:
        swarm.finish().require()
        item.stash[HAS_PASSED] = True


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Mark undecided tests. Add the last log lines and a replay command to a failure report."""
    report = yield
    error = call.excinfo.value if call.excinfo else None
    if call.when == "call" and report.failed and _is_undecided(error):
        report.is_undecided = True  # type: ignore[attr-defined]
    swarm = item.stash.get(SWARM, None)
    if swarm is None:
        return _with_masked_secrets(report)
    # pytest-timeout aborts a test with a BaseException, and would not abort a second run.
    if call.when == "call" and swarm.is_simulated and isinstance(error, Exception | None):
        item.stash[PRINTED] = _log_lines_with_test_outcome(swarm, report.outcome)
    if report.failed:
        text = f"{swarm.story()}\n\nPlay it again: {_replay_command(item, swarm)}"
        _add_report_section(report, f"what happened with seed {swarm.seed}", text)
    return _with_masked_secrets(report)


def _is_undecided(error: BaseException | None) -> bool:
    if "shoal.judge.verdict" not in sys.modules:  # the test has not used Shoal
        return False
    from shoal.pytest_undecided import is_undecided

    return is_undecided(error)


def _with_masked_secrets(report: pytest.TestReport) -> pytest.TestReport:
    """Mask the failure and the captured output of a test, once a swarm or a scenario has been used."""
    if (masking := sys.modules.get("shoal.system.masking.known")) is not None:
        mask = masking.known_secrets.mask_text
        report.sections = _mask_strings(report.sections, mask)
        report.longrepr = _mask_strings(report.longrepr, mask)
    return report


def _mask_strings(value: Any, mask: Callable[[str], str]) -> Any:
    """Mask the strings in pytest's tree of a failure, whose structure its summary and JUnit file need."""
    if isinstance(value, str):
        return mask(value)
    if type(value) in (list, tuple):
        return type(value)(_mask_strings(item, mask) for item in value)
    if hasattr(value, "toterminal"):
        vars(value).update({name: _mask_strings(item, mask) for name, item in vars(value).items()})
    return value


def _log_lines_with_test_outcome(swarm: Swarm, outcome: str) -> list[Line]:
    from shoal.judge.verdict import Line

    try:
        lines = [Line(at=line.at, who=line.container, what=line.text) for line in swarm.logs]
    except Exception as error:  # noqa: BLE001 - a cut log or a crash, which the second run should meet, too
        lines = [Line(at=swarm.now, who="test", what=repr(error))]
    return [*lines, Line(at=swarm.now, who="test", what=outcome)]


def _add_report_section(report: pytest.TestReport, title: str, text: str) -> None:
    if (add_section := getattr(report.longrepr, "addsection", None)) is not None:
        add_section(title, text)  # which --pdb shows, too
    else:
        report.sections.append((title, text))


def _replay_command(item: pytest.Item, swarm: Swarm) -> str:
    """Return the command that repeats a test, from the folder where pytest was started."""
    file = os.path.relpath(item.path, item.config.invocation_params.dir)
    _, separator, name = item.nodeid.partition("::")
    test = shlex.quote(f"{file}{separator}{name}".removesuffix(f"[seed-{swarm.seed}]"))
    live = "" if swarm.is_simulated else " --shoal-live"
    return f"pytest {test} --shoal-seeds {swarm.seed}-{swarm.seed}{live}"
