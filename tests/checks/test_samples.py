"""Every sample output and picture of the manual is as tests/tools/samples has written it."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.checks.markdown import PAGES, ROOT
from tests.support.waiting import TIMEOUT_S
from tests.tools.samples import pictures, shell
from tests.tools.samples.declarations import SampleError, Script, problems, samples

PROGRAM = "```sh\nseq 6\n```\n"
DECLARED = "<!-- sample\nfile: count seq\nkeep: 2 +1\nkeep: [15]\n-->\n```console\n$ sh count\n```"


def renewed(declared: str = DECLARED) -> str:
    (sample,) = samples(PROGRAM + declared)
    return PROGRAM + sample.renewed(["1\n2\n3\n4\n5\n6\n"])


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_the_output_on_a_page_comes_from_a_run(page: Path) -> None:
    assert list(problems(page.read_text())) == [], "see tests/tools/samples/README.md"


def test_every_picture_comes_from_a_run() -> None:
    files = {*pictures.FOLDER.iterdir(), *pictures.PICTURES}
    assert [file.name for file in files if not pictures.is_intact(file)] == [], (
        "run python -m tests.tools.samples stale"
    )


def test_every_gap_is_marked() -> None:
    assert renewed().endswith("$ sh count\n...\n2\n3\n...\n5\n...\n```")
    assert list(problems(renewed())) == []


@pytest.mark.parametrize(
    ("old", "new"), [("\n3\n", "\n4\n"), ("...\n", ""), ("$ sh", "$ bash"), ("+1", "+2"), ("seq 6", "seq 7")]
)
def test_an_edit_is_refused(old: str, new: str) -> None:
    (problem,) = problems(renewed().replace(old, new))
    assert "was edited" in problem


@pytest.mark.parametrize(
    "block", [DECLARED, "```console\n$ seq 1\n1\n```", "```\n1\n```", "  ```\n  1\n  ```"]
)
def test_a_typed_sample_is_refused(block: str) -> None:
    (problem,) = problems(PROGRAM + block)
    assert problem.startswith("line 4: ")


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("keep: 7", "no further line"),
        ("keep: (", "no regular expression"),
        ("kep: 5", "cannot have"),
        ("file: a b c", "no block has"),
    ],
)
def test_a_wrong_declaration_is_refused(line: str, error: str) -> None:
    with pytest.raises(SampleError, match=error):
        renewed(DECLARED.replace("keep: [15]", line))


@pytest.mark.long
@pytest.mark.usefixtures("needs_root")
def test_a_run_hides_local_paths_and_must_end_as_declared() -> None:
    script = Script(("pwd", f"echo {ROOT}/docs {Path.home()}/.cache; false"), ("cd labs",), exit_code=1)
    assert shell.run(script) == ["~/shoal/labs\n", "~/shoal/docs ~/.cache\n"]
    for wrong in (
        Script(("true",), exit_code=1),
        Script(("false", "false"), exit_code=1),
        Script(("true",), before=("false && true",)),
    ):
        with pytest.raises(SampleError, match="the exit code is"):
            shell.run(wrong)


@pytest.mark.long
@pytest.mark.usefixtures("needs_root")
def test_sigterm_leaves_no_process_and_no_folder(tmp_path: Path) -> None:
    started, ended = tmp_path / "started", tmp_path / "ended"
    slow_to_end = f"(trap 'sleep 2; mkdir -p ~/late {ended}' EXIT; ln -s ~ {started}; sleep 20); true"
    program = f"from {shell.__name__} import *; exit_on_signals(); run({Script((slow_to_end,))!r})"
    with subprocess.Popen([sys.executable, "-c", program], cwd=ROOT) as tool:
        deadline = time.monotonic() + TIMEOUT_S
        while tool.poll() is None and time.monotonic() < deadline:
            if started.is_symlink():
                tool.terminate()
            time.sleep(0.1)
    assert ended.exists()
    assert not started.readlink().exists()
