"""What the pages say can be typed and followed."""

import json
import re
import runpy
import shlex
from pathlib import Path

import click
import pytest

from shoal.cli.main import shoal
from tests.checks.markdown import PAGES, ROOT, sections
from tests.tools.compose import cluster

BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.DOTALL | re.MULTILINE)
LINK = re.compile(r"\]\(([^)#:]+)(?:#[^)]*)?\)")
ANCHOR = re.compile(r"\]\(([^)#:]*)#([^)]*)\)")
TYPED = re.compile(r"(?:^|\$\(|&& |\| )(shoal [^)|>&]*)")
CODE = re.compile(r"`((?:shoal|node|kvstore|proto|tests|deploy|examples)/[\w./-]*)`")
FILE = re.compile(r"^cat > \S+ <<'END'\n.*?^END\n", re.DOTALL | re.MULTILINE)


def parse(words: list[str]) -> None:
    """As the command does before it acts. Raises UsageError."""
    command: click.Command = shoal
    context = click.Context(command, info_name="shoal")
    while isinstance(command, click.Group):
        name, found, words = command.resolve_command(context, words)
        assert found is not None
        command, context = found, click.Context(found, info_name=name, parent=context)
    command.parse_args(context, words)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_shoal_command_of_a_page_is_understood(page: Path) -> None:
    blocks = [FILE.sub("", block).replace("\\\n", "") for block in BLOCK.findall(page.read_text())]
    for line in "".join(blocks).splitlines():
        for typed in TYPED.findall(line):
            words = shlex.split(typed, comments=True)
            try:
                parse(words[1:])
            except click.UsageError as error:
                if "does not exist" in error.message:
                    continue  # a file that an earlier command makes
                pytest.fail(f"{typed}: {error.format_message()}")


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_links_lead_somewhere(page: Path) -> None:
    linked = [link.split()[0] for link in LINK.findall(page.read_text())]
    assert [link for link in linked if not (page.parent / link).exists()] == []


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_anchors_name_headings(page: Path) -> None:
    links = [(page.parent / (file or page.name), anchor) for file, anchor in ANCHOR.findall(page.read_text())]
    assert [f"{file.name}#{anchor}" for file, anchor in links if anchor not in sections(file)] == []


@pytest.mark.parametrize(
    ("index", "listed"), [("docs/README.md", "**/*.md"), ("examples/README.md", "*.yaml")]
)
def test_an_index_lists_every_file_of_its_folder(index: str, listed: str) -> None:
    page = ROOT / index
    files = {str(file.relative_to(page.parent)) for file in page.parent.glob(listed)}
    assert files - {*LINK.findall(page.read_text()), page.name} == set()


@pytest.mark.parametrize(
    "page",
    [page for page in PAGES if page.name != "CHANGELOG.md"],
    ids=lambda page: str(page.relative_to(ROOT)),
)
def test_a_page_names_files_that_exist(page: Path) -> None:
    named = [path for path in CODE.findall(page.read_text()) if not re.search("NAME|NODE", path)]
    assert [path for path in named if not (ROOT / path).exists()] == []


def test_the_readme_launches_the_cluster_as_the_compose_test_does() -> None:
    commands = re.findall(
        r"^\$ (docker compose .*?) *(?:#.*)?$", (ROOT / "README.md").read_text(), re.MULTILINE
    )
    assert commands == [cluster.UP, cluster.ENTER]


@pytest.mark.parametrize("script", ["docs/engines.py", "docs/commands.py"])
def test_generated_tables_are_current(script: str) -> None:
    generator = runpy.run_path(str(ROOT / script))
    page = generator["PAGE"].read_text()
    assert page == generator["with_current_tables"](page), f"renew them: python {script}"


def test_the_reference_of_scenario_files_is_current() -> None:
    reference = runpy.run_path(str(ROOT / "docs/reference.py"))
    current = reference["page"](json.loads(reference["SCHEMA"].read_text()))
    assert reference["PAGE"].read_text() == current, "make it new: python docs/reference.py"
