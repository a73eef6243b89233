"""A failed run explains itself: it is shrunk, drawn, and kept for `shoal judge`."""

import json
import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.course.maelstrom import shrink, transcript
from tests.shoal.course.maelstrom.runs import PROGRAMS
from tests.shoal.course.maelstrom.test_command import typed

pytestmark = pytest.mark.slow

FORGETS = "-w lin-kv --bin {here}/forgetful.py --node-count 1 --time-limit 20 --rate 10 --nemesis-interval 2"
ONCE = "-w broadcast --bin {here}/gossip.py --node-count 3 --time-limit 4 --nemesis-interval 1"


def diagram_in(output: str) -> list[str]:
    return re.findall(r"(?m)^ *\d+\.\d{4}  [|*][-|<>x* ]*?(?:  |(?=! ))(!? ?[^-|<>x* ].*)$", output)


def judged(folder: Path, *words: str) -> tuple[int, str]:
    done = CliRunner().invoke(shoal, ["judge", str(folder), *words], standalone_mode=False)
    return done.return_value, done.output


@pytest.mark.long
def test_the_diagram_has_the_lost_write_its_log_line_and_the_crash() -> None:
    code, output = typed(f"{FORGETS} --nemesis crash")
    lines = [line.strip() for line in diagram_in(output)]
    (key,) = set(re.findall(r"! c\d+: \w+ key=(\d+)", output))
    write = next(at for at, line in enumerate(lines) if re.match(rf"! c\d+: write key={key}", line))
    assert code == 1
    assert len(lines) <= 25
    assert lines[write + 1] == rf"logs: stored {key} <img src=x onerror=alert(1)>\u001b[2J"
    assert "n0 crashes" in lines[write:]
    assert re.fullmatch(r"! c\d+: read_ok value=null", lines[-1])
    assert set(re.findall(r"c\d+: \w+ key=(\d+)", output)) == {key}
    assert output.splitlines()[-1].startswith("again ")


def test_a_run_that_passes_has_no_diagram_and_is_not_shrunk() -> None:
    code, output = typed(f"{FORGETS} --time-limit 2 --shrink")
    assert (code, diagram_in(output)) == (0, [])
    assert output.startswith("lin-kv, 1 node, seed 0: passed")


@pytest.mark.long
def test_the_printed_command_plays_the_shrunk_run(tmp_path: Path) -> None:
    code, output = typed(f"{FORGETS} --nemesis=loss,crash,pause --shrink --json --keep {tmp_path}")
    whole = json.loads(output[output.index("{") : output.rindex("}") + 1])
    small = whole["shrunk"]
    assert code == 1
    assert small["mistakes"][0]["kind"] == whole["mistakes"][0]["kind"]
    assert small["measures"]["requests"] < whole["measures"]["requests"] / 4
    words = shlex.split(small["again"].partition("maelstrom test ")[2])
    assert words[words.index("--nemesis") + 1] == "crash"
    assert json.loads(typed(" ".join(words))[1])["mistakes"] == small["mistakes"]
    assert json.loads((tmp_path / "verdict.json").read_text())["mistakes"] == small["mistakes"]


@pytest.mark.long
def test_shrinking_ends_at_its_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shrink, "RUNS_MAX", 2)
    assert typed(f"{FORGETS} --nemesis crash,pause --shrink")[1].startswith("Shrunk in 2 runs, from ")


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ("-- exit", "a broken program ends the run at once"),
        ("--clock real --seeds 2 -- shout", "a run in real time does not repeat"),
    ],
)
@pytest.mark.long
def test_what_cannot_be_shrunk_is_still_drawn(options: str, reason: str) -> None:
    code, output = typed(f"-w echo --bin {{here}}/echo.py --node-count 1 --time-limit 1 --shrink {options}")
    assert code == 1
    assert f"Nothing is shrunk, because {reason}." in output
    assert any("echo echo=" in line for line in diagram_in(output))


@pytest.mark.long
def test_the_failing_one_of_many_seeds_is_drawn_with_its_lost_message() -> None:
    line = f"{ONCE} --rate 1 --nemesis loss"
    passing = next(seed for seed in range(30) if typed(f"{line} --seed {seed} -- once")[0] == 0)
    code, output = typed(f"{line} --seed {passing} --seeds 30 -- once")
    assert code == 1
    assert not output.startswith("0 seeds passed")
    value = re.search(r"! c\d+: broadcast message=(\d+)", output)
    assert value
    assert re.search(rf"x.* gossip values=\[{value[1]}\] \(lost", output)


@pytest.mark.long
def test_a_kept_folder_has_safe_logs_and_is_judged_again(tmp_path: Path) -> None:
    folder, page = tmp_path / "run", tmp_path / "run.html"
    code, output = typed(f"{FORGETS} --nemesis crash --keep {folder} --report {page}")
    assert code == 1
    assert not re.search("--keep|--report", output)
    assert (folder / "report.html").read_text() == page.read_text()
    assert "<img" not in page.read_text()
    assert diagram_in((folder / "verdict.txt").read_text()) == diagram_in(output)
    assert re.match(r" +\d\.\d{3}s  stored \d <img .*>\\u001b\[2J\n", (folder / "logs/n0.log").read_text())
    assert "n0 crashes" in (folder / "events.log").read_text()
    history = (folder / "history.jsonl").read_text().splitlines()
    assert re.search(rf"requests +{len(history)}:", output)
    code, output = judged(folder)
    assert code == 1
    assert "n0 answered nothing for key" in output
    assert "is not empty" in typed(f"{FORGETS} --keep {folder}")[1]


@pytest.mark.long
@pytest.mark.parametrize(
    ("workload", "program", "wrong"),
    [
        ("lin-kv", "store.py", "copy"),
        ("broadcast", "gossip.py", "invent"),
        ("pn-counter", "counter.js", "last"),
        ("txn-list-append", "txn.js", "copy"),
        ("txn-rw-register", "txn.js", "copy"),
    ],
)
def test_the_judge_agrees_with_the_run(
    tmp_path: Path, node_js: str, workload: str, program: str, wrong: str
) -> None:
    for code, arguments in enumerate(("", wrong)):
        options = f"--node-count 2 --time-limit 3 --rate 10 --keep {tmp_path}/{code}"
        assert typed(f"-w {workload} --bin {PROGRAMS / program} {options} -- {arguments}")[0] == code
        assert judged(tmp_path / str(code))[0] == code


def test_the_judge_passes_no_run_that_has_failed_for_another_reason(tmp_path: Path) -> None:
    assert typed(f"{FORGETS} --time-limit 3 --availability 1 --keep {tmp_path}")[0] == 1
    code, output = judged(tmp_path)
    assert code == 3
    assert "the run has failed for more than this history shows" in output


def test_the_judge_says_that_a_workload_has_no_model(tmp_path: Path) -> None:
    typed(f"-w echo --bin {{here}}/echo.py --node-count 1 --time-limit 1 --keep {tmp_path}")
    code, output = judged(tmp_path)
    assert code == 2
    assert "no model for the workload echo" in output


def test_a_report_that_cannot_be_written_is_one_sentence(tmp_path: Path) -> None:
    code, output = typed(f"{FORGETS} --time-limit 1 --report {tmp_path}/absent/run.html")
    assert code == 2
    assert output.endswith(f"there is no folder {tmp_path}/absent")


@pytest.mark.long
def test_a_full_transcript_says_what_it_lacks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transcript, "BYTES_MAX", 3_000)
    code, output = typed(f"{FORGETS} --nemesis crash")
    assert code == 1
    assert re.search(r"The oldest \d+ messages and log lines were not kept", output)
