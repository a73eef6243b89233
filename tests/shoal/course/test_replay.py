"""`shoal lab replay` shrinks a failed run, and shows its cause in the terminal and on the page."""

import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.course.submissions import write_files
from tests.shoal.course.maelstrom.runs import PROGRAMS
from tests.shoal.course.maelstrom.test_explanations import diagram_in

pytestmark = pytest.mark.slow

LAB = b"""
title: Own
runs:
  scripted:
    nodes: 1
    script:
      - {do: ask, body: {type: write, key: 7001, value: 555}}
      - {do: ask, body: {type: write, key: 8002, value: 1}, times: 40, rising: value}
      - {do: kill}
      - {do: start}
      - {do: ask, body: {type: read, key: 8002}, times: 40}
      - {do: ask, body: {type: read, key: 7001}, answer: {value: 555}, within: 3s, why: Save it first.}
  random: {nodes: 1, workload: lin-kv, time_limit: 20s, rate: 10, nemesis: [loss, crash], tries: 2}
checks: [{name: It, points: 1, conditions: [{why: Wrong., run: scripted}, {why: Wrong., run: random}]}]
"""


@pytest.fixture(autouse=True)
def student(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_files({"lab.yaml": LAB}, tmp_path / "own")
    files = {
        "main.py": (PROGRAMS / "forgetful.py").read_bytes(),
        "blocking.py": (PROGRAMS / "blocking.py").read_bytes(),
        "student.yaml": f"lab: {tmp_path / 'own'}\nstudent: ada\n".encode(),
    }
    write_files(files, tmp_path / "ada")
    monkeypatch.chdir(tmp_path / "ada")


def replay(words: str) -> str:
    return CliRunner().invoke(shoal, ["lab", "replay", *words.split()], catch_exceptions=False).output


def test_an_early_write_on_the_failing_key_is_among_the_lines() -> None:
    output = replay("scripted")
    lines = [re.sub(r"c\d+: ", "", line.strip()) for line in diagram_in(output)]
    assert lines[0] == "write key=7001 value=555"
    assert lines[1].startswith("logs: stored 7001")
    assert lines[2] == "write_ok"
    assert "n1 crashes; n1 starts again" in lines
    assert lines[-4:] == ["! read key=7001", "! read_ok value=null"] * 2, "the first try, and the last"
    assert "Save it first." in output
    assert "hrunk" not in output, "a script is never changed"


@pytest.mark.long
def test_the_printed_command_plays_the_shrunk_run() -> None:
    output = replay("random --seed 3")
    before, after = map(int, re.findall(r"(\d+) requests in", output))
    assert after < before / 2
    again = re.findall(r"Play it again: .*lab replay (.*)", output)[0]
    assert diagram_in(replay(again)) == diagram_in(output) != []
    assert re.search(rf"requests +{after}:", Path("replay.html").read_text())
    whole = replay("random --seed 3 --no-shrink")
    assert "hrunk" not in whole
    assert json.loads(replay("random --seed 3 --json"))["mistakes"][0]["sentence"] in whole


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("random --nemesis pause", 'no random fault "pause": it has loss, crash'),
        ("scripted --rate 2", "this run is only a script"),
        ("random --try 3", "has no try 3: its last is 2"),
    ],
)
def test_what_the_run_does_not_have_is_refused(words: str, error: str) -> None:
    assert error in replay(words)


@pytest.mark.long
def test_the_first_screen_of_the_page_has_the_lines_of_the_terminal() -> None:
    from playwright.sync_api import expect

    from tests.shoal.web.browser import assert_accessible, button, opened

    lines = diagram_in(replay("scripted"))
    with opened(Path("replay.html").absolute().as_uri()) as page:
        page.set_viewport_size({"width": 1366, "height": 720})
        expect(page.get_by_role("status", name="Verdict")).to_contain_text('"value": 555')
        rows = page.get_by_role("region", name="Messages").locator("tbody tr")
        expect(rows).to_have_count(len(lines))
        for row, line in zip(rows.all(), lines, strict=True):
            expect(row).to_be_in_viewport(ratio=1)
            expect(row).to_contain_text(line.strip("! ").removeprefix("logs: "))
        assert_accessible(page)
        button(page, "Show all").click()
        expect(rows.filter(has_text="read key=8002")).to_have_count(40)


def test_an_interrupt_while_shrinking_shows_the_whole_run(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*arguments: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("shoal.course.maelstrom.seed_player.shrink", interrupt)
    done = CliRunner().invoke(shoal, ["lab", "replay", "random", "--seed", "3"])
    assert (done.exit_code != 0, Path("replay.html").exists()) == (True, True)
    assert diagram_in(done.output)
