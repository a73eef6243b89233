"""Nothing that `shoal` prints can steer the terminal that it is printed on, but for its own colours."""

import json
import os
import re
import subprocess
import sys
import tty
from collections.abc import Callable
from pathlib import Path

import click
import pytest

from shoal.cli.output import print_error, print_json, print_table
from shoal.cli.terminal import SanitizedOutput, set_status_line, styled

HOSTILE = "web\x1b[31m\x07\r\x9b2J\u202etxt.exe\x7f"
SHOWN = r"web\u001b[31m\u0007\u000d\u009b2J\u202etxt.exe\u007f"


def printed(act: Callable[[], object]) -> str:
    """What stands on a terminal that both streams lead to."""
    master, slave = os.openpty()
    tty.setraw(slave)
    with (
        os.fdopen(slave, "w") as stream,
        SanitizedOutput(stream) as terminal,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setattr(sys, "stdout", terminal)
        patch.setattr(sys, "stderr", terminal)
        act()
        print("end", flush=True)
        text = b""
        while not text.endswith(b"end\n"):
            text += os.read(master, 65_536)
    os.close(master)
    return text.decode().removesuffix("end\n")


def test_foreign_control_characters_are_seen_wherever_they_are_printed() -> None:
    assert printed(lambda: click.echo(HOSTILE)) == f"{SHOWN}\n"
    assert printed(lambda: print_error(HOSTILE)) == f"shoal: {SHOWN}\n"
    assert printed(lambda: print(HOSTILE, file=sys.stderr)) == f"{SHOWN}\n"
    assert printed(lambda: set_status_line(HOSTILE)) == f"\x1b[G\x1b[K{SHOWN}"
    assert SHOWN in printed(lambda: print_table(["NAME"], [[HOSTILE], ["b"]]))


def test_json_is_still_json() -> None:
    assert json.loads(printed(lambda: print_json({"name": HOSTILE}))) == {"name": HOSTILE}
    assert json.loads(printed(lambda: click.echo(json.dumps(HOSTILE, ensure_ascii=False)))) == HOSTILE


def test_our_own_colours_act_and_others_do_not() -> None:
    assert printed(lambda: click.echo(styled(HOSTILE, fg="green"))) == f"\x1b[32m{SHOWN}\x1b[0m\n"
    assert "\x1b[1mNAME" in printed(lambda: print_table(["NAME"], [["b"]]))


def test_no_color_is_obeyed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    assert printed(lambda: click.echo(styled("web", fg="green"))) == "web\n"


@pytest.mark.long
def test_a_key_of_a_scenario_cannot_write_to_the_terminal(tmp_path: Path) -> None:
    (tmp_path / "x.yaml").write_text('title: x\n"\\e]0;owned\\a\\u202e": 1\n')
    command = [sys.executable, "-m", "shoal", "scenario", "check", str(tmp_path / "x.yaml")]
    errors = subprocess.run(command, capture_output=True, text=True).stderr
    assert r'"\u001b]0;owned\u0007\u202e" means nothing here' in errors


def test_everybody_prints_by_the_guarded_way() -> None:
    """Colours and consoles made elsewhere would be written out as text, or let foreign text act."""
    own = re.compile(r"\\x1b|\\033|secho|click\.style|import Console|rich import print")
    for path in (Path(__file__).parents[3] / "shoal" / "cli").rglob("*.py"):
        if path.name not in ("terminal.py", "rich_console.py"):
            found = own.search(path.read_text())
            assert found is None, f"{path.name}: {found and found[0]}: see shoal/cli/terminal.py"
