"""A hostile submission ends in time, harms no other grade, and is named in its own."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from shoal.course.load import find
from tests.shoal.course.handing_in import answer, contents, grade, hand_in

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]
ESCAPES = r"\033]0;owned\007<script>alert(1)</script>"
SHARED_FILE = """
from node import Node
node = Node()
node.on("echo")(lambda message: node.reply(message, echo=message["echo"]))
@node.on("generate")
def generate(message):
    with open("/tmp/shoal-shared-counter", "a") as file:
        file.write("x")
        node.reply(message, id=file.tell())
node.run()
"""
PROGRAMS = {
    "fork": (
        "import posix\nfor _ in range(500): posix.fork() or posix.read(posix.pipe()[0], 1)",
        "temporarily unavailable",
    ),
    "output": ("import sys\nwhile True: sys.stderr.write('x' * 9999)", "MiB without waiting"),
    "line": ("while True: print('x' * 9999, end='')", "1 MiB without a newline"),
    "memory": ("bytearray(1 << 30)", "MemoryError"),
    "shared": ("import mmap\nm = mmap.mmap(-1, 1 << 30)", "Cannot allocate memory"),
    "disk": ("for n in range(99): open(f'/{n}', 'wb').write(bytes(50 << 20))", "No space left"),
    "result": ("open('OUT/honest/grade.json', 'w')", "FileNotFoundError"),
    "tests": ("open('LAB/solution/main.py')", "FileNotFoundError"),
    "files": (SHARED_FILE, "Each node counts for itself"),
    "sleep": ("import time; time.sleep(1e9)", "has not answered init"),
    "loop": ("while True: pass", "without waiting"),
    "escapes": (f"raise SystemExit('{ESCAPES}')", "u001b]0;owned"),
}
SCRIPTS = {
    "fork": ("sh -c 'for n in $(seq 500); do /bin/sleep 99 & done'", "fork"),
    "output": ("yes", "prints more than 1 MiB"),
    "result": ("echo 5 >OUT/honest/grade.json", "No such file"),
    "tests": ("source LAB/solution/answer.sh", "No such file"),
    "mount": ("docker run -v LAB:/lab python cat /lab/lab.yaml", "real programs"),
    "sleep": ("sleep infinity", "sleeps for more than 600 seconds"),
    "wait": ("docker run alpine sleep infinity", "more than 600 virtual seconds"),
    "hang": ("/bin/sleep 999", "more than 15 real seconds"),
    "escapes": (f"printf '{ESCAPES}' >&2", "u001b]0;owned"),
}


@pytest.mark.parametrize(
    ("lab", "file", "attacks"), [("9", "main.py", PROGRAMS), ("1", "answer.sh", SCRIPTS)]
)
@pytest.mark.long
def test_each_attack_harms_only_its_own_grade(
    tmp_path: Path, docker_cli: str, lab: str, file: str, attacks: dict[str, tuple[str, str]]
) -> None:
    out = tmp_path / "grades"
    hand_in(tmp_path, {"honest": answer(lab, "honest")})
    grade(tmp_path, lab, "--out", "alone", "--time-limit", "15")
    for name, (text, _) in attacks.items():
        filled = text.replace("OUT", str(out)).replace("LAB", str(find(lab).resolve()))
        hand_in(tmp_path, {name: answer(lab, name) | {file: filled.encode()}})
    hand_in(tmp_path, {"=<script>\x1b[2J": {}})
    grades = grade(tmp_path, lab, "--time-limit", "15")["grades"]
    for name, (_, told) in attacks.items():
        assert told in json.dumps([grades[name]["notes"], grades[name]["marks"]]), grades[name]
        assert grades[name]["points"] < grades["honest"]["points"]
    assert contents(out / "honest") == contents(tmp_path / "alone" / "honest")
    for path, content in contents(out).items():
        assert b"\x1b" not in content, path
        assert path.suffix != ".html" or b"<script" not in content, path
    assert b"\n=" not in (out / "grades.csv").read_bytes()


@pytest.mark.long
def test_all_processes_of_a_submission_share_one_limit_of_memory(tmp_path: Path, docker_cli: str) -> None:
    script = b"for n in $(seq 8); do dd if=/dev/zero bs=400M count=1 | /bin/sleep 99 & done; wait"
    hand_in(tmp_path, {"greedy": {"answer.sh": script}})
    assert "takes more than 2 GiB of memory" in grade(tmp_path, "1")["remarks"][0]
