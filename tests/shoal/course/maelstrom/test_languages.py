"""JavaScript, Go, Java and Rust with their starters: seeds, clocks, steps, and what runs in real time."""

import asyncio
import json
import shutil
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from shoal.course.maelstrom.play import _local_execution_environment, play
from shoal.course.maelstrom.programs import javascript
from shoal.course.maelstrom.programs.choose import ProgramInvocation, choose
from shoal.course.maelstrom.programs.launcher import ProgramStartSpec, StartError
from shoal.course.maelstrom.programs.turns import GO_SETTINGS
from shoal.course.maelstrom.result import REAL, VIRTUAL
from shoal.course.maelstrom.settings import Limits, Settings
from shoal.course.maelstrom.workloads.workload import Options
from shoal.course.submissions import STARTERS
from shoal.engines.simulator.loop import EPOCH_S
from shoal.engines.simulator.loop import run as run_on_virtual_time
from tests.shoal.course.maelstrom.runs import PROGRAMS, run
from tests.support.choice import one_in
from tests.support.compilers import compiler_for

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]  # Go's first build takes a minute

COMPILED = [pytest.param(name, marks=pytest.mark.long) for name in ("main.go", "Main.java", "main.rs")]
ECHO = {
    "text": 'a "\\ \n\t é \U0001f41f',
    "more": [None, True, -1.5, 2**53 - 1, {}, [[]]],
    "long": "x" * 300_000,
}
REQUESTS = (
    {"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": ["n1"]},
    {"type": "echo", "msg_id": 2, "echo": ECHO},
)


@pytest.fixture(scope="module", params=["main.js", *COMPILED])
def probe(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ProgramInvocation]:
    """The program of programs/probes in one language, with its starter."""
    (starter,) = STARTERS.glob(f"*/{request.param}")
    folder = shutil.copytree(starter.parent, tmp_path_factory.mktemp("probe") / "app")
    shutil.copy(PROGRAMS / "probes" / request.param, folder)
    with compiler_for(request.param):
        yield choose(str(folder / request.param), [])


@dataclass
class Observer:
    """An Output that records a program's messages, and stops it at the step with the number ``last``."""

    last: int = 0
    messages: list[tuple[float, dict[str, Any]]] = field(default_factory=list)
    steps: list[str] = field(default_factory=list)
    errors: str = ""

    def on_stdout_line(self, line: bytes) -> None:
        self.messages.append((asyncio.get_running_loop().time(), json.loads(line)["body"]))

    def should_survive_crash_point(self, moment: str) -> bool:
        self.steps.append(moment)
        return len(self.steps) != self.last

    def on_stderr(self, text: bytes) -> None:
        self.errors += text.decode()

    def on_exit(self, how: str) -> None:
        self.errors += how

    def body(self, kind: str) -> dict[str, Any]:
        return next(body for _, body in self.messages if body["type"] == kind)


def observe(
    choice: ProgramInvocation, folder: Path, seed: str = "1", last: int = 0, errors: str = "", **more: Any
) -> Observer:
    """Run a probe for two virtual seconds, in a new folder. It must write just ``errors`` to stderr."""

    async def main() -> None:
        place = _local_execution_environment(choice, None)
        program = await place.launcher.start(
            ProgramStartSpec(place.command, "n1", folder, seed, **more), observer
        )
        for body in REQUESTS:
            program.write_stdin(json.dumps({"src": "c1", "dest": "n1", "body": body}).encode() + b"\n")
            await place.clock.sleep(1)
        await program.kill()

    observer = Observer(last)
    folder.mkdir()
    run_on_virtual_time(main())
    assert observer.errors == errors
    return observer


def test_what_a_program_logs_in_several_turns_arrives_unchanged(node_js: str, tmp_path: Path) -> None:
    program = tmp_path / "logs.js"
    program.write_text(
        "require('readline').createInterface(process.stdin).on('line', () => console.error('got'))"
    )
    observe(choose(str(program), []), tmp_path / "run", errors="got\n" * len(REQUESTS))


@pytest.mark.long
def test_random_numbers_and_orders_follow_the_seed(probe: ProgramInvocation, tmp_path: Path) -> None:
    first, *again = (observe(probe, tmp_path / name) for name in "abc")
    assert [rerun.messages for rerun in again] == [first.messages] * 2
    other = observe(probe, tmp_path / "other", seed="2")
    pairs = zip(first.body("drawn")["values"], other.body("drawn")["values"], strict=True)
    assert [ours for ours, theirs in pairs if ours == theirs] == []
    if probe.language != "javascript":  # its maps keep the order of insertion
        assert first.body("drawn")["order"] != other.body("drawn")["order"]


@pytest.mark.long
@pytest.mark.parametrize("probe", ["main.go"], indirect=True)
def test_the_order_of_a_go_map_needs_no_feature_of_the_processor(
    probe: ProgramInvocation, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    order = observe(probe, tmp_path / "with").body("drawn")["order"]
    monkeypatch.setitem(GO_SETTINGS, "GODEBUG", GO_SETTINGS["GODEBUG"] + ",cpu.all=off")
    assert observe(probe, tmp_path / "without").body("drawn")["order"] == order


@pytest.mark.parametrize("offset_s", [0.0, 86_400.5])
def test_the_clock_is_virtual_from_the_start_and_can_be_ahead(
    offset_s: float, probe: ProgramInvocation, tmp_path: Path
) -> None:
    found = observe(probe, tmp_path / "node", clock_offset_s=offset_s)
    at, clock = found.messages[2]
    assert at == pytest.approx(0.25, abs=0.002)
    assert clock["begun"] == (EPOCH_S + offset_s) * 1000
    assert clock["now"] - clock["begun"] == pytest.approx(250, abs=2)


def test_a_starter_keeps_any_json(probe: ProgramInvocation, tmp_path: Path) -> None:
    assert observe(probe, tmp_path / "node").body("echo_ok")["echo"] == ECHO


def test_steps_change_no_message_and_no_time(probe: ProgramInvocation, tmp_path: Path) -> None:
    plain, stepped = observe(probe, tmp_path / "plain"), observe(probe, tmp_path / "stepped", is_stepped=True)
    assert (plain.steps, stepped.steps) == ([], ["line", "write", "line", "line", "write", "line"])
    assert stepped.messages == plain.messages


@pytest.mark.parametrize(
    ("last", "messages", "saved"), one_in(4, [(1, 1, []), (2, 1, ["1"]), (4, 3, ["1"]), (5, 3, ["2"])])
)
def test_a_program_does_nothing_after_its_last_step(
    last: int, messages: int, saved: list[str], probe: ProgramInvocation, tmp_path: Path
) -> None:
    found = observe(probe, tmp_path / "node", last=last, is_stepped=True)
    assert len(found.messages) == messages
    assert [file.read_text() for file in (tmp_path / "node").iterdir()] == saved


@pytest.mark.long
def test_a_starter_works_in_real_time_too(probe: ProgramInvocation) -> None:
    settings = Settings("echo", Options(("n1",), 1, "line"), time_limit_s=0.6, rate=20, is_real_time=True)
    result = play(settings, probe, 0)
    assert (result.passed, result.clock) == (True, REAL), result


@pytest.mark.long
def test_a_program_that_starts_slowly_in_real_time_is_not_broken(tmp_path: Path) -> None:
    (tmp_path / "slow").write_text(f"#!/bin/sh\nsleep 11\nexec {sys.executable} {PROGRAMS / 'echo.py'}\n")
    (tmp_path / "slow").chmod(0o755)
    assert run("echo", str(tmp_path / "slow"), nodes=1, time_limit_s=0.5).passed


@pytest.mark.long
@pytest.mark.parametrize(
    "text", ["for (;;) {}", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)"]
)
def test_a_turn_that_never_ends_is_a_broken_program(
    text: str, node_js: str, tmp_path: Path, jails: None
) -> None:
    (tmp_path / "main.js").write_text(text)
    (finding,) = run("echo", str(tmp_path / "main.js"), nodes=1, jail=Limits(timeout_s=1.0)).mistakes
    assert "has computed for 1 s without waiting" in finding.sentence


WORKER = """
const { Worker, isMainThread, parentPort } = require('node:worker_threads')
if (isMainThread) {
  const worker = new Worker(__filename).on('message', line => console.log(line))
  require('readline').createInterface(process.stdin).on('line', line => worker.postMessage(JSON.parse(line)))
} else {
  parentPort.on('message', ({ src, dest, body }) => parentPort.postMessage(JSON.stringify(
    { src: dest, dest: src, body: { ...body, type: body.type + '_ok', in_reply_to: body.msg_id } }
  )))
}
"""


@pytest.mark.long
def test_javascript_with_a_worker_thread_passes_in_real_time(
    node_js: str, tmp_path: Path, jails: None
) -> None:
    (tmp_path / "main.js").write_text("require('./work')")
    (tmp_path / "work.js").write_text(WORKER)
    result = run("echo", str(tmp_path / "main.js"), nodes=1, time_limit_s=0.5, jail=Limits())
    assert (result.passed, result.clock) == (True, REAL), result
    assert "worker_threads" in result.figures["why real time"]


@pytest.mark.parametrize(
    ("source", "is_virtual"),
    [
        ("import zlib from 'zlib'; zlib.createGzip()", False),
        ("require('zlib').gzip(data, done); require('./main')", True),
        ("// require('worker_threads')\nconst cluster = 'cluster'", True),
    ],
)
def test_javascript_keeps_virtual_time_if_it_can(source: str, is_virtual: bool, tmp_path: Path) -> None:
    (tmp_path / "main.js").write_text(source)
    assert bool(javascript.invocation("node", (str(tmp_path / "main.js"),)).language) == is_virtual


ECHOES = {
    "Main.java": """
        public class Main {
            static String answer(String line) {
                return line.replace("src", "to").replace("dest", "src").replace("\\"to", "\\"dest")
                    .replace("msg_id", "in_reply_to").replaceAll("(\\"type\\": ?\\"\\\\w+)", "$1_ok");
            }
            static void serve() {
                var lines = new java.util.Scanner(System.in).useDelimiter("\\n");
                lines.forEachRemaining(line -> System.out.println(answer(line)));
            }
            public static void main(String[] arguments) throws Exception { Thread.sleep(20); START }
        }
    """,
    "main.rs": """
        fn serve() {
            for line in std::io::stdin().lines() {
                let line = line.unwrap().replace("src", "to").replace("dest", "src");
                let line = line.replace("\\"to", "\\"dest");
                let line = line.replace("msg_id", "in_reply_to").replace(":\\"init", ":\\"init_ok");
                println!("{}", line.replace("type\\":\\"echo", "type\\":\\"echo_ok"));
            }
        }
        fn main() { START }
    """,
}


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "start", "uses"),
    [
        ("Main.java", "serve();", ""),
        ("Main.java", "new Thread(Main::serve).start();", "java.lang.Thread"),
        ("Main.java", "java.util.concurrent.CompletableFuture.runAsync(Main::serve).join();", "runAsync"),
        (
            "Main.java",
            "java.util.stream.Stream.generate(java.util.Random::new); serve();",
            "java.util.Random::new",
        ),
        ("main.rs", "serve()", ""),
        ("main.rs", "std::thread::spawn(serve).join().unwrap()", "threads"),
    ],
)
def test_a_program_without_starter_passes_and_threads_mean_real_time(
    name: str, start: str, uses: str, tmp_path: Path, jails: None
) -> None:
    (tmp_path / name).write_text(ECHOES[name].replace("START", start))
    with compiler_for(name):
        result = run("echo", str(tmp_path / name), nodes=1, time_limit_s=0.5, jail=Limits())
    assert result.passed, result
    assert result.clock == (REAL if uses else VIRTUAL)
    assert uses in result.figures.get("why real time", "")


@pytest.mark.long
def test_an_exception_in_java_is_shown_with_the_line_of_the_program(tmp_path: Path) -> None:
    (tmp_path / "Main.java").write_text(ECHOES["Main.java"].replace("START", 'Integer.parseInt("x");'))
    with compiler_for("Main.java"):
        (finding,) = run("echo", str(tmp_path / "Main.java"), nodes=1).mistakes
    assert "NumberFormatException" in finding.sentence
    assert finding.sentence.endswith("at Main.main(Main.java:11)")


@pytest.mark.long
@pytest.mark.parametrize(("main", "library"), [("utf-8-sig", "utf-16"), ("utf-8", "cp1252")])
def test_java_is_read_as_editors_save_it(tmp_path: Path, main: str, library: str) -> None:
    source = "class Main { public static void main(String[] words) { throw new Error(Author.NAME); } }"
    (tmp_path / "Main.java").write_text(source, main)
    (tmp_path / "Author.java").write_text('class Author { static String NAME = "Jürgen"; }', library)
    with compiler_for("Main.java"):
        (finding,) = run("echo", str(tmp_path / "Main.java"), nodes=1).mistakes
    assert "Jürgen" in finding.sentence


@pytest.mark.long
@pytest.mark.parametrize(
    ("program", "source", "encoding"),
    [
        ("Main.java", "Node.java", "cp437"),
        ("main.rs", "main.rs", "utf-16"),
    ],
)
def test_a_source_in_another_encoding_is_named(
    tmp_path: Path, program: str, source: str, encoding: str
) -> None:
    (starter,) = STARTERS.glob(f"*/{program}")
    folder = shutil.copytree(starter.parent, tmp_path / "app")
    (folder / source).write_text("// By Jürgen\n" + (folder / source).read_text("utf-8"), encoding)
    with compiler_for(program), pytest.raises(StartError, match=f"{source}: .*save it as UTF-8"):
        choose(str(folder / program), [], trusts=False)
