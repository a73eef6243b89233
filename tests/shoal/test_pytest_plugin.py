"""The pytest plugin, as somebody sees it who has Shoal installed: with tests of swarms, and without."""

import sys
import textwrap

import pytest

pytest_plugins = ["pytester"]

ONE_SEED_FAILS = """
    import pytest

    @pytest.mark.swarm(nodes=2)
    def test_luck(swarm):
        swarm.run("web", "python", "-c", "print('hello from seed')", image="python")
        swarm.sleep(1)
        assert swarm.seed != 4
"""


@pytest.fixture(autouse=True)
def _quiet(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    """Another plugin of this project's tests warns of its own default."""
    for blocked in ("node", "kvstore"):  # pytest 8 cannot start beside the None of tests/conftest.py
        monkeypatch.delitem(sys.modules, blocked, raising=False)
    pytester.makeini("[pytest]\nasyncio_default_fixture_loop_scope = function")


@pytest.mark.long
def test_a_failure_has_its_seed_its_story_and_its_command(pytester: pytest.Pytester) -> None:
    file = pytester.makepyfile(ONE_SEED_FAILS)
    told = pytester.runpytest("--seeds", "3-5", "--strict-markers")
    told.assert_outcomes(passed=2, failed=1)
    told.stdout.fnmatch_lines(
        [
            "*what happened with seed 4*",
            "* s  test  node-1: docker run --name web python",
            "* s  web   hello from seed",
            f"Play it again: pytest {file.name}::test_luck --shoal-seeds 4-4",
        ]
    )
    again = pytester.runpytest(f"{file.name}::test_luck", "--shoal-seeds", "4-4")
    again.assert_outcomes(failed=1)


def test_the_command_starts_where_pytest_was_started(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    (pytester.mkdir("tests") / "test_it.py").write_text(
        "import pytest\n"
        "class TestSwarm:\n"
        "    @pytest.mark.swarm(nodes=1)\n"
        "    @pytest.mark.parametrize('size', [7])\n"
        "    def test_size(self, swarm, size):\n"
        "        assert not size\n"
    )
    monkeypatch.chdir(pytester.path / "tests")
    told = pytester.runpytest("--seeds=2-2")
    told.stdout.fnmatch_lines(
        ["Play it again: pytest 'test_it.py::TestSwarm::test_size[[]*]' --shoal-seeds 2-2"]
    )


@pytest.mark.parametrize(
    ("text", "played"),
    [("2", [0, 1]), ("7-7", [7]), ("0-2", [0, 1, 2]), ("3,8,1-2", [3, 8, 1, 2]), ("5,4-6", [5, 4, 6])],
)
def test_seeds_have_several_forms(pytester: pytest.Pytester, text: str, played: list[int]) -> None:
    pytester.makepyfile("def test_seed(swarm_seed): print('seed', swarm_seed)")
    told = pytester.runpytest("--seeds", text, "-s")
    told.assert_outcomes(passed=len(played))
    told.stdout.fnmatch_lines([f"*seed {seed}*" for seed in played])


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("x", '"x" is no seed'),
        ("9-1", "the smaller number comes first"),
        ("0-999999", "at most 100,000 seeds"),
    ],
)
def test_wrong_seeds_are_refused(pytester: pytest.Pytester, text: str, reason: str) -> None:
    pytester.makepyfile("def test_seed(swarm_seed): ...")
    told = pytester.runpytest("--seeds", text)
    assert told.ret == pytest.ExitCode.USAGE_ERROR
    told.stderr.fnmatch_lines([f"*--seeds: *{reason}*"])


@pytest.mark.long
def test_a_debugger_finds_the_world_standing_still(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(ONE_SEED_FAILS)
    commands = b"""\
p swarm.now
p swarm.containers["web"].logs[0].text
p swarm.containers["web"].status
p swarm.now
quit
"""
    told = pytester.run(sys.executable, "-m", "pytest", "--seeds=4-4", "--pdb", stdin=commands)
    told.stdout.fnmatch_lines(
        ["*what happened with seed 4*", "(Pdb) 1.*", "(Pdb) 'hello from seed'", "(Pdb) 'exited'", "(Pdb) 1.*"]
    )


def test_an_error_shows_only_lines_of_the_test(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("def test_web(swarm):\n    swarm.run('web', imgae='python')\n")
    told = pytester.runpytest()
    told.stdout.fnmatch_lines([">*swarm.run(*", 'E*did you mean "image"?'])
    told.stdout.no_fnmatch_line("*session.py*")


@pytest.mark.long
def test_an_asynchronous_test_is_told_to_be_a_plain_one(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import pytest

        @pytest.mark.asyncio
        @pytest.mark.swarm(nodes=1)
        async def test_web(swarm):
            swarm.run("web")
        """
    )
    told = pytester.runpytest_subprocess()
    told.assert_outcomes(failed=1)
    told.stdout.fnmatch_lines(["*a swarm does not work inside async functions*a plain function with def*"])


@pytest.mark.long
def test_several_processes_share_the_seeds(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(ONE_SEED_FAILS)
    told = pytester.runpytest_subprocess("--seeds", "2-4", "-n", "2")
    told.assert_outcomes(passed=2, failed=1)
    told.stdout.fnmatch_lines(
        ["* s  web   hello from seed", "Play it again: pytest *::test_luck --shoal-seeds 4-4"]
    )


# -- those who have Shoal, and do not want it here ------------------------------------------------


def test_a_fixture_of_the_same_name_is_the_users(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import pytest

        @pytest.fixture
        def swarm():
            return "bees"

        def test_bees(swarm):
            assert swarm == "flies"
        """
    )
    told = pytester.runpytest("--seeds", "0-9")
    told.assert_outcomes(failed=1)
    told.stdout.no_fnmatch_line("*what happened*")


def test_options_of_the_same_names_are_the_users(pytester: pytest.Pytester) -> None:
    pytester.makeconftest(
        """
        def pytest_addoption(parser):
            parser.addoption("--seeds", type=int)
            parser.addoption("--live")
        """
    )
    pytester.makepyfile(
        """
        import pytest

        def test_options(pytestconfig):
            assert pytestconfig.getoption("--seeds") == 5
            assert pytestconfig.getoption("--live") == "x"

        @pytest.mark.swarm(nodes=1)
        def test_swarm(swarm):
            assert (swarm.seed, swarm.is_simulated) == (0, True)
        """
    )
    pytester.runpytest("--seeds", "5", "--live", "x").assert_outcomes(passed=2)


def test_options_of_the_users_test_folder_are_known(pytester: pytest.Pytester) -> None:
    pytester.makeini("[pytest]\ntestpaths = tests\nasyncio_default_fixture_loop_scope = function")
    tests = pytester.mkdir("tests")
    (tests / "conftest.py").write_text("def pytest_addoption(parser): parser.addoption('--colour')")
    (tests / "test_it.py").write_text("def test_seed(swarm_seed): ...")
    pytester.runpytest("--seeds", "0-2", "--colour", "red").assert_outcomes(passed=3)


@pytest.mark.long
def test_other_tests_load_nothing_of_shoal(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import sys

        def test_modules():
            loaded = {name for name in sys.modules if name.partition(".")[0] == "shoal"}
            assert loaded == {"shoal", "shoal.pytest_plugin", "shoal.pytest_workloads"}
        """
    )
    pytester.runpytest_subprocess().assert_outcomes(passed=1)


@pytest.mark.parametrize("folder", [".", "tests/integration"])
@pytest.mark.parametrize(
    ("option", "default"),
    [
        ("'--live', action='store_true'", False),
        ("'--live', choices=['yes', 'no'], default='no'", "no"),
        ("'--seeds', nargs=2, type=int", None),
    ],
)
def test_own_options_of_any_kind_and_in_any_folder(pytester, folder, option, default):
    conftest = f"def pytest_addoption(parser): parser.addoption({option})"
    test = f"def test_it(pytestconfig): assert pytestconfig.getoption({option.split(',')[0]}) == {default!r}"
    pytester.makepyfile(**{f"{folder}/conftest": conftest, f"{folder}/test_it": test})
    pytester.runpytest().assert_outcomes(passed=1)


@pytest.mark.parametrize(("arguments", "seeds"), [((), None), (("--seeds", "0-0"), "0-0")])
def test_a_default_of_getoption_counts_unless_the_option_is_given(pytester, arguments, seeds):
    pytester.makepyfile(f"""
        def test_it(pytestconfig):
            assert pytestconfig.getoption("--seeds", default=None) == {seeds!r}
            assert pytestconfig.getoption("--live", "never") == "never"
            assert (pytestconfig.getoption("--seeds"), pytestconfig.getoption("--live")) == ("0-0", False)
    """)
    pytester.runpytest(*arguments).assert_outcomes(passed=1)


def test_an_option_of_a_late_conftest_is_not_swallowed(pytester):
    conftest = "def pytest_addoption(parser): parser.addoption('--live', action='store_true')"
    pytester.makepyfile(**{"a/b/conftest": conftest, "a/b/test_it": "def test_it(): ..."})
    assert pytester.runpytest("--live").ret == pytest.ExitCode.USAGE_ERROR
    pytester.runpytest("--live", "a/b").assert_outcomes(passed=1)


def test_a_parameter_or_a_fixture_named_swarm_seed_is_the_users(pytester):
    pytester.makepyfile(
        test_marker="""
        import pytest
        @pytest.mark.parametrize("size, swarm_seed", [(1, "a")])
        def test_it(size, swarm_seed): assert swarm_seed == "a"
        """,
        test_fixture="""
        import pytest
        @pytest.fixture
        def swarm_seed(): return "b"
        def test_it(swarm_seed, request): assert (swarm_seed, request.node.name) == ("b", "test_it")
        """,
        test_hook="""
        def pytest_generate_tests(metafunc): metafunc.parametrize("swarm_seed", ["c"])
        def test_it(swarm_seed): assert swarm_seed == "c"
        """,
    )
    pytester.runpytest("--seeds", "0-3").assert_outcomes(passed=3)


@pytest.mark.parametrize("then", ["Verdict((Finding('stale value', 'old', 0),))", "False"])
@pytest.mark.long
def test_an_undecided_verdict_hides_no_later_failure_of_its_assert(pytester, then):
    pytester.makepyfile(f"""
        import contextlib, pytest
        from shoal.judge import Finding, Verdict

        def check(verdict):
            assert verdict

        def test_again_in_one_test():
            with contextlib.suppress(AssertionError):
                check(Verdict(undecided=("unknown",)))
            check(Verdict((Finding("stale value", "old", 0),)))

        @pytest.mark.parametrize("verdict", [Verdict(undecided=("unknown",)), {then}])
        def test_in_two_tests(verdict):
            check(verdict)
    """)
    pytester.runpytest_subprocess().assert_outcomes(failed=2, errors=1)


@pytest.mark.long
def test_a_failed_assert_is_undecided_only_if_its_false_value_is_an_undecided_verdict(pytester):
    undecided = ["unknown", "result.verdict, 'why'", "judge()", "[unknown][0]", "Verdict() and judge()"]
    undecided += ["lost or unknown", "(\n        judge()\n    ), 'why'"]
    undecided += ["all(verdicts)", "all([Verdict(), judge()])", "all([judge() for _ in range(2)])"]
    failed = ["lost", "lost and unknown", "0 and unknown", "result.verdict.findings", "1 == judge()"]
    failed += ["not unknown and result.count", "False, judge()", "all([unknown, lost])"]
    source = textwrap.dedent("""
        from types import SimpleNamespace
        from shoal.judge import Finding, Verdict
        unknown, lost = Verdict(undecided=("unknown",)), Verdict((Finding("lost write", "lost", 0),))
        result = SimpleNamespace(verdict=unknown, count=0)
        verdicts = [Verdict(), unknown]
        def judge(): return unknown
    """)
    for number, asserted in enumerate(undecided + failed):
        source += f"def test_{number}():\n    assert not judge()\n    assert {asserted}\n"
    pytester.makepyfile(source)
    done = pytester.runpytest_subprocess("-v")
    words = [line.split()[1] for line in done.outlines if line.endswith("%]")]
    assert words == ["UNDECIDED"] * len(undecided) + ["FAILED"] * len(failed)


@pytest.mark.parametrize("folder", [".", "a/b"])
def test_the_full_names_work_beside_a_projects_own_options(pytester, folder):
    conftest = "def pytest_addoption(parser): parser.addoption('--seeds'); parser.addoption('--live')"
    tests = """
        def test_seed(swarm_seed): assert swarm_seed in (3, 4)
        def test_own(pytestconfig): assert pytestconfig.getoption("--seeds") is None
    """
    pytester.makepyfile(**{f"{folder}/conftest": conftest, f"{folder}/test_it": tests})
    pytester.runpytest("--shoal-seeds", "3-4").assert_outcomes(passed=3)
    pytester.runpytest("--shoal-seeds=3-4", "--shoal-live", "-k", "test_own").assert_outcomes(passed=1)
    pytester.runpytest("--shoal-seeds", "x").stderr.fnmatch_lines(["*--shoal-seeds: *"])
