"""What the user pages of the last release show keeps working: their examples run, and their names exist."""

import ast
import doctest
import inspect
import json
import re
import runpy
import shlex
from pathlib import Path

import click
import pytest

import shoal
from shoal.cli.main import shoal as main_command
from shoal.course.loading import load as lab_files
from shoal.node.programs.table import PROGRAMS
from shoal.scenario.files.load import convert_and_validate, read_file
from shoal.scenario.files.located_yaml import parse_yaml
from shoal.scenario.schema.model import Scenario
from tests.promises.releases import LAST_RELEASE, ROOT, check_out

WITHDRAWN: set[str] = set()
"""The words of the manual that have gone on purpose. Each has its upgrade step in the changelog."""
SOURCES = ("shoal", "node", "kvstore")
EXPERIMENTS = "docs/reference/experiments"
SCHEMA = "shoal/scenario/scenario.schema.json"
OBJECTS = {"shoal": shoal, "swarm": shoal.Swarm} | dict.fromkeys(("kv", "client", "server"), shoal.Container)
"""What the variables of the pages stand for."""


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    folder = tmp_path_factory.mktemp("manual")
    return check_out(LAST_RELEASE, folder, "README.md", "docs", "examples", "labs", *SOURCES)


@pytest.fixture
def pages(release, monkeypatch):
    """The text of each user page, by its path. The test runs in the release's folder, as the pages do."""
    monkeypatch.chdir(release)
    files = Path("README.md"), *Path().glob("docs/guides/*.md"), *Path().glob("docs/reference/**/*.md")
    return {str(file): file.read_text() for file in files}


def blocks(languages, *texts):
    return re.findall(rf"^```(?:{languages})\n(.*?)^```$", "\n".join(texts), re.DOTALL | re.MULTILINE)


def code_spans(*texts):
    return re.findall(r"`([^`\n]+)`", "\n".join(texts))


class SameKindOfFinding(doctest.OutputChecker):
    """Compares only the kind of a finding, since its sentence is text for people, which can change."""

    def check_output(self, want, got, optionflags):
        return want.partition(":")[0] == got.partition(":")[0]


@pytest.mark.slow
def test_the_python_sessions_print_what_they_show(pages):
    sessions = {name: text for name, text in pages.items() if ">>> " in text}
    assert len(sessions) >= 3
    for name, text in sessions.items():
        runner = doctest.DocTestRunner(SameKindOfFinding() if name.endswith("histories.md") else None)
        assert runner.run(doctest.DocTestParser().get_doctest(text, {}, name, name, 0)).failed == 0


def test_the_stub_program_answers(pages):
    (program,) = blocks("python", pages[f"{EXPERIMENTS}/simulation.md"])
    try:
        exec(program, {})
        with shoal.simulated(nodes=1) as swarm:
            swarm.create_network("app")
            swarm.run("loud", "shout", "7", network="app")
            assert swarm.run("box", network="app").execute("sh", "-c", "echo hi | nc loud 7").text == "HI\n"
    finally:
        PROGRAMS.pop("shout", None)


@pytest.mark.slow
def test_the_first_test_passes_once_its_server_syncs(pages, tmp_path):
    server, test = blocks("python", pages[f"{EXPERIMENTS}/testing.md"])
    syncing = server.replace("(str(number))\n", "(str(number))\n        os.sync()\n")
    (tmp_path / "tickets.py").write_text(f"import os\n{syncing}")
    (tmp_path / "test_tickets.py").write_text(test)
    with shoal.simulated() as swarm:
        runpy.run_path(str(tmp_path / "test_tickets.py"))["test_no_number_comes_twice"](swarm)


def test_the_calls_that_the_pages_show_fit_the_signatures(pages):
    calls = 0
    for code in (*blocks("python", *pages.values()), *code_spans(*pages.values())):
        if code.startswith(">>>") or "create_server" in code:
            continue  # other tests run these
        try:
            tree = ast.parse(code)
        except SyntaxError:
            continue
        for node in ast.walk(tree):
            match node:
                case ast.Call(ast.Attribute(ast.Name(owner), method), arguments, keywords) if (
                    owner in OBJECTS
                ):
                    receiver = [] if owner == "shoal" else [owner]
                    signature = inspect.signature(getattr(OBJECTS[owner], method))
                    signature.bind_partial(*receiver, *arguments, **{word.arg: word for word in keywords})
                    calls += 1
    assert calls > 30


def test_the_scenarios_of_the_pages_are_read_and_the_first_passes(pages, tmp_path):
    texts = [text for name, text in pages.items() if name.startswith(EXPERIMENTS)]
    pieces = [parse_yaml(block, "piece") for block in blocks("yaml", *texts)]
    scenarios = [piece for piece in pieces if piece[0].keys() <= set(Scenario.__struct_encode_fields__)]
    scenarios = [piece for piece in scenarios if "services" not in piece[0]]  # that is a Compose file
    assert len(scenarios) > 15
    for value, positions in scenarios:
        convert_and_validate({"title": "piece"} | value, positions, "piece", Scenario, lambda _: ())
    (tmp_path / "first.yaml").write_text(blocks("yaml", pages[f"{EXPERIMENTS}/scenarios.md"])[0])
    shoal.play(tmp_path / "first.yaml").verdict.require()


@pytest.mark.slow
def test_the_example_scenarios_and_labs_are_read(release):
    scenarios = [
        file for file in release.glob("examples/**/*.yaml") if re.search("(?m)^title:", file.read_text())
    ]
    labs = [file.parent for file in release.glob("labs/*/lab.yaml")]
    assert min(len(scenarios), len(labs)) > 15
    for file in scenarios:
        read_file(file, quiet=True, allow_local=True)
    for folder in labs:
        lab_files.load(folder).parse_with_seed(0)


def test_scenario_files_keep_their_keys_and_choices(release):
    def shown(schema):
        """Yield each key and choice. The names of the types are private, so a step counts by its `do`."""
        for part in json.loads(schema.read_text())["$defs"].values():
            keys = part.get("properties", {})
            step = json.dumps(keys.get("do", {}).get("enum"))
            yield from (f"{step}: {key}" for key in keys)
            for choices in re.findall(r'"enum": (\[.*?\])', json.dumps(part)):
                yield from json.loads(choices)

    assert set(shown(release / SCHEMA)) - set(shown(ROOT / SCHEMA)) - WITHDRAWN == set()


def find_command(words):
    """Return the command that a line names, its context, and the remaining words."""
    command, context = main_command, click.Context(main_command, info_name="shoal")
    while isinstance(command, click.Group) and words and not words[0].startswith("-"):
        name, command, words = command.resolve_command(context, words)
        context = click.Context(command, info_name=name, parent=context)
    return command, context, words


def test_the_command_lines_are_understood(pages):
    script = "".join(blocks("sh|bash|console", *pages.values())).replace("\\\n", "")
    lines = re.findall(r"(?m)(?:^|^\$ |\$\(|&& |\| )shoal ([^)|>&;\n]*)", script)
    assert len(lines) > 100
    for line in lines:
        command, context, words = find_command(shlex.split(line, comments=True))
        command.make_parser(context).parse_args(words)  # without checking files, which the reader makes


def test_each_command_keeps_its_options(pages):
    tables = pages["docs/reference/commands.md"].partition("## All commands")[2]
    groups = dict(re.findall(r"(?m)^\* (\*\w+\*): (.*)", tables))
    checked = 0
    for section in tables.split("\n#")[1:]:
        prefix = ["chaos"] if "`loss RATE`" in section else []
        for usage, options in re.findall(r"(?m)^\| `([a-z -]+).* \|(.*)\|$", section):
            command, _, _ = find_command([*prefix, *usage.split()])
            known = {name for option in command.params for name in (*option.opts, *option.secondary_opts)}
            spelled_out = " ".join(groups.get(word, word) for word in options.split())
            assert set(code_spans(spelled_out)) - known - WITHDRAWN == set(), usage
            checked += 1
    assert checked > 70


def test_each_other_name_of_the_pages_is_still_in_the_code(pages, release):
    """This covers the fields of results, settings, variables, metrics and the keys of labs."""

    def words_in(root):
        files = [file for folder in SOURCES for file in (root / folder).rglob("*.py")]
        return set(re.findall(r"\w+", "\n".join(file.read_text() for file in files)))

    # A plain word can also be prose in a comment, so only those with an underscore or a capital count.
    shown = set(re.findall(r"\w*[A-Z_]\w*", " ".join(code_spans(*pages.values()))))
    assert (shown & words_in(release)) - words_in(ROOT) - WITHDRAWN == set()
