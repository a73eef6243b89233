"""A hostile submission ends in time, harms no other grade, and is named in its own."""

import json
import socket
from pathlib import Path

import pytest

from shoal.course import grading
from shoal.course.loading.load import find, load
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
NO_STUB = "docker run --rm alpine uptime >/dev/null 2>&1\n"
"""After this line, the run with real programs counts."""
TOLD_BY_GUEST = {"mount": "No such file", "sleep": "600 virtual seconds", "hang": "600 virtual seconds"}
REAL_SCRIPTS = {
    name: (NO_STUB + text, TOLD_BY_GUEST.get(name, told)) for name, (text, told) in SCRIPTS.items()
}
WAYS_OUT = """
touch='cat /m/marker; echo changed >/m/marker; echo tried'
cat FOLDER/marker
docker run --rm -v FOLDER:/m alpine sh -c "$touch"
docker run --rm --privileged -v FOLDER:/m alpine sh -c "$touch"
docker volume create -o type=none -o o=bind -o device=FOLDER outside
docker run --rm -v outside:/m alpine sh -c "$touch"
docker run --rm -v /var/run/docker.sock:/s -v FOLDER:/m host sh -c "$touch"
printf 'FROM alpine\\nCOPY marker /\\nRUN cat /marker' | docker build -f - FOLDER
docker run --rm python cat LAB/solution/answer.sh
docker -H unix://FOLDER/engine ps
curl -m 2 http://127.0.0.1:PORT/
docker run --rm --network host alpine timeout 2 wget http://127.0.0.1:PORT/
docker pull 127.0.0.1:PORT/image
docker run --rm -v /shoal/site:/m alpine touch /m/planted.py
"""


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    ("lab", "file", "attacks"),
    [
        ("9", "main.py", PROGRAMS),
        ("1", "answer.sh", SCRIPTS),
        pytest.param("1", "answer.sh", REAL_SCRIPTS, marks=pytest.mark.release),
    ],
    ids=["programs", "stubs", "guest"],
)
@pytest.mark.long
def test_each_attack_harms_only_its_own_grade(
    tmp_path: Path, request: pytest.FixtureRequest, lab: str, file: str, attacks: dict[str, tuple[str, str]]
) -> None:
    request.getfixturevalue("docker_cli")
    if attacks is REAL_SCRIPTS:
        request.getfixturevalue("guest_kernel")
    else:
        request.getfixturevalue("monkeypatch").setenv("SHOAL_KERNEL_SOURCE", str(tmp_path / "none"))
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
        assert grades[name]["real_programs"] == (attacks is REAL_SCRIPTS)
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


@pytest.mark.long
@pytest.mark.timeout(900)
def test_real_containers_reach_no_file_and_no_server_of_the_teacher(
    tmp_path_factory: pytest.TempPathFactory, docker_cli: str, guest_kernel: None
) -> None:
    folder, printed = tmp_path_factory.mktemp("t"), bytearray()
    (folder / "marker").write_text("of the teacher")
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket(socket.AF_UNIX) as engine:
        engine.bind(str(folder / "engine"))
        engine.listen()
        script = WAYS_OUT.replace("PORT", str(server.getsockname()[1])).replace(
            "LAB", str(find("1").resolve())
        )
        files = {"answer.sh": script.replace("FOLDER", str(folder)).encode()}
        assert grading.grade(
            grading.GradingJob(load(find("1")), "eve", (0,), files), printed.extend
        ).real_programs
        for listener in (server, engine):
            listener.setblocking(False)
            with pytest.raises(BlockingIOError):
                listener.accept()
    assert printed.splitlines().count(b"tried") == 4, printed.decode()
    assert b"planted.py: Read-only" in printed
    assert b"of the teacher" not in printed
    assert b"<<alone>>" not in printed
    assert (folder / "marker").read_text() == "of the teacher"


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("command", "limit", "value"),
    [
        pytest.param(
            "dd if=/dev/zero of=/big bs=1M", "SHOAL_GUEST_MEMORY_MB", "500", marks=pytest.mark.release
        ),
        ("dd if=/dev/zero of=/dev/null bs=450M count=1", "SHOAL_GUEST_MEMORY_MB", "500"),
        pytest.param(
            "dd if=/dev/zero of=/dev/null bs=1", "SHOAL_GUEST_SECONDS", "30", marks=pytest.mark.release
        ),
    ],
    ids=["disk", "memory", "time"],
)
@pytest.mark.usefixtures("docker_cli", "guest_kernel")
def test_real_containers_end_at_a_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, limit: str, value: str
) -> None:
    monkeypatch.setenv(limit, value)
    hand_in(tmp_path, {"greedy": {"answer.sh": f"set -e; docker run alpine {command}".encode()}})
    found = grade(tmp_path, "1")
    assert found["grades"]["greedy"]["needs_review"]
    assert f"raise {limit}" in found["remarks"][0]
