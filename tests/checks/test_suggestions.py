"""All commands that Shoal suggests come from one place, and name their cluster."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import click

from shoal.cli.main import COMMANDS, shoal

ROOT = Path(__file__).resolve().parents[2]
A_COMMAND = re.compile(rf"\bshoal (?:{'|'.join(COMMANDS)})\b")
ALLOWED = {
    ("shoal/course/checks/packet_looks.py", "shoal env"): "a grade is the same on every machine",
    (
        "shoal/cli/commands/incident.py",
        "shoal up",
    ): "the first command of a page, whose others name no cluster either",
    ("shoal/cli/commands/incident.py", "shoal env"): "the same",
    ("shoal/cli/commands/trace.py", "shoal trace"): "her own words, with the one that she has left out",
    ("shoal/cluster/capture/recording.py", "shoal capture"): "the program that wrote a file",
    ("shoal/scenario/schema/fault_steps.py", "shoal chaos"): "the examples in help texts",
    ("shoal/scenario/schema/call_fault_steps.py", "shoal chaos"): "the same",
    ("shoal/scenario/schema/host_fault_steps.py", "shoal chaos"): "the same",
    **{
        ("shoal/cli/overview.py", f"shoal {word}"): "the same"
        for word in ("demo", "up", "env", "stop", "try", "lab")
    },
    ("shoal/course/checks/certain_failures.py", "shoal env"): "a line of a script that is parsed",
    ("shoal/testbed/computing.py", "shoal play"): "a seed's verdict is the same on every machine",
    ("shoal/web/server.py", "shoal web"): "a visitor without the token learns no path and no name",
    ("shoal/trial/report/formats.py", "shoal try"): "the name of a test suite",
}


def spoken(tree: ast.AST) -> Iterator[str]:
    """Every text of a module but its documentation: docstrings, and the help of options."""
    if isinstance(tree, ast.keyword) and tree.arg == "help":
        return
    if isinstance(tree, ast.Constant) and isinstance(tree.value, str):
        yield tree.value
    for child in ast.iter_child_nodes(tree):
        if not (isinstance(child, ast.Expr) and isinstance(child.value, ast.Constant)):
            yield from spoken(child)


def test_one_place_makes_all_suggestions() -> None:
    found = {
        (str(path.relative_to(ROOT)), command.group())
        for path in (ROOT / "shoal").rglob("*.py")
        for text in spoken(ast.parse(path.read_text()))
        for command in A_COMMAND.finditer(text)
    }
    assert found == set(ALLOWED), "write suggested(WORDS, CLUSTER) of shoal/system/advice/suggestions.py"


def without_cluster(tree: ast.AST) -> Iterator[str]:
    """The first words of every suggested(WORDS)."""
    for call in ast.walk(tree):
        if isinstance(call, ast.Call) and isinstance(call.func, ast.Name) and call.func.id == "suggested":
            words = call.args[0].values[0] if isinstance(call.args[0], ast.JoinedStr) else call.args[0]
            if len(call.args) == 1 and isinstance(words, ast.Constant):
                yield str(words.value)


def takes_cluster(words: str) -> bool:
    """Whether SHOAL_CLUSTER chooses what this command is about."""
    command: click.Command | None = shoal
    for word in words.split():
        if not isinstance(command, click.Group):
            break
        command = command.get_command(click.Context(command), word)
    assert command is not None, f"shoal {words} does not exist"
    return any(option.envvar == "SHOAL_CLUSTER" for option in command.params)


def test_who_suggests_a_command_for_a_cluster_says_which() -> None:
    """But for those whose words say it, or ask for help only."""
    silent = [
        f"{path.relative_to(ROOT)}: {words}"
        for path in (ROOT / "shoal").rglob("*.py")
        for words in without_cluster(ast.parse(path.read_text()))
        if takes_cluster(words) and not re.search(r"--(name|all|help|unset)\b", words)
    ]
    assert silent == []


def test_one_place_words_the_advice_that_the_console_cannot_follow() -> None:
    targets = "|".join(re.findall(r"(?m)^([a-z-]+):.*##", (ROOT / "Makefile").read_text()))
    impossible = re.compile(
        rf"\bsudo |\b(apt(-get)?|dnf) install|\bsysctl (-w )?[\w.]+=|\bmake ({targets})\b"
        r"|(^|[:\"`] ?)(modprobe|usermod|systemctl|loginctl) [\w-]"
    )

    class WithoutRootAdvice(ast.NodeTransformer):
        def visit_Call(self, call: ast.Call) -> ast.AST:
            if isinstance(call.func, ast.Name) and call.func.id in ("as_root", "change_kernel"):
                call.args = []  # the keyword in_image stays, because the console prints it
            return self.generic_visit(call)

    found = {
        str(path.relative_to(ROOT))
        for package in ("shoal", "node", "kvstore", "labs")
        for path in (ROOT / package).rglob("*.py")
        if any(map(impossible.search, spoken(WithoutRootAdvice().visit(ast.parse(path.read_text())))))
    }
    found |= {str(path) for path in ROOT.glob("labs/*/text.md") if "sudo " in path.read_text()}
    assert found == {"shoal/system/linux/root_advice.py", "shoal/system/advice/packages.py"}, (
        "use one of these two"
    )


def test_messages_name_pages_by_their_installed_path() -> None:
    """Outside a clone, "docs/..." leads nowhere."""
    files = [path for top in ("shoal", "node", "kvstore") for path in (ROOT / top).rglob("*.py")]
    texts = [text for path in files for text in spoken(ast.parse(path.read_text()))]
    assert [text for text in texts if re.search(r"\b(docs|deploy)/\S+\.md", text)] == [], "use manual_page"
    pages = {text for text in texts if re.fullmatch(r"(reference|guides)/\S+\.md", text)}
    assert len(pages) >= 8
    assert [page for page in pages if not (ROOT / "docs" / page).is_file()] == []
