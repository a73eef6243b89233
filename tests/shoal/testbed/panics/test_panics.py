"""A panic is recognized by its form. output/ has the output of the real runtimes, made by record.sh."""

from pathlib import Path

import pytest

from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from shoal.testbed.last_error import LINES_MAX, last_error, line_explaining_exit
from shoal.testbed.panics import ERROR_LINE_LOST, find_panic

HERE = Path(__file__).parent
MESSAGE = "invalid state"
RECORDINGS_BY_ERROR = {
    "panic: invalid state": "go-panic go-lines go-nested go-bare go-run",
    "panic: runtime error: invalid memory address or nil pointer dereference": "go-nil",
    "fatal error: sync: unlock of unlocked mutex": "go-fatal",
    "panicked at main.rs:8:20: invalid state": "rust-panic rust-backtrace rust-abort",
    "panicked at main.rs:9:21: assertion `left == right` failed: invalid state": "rust-assert",
    "panicked at main.rs:10:38: invalid state": "rust-joined",
    "panicked at 'invalid state', main.rs:8:20": "rust-old-panic",
    "panicked at 'assertion failed: `(left == right)`": "rust-old-assert",
    "java.lang.IllegalStateException: invalid state": "java-throw java-renamed",
    "java.io.IOException: invalid state": "java-caused",
    "java.lang.AssertionError: invalid state": "java-assert",
    "Halt: invalid state": (
        "python-raise python-lines python-chained python-group python-cleanup python-module"
    ),
    "AssertionError: invalid state": "python-assert",
    "Error: invalid state": "node-throw node-event node-rejection node-minified node-handler node-no-version",
    "AssertionError [ERR_ASSERTION]: invalid state": "node-assert",
    "invalid state": "node-string",
    "{ message: 'invalid state' }": "node-object",
    ERROR_LINE_LOST: "go-many java-overflow node-many",
    "": (
        "go-recovered go-logged rust-caught rust-returned java-logged java-thread "
        "python-logged python-thread node-logged"
    ),
}
ERRORS = {name: error for error, names in RECORDINGS_BY_ERROR.items() for name in names.split()}
every_recording = pytest.mark.parametrize("name", sorted(path.stem for path in HERE.glob("output/*.txt")))


def recorded(name):
    *lines, code = (HERE / f"output/{name}.txt").read_text().splitlines()
    return [line for line in lines if line], int(code)


def panic_in(lines, code, exited_at=0.1):
    return find_panic([(0.0, line) for line in lines[-LINES_MAX:]], code, exited_at)


@every_recording
def test_the_form_decides_whatever_the_words_are(name):
    lines, code = recorded(name)
    assert panic_in(lines, code) == ERRORS[name]
    for old, new in [
        (MESSAGE, "connection refused"),
        (MESSAGE, "panic: assertion failed"),
        (MESSAGE, "all is well"),
        ("Halt", "ConnectionResetError"),
        ("IllegalStateException", "Done"),
        ("Error", "Notice"),
    ]:
        assert panic_in([line.replace(old, new) for line in lines], code) == ERRORS[name].replace(old, new)


@every_recording
def test_other_output_around_a_report_changes_nothing(name):
    lines, code = recorded(name)
    log = ["listening on :80", "ERROR: request failed", "  retrying"]
    assert panic_in([*log * 200, *lines, *log * 5], code) == ERRORS[name]


@every_recording
def test_a_report_with_another_exit_code_has_not_ended_the_program(name):
    lines, _ = recorded(name)
    assert {panic_in(lines, code) for code in (0, 3, 137, 143)} == {""}


@pytest.mark.parametrize("name", ["go-panic", "go-many", "rust-abort", "python-raise", "node-throw"])
def test_a_report_long_before_the_exit_has_not_ended_the_program(name):
    assert panic_in(*recorded(name), exited_at=60) == ""


@pytest.mark.parametrize("name", ["rust-panic", "java-throw"])
def test_a_slow_shutdown_does_not_hide_the_death_of_the_main_thread(name):
    assert panic_in(*recorded(name), exited_at=60) == ERRORS[name]


@pytest.mark.parametrize(
    ("logged", "fatal"),
    [
        ("go-recovered", "go-nil"),
        ("rust-caught", "rust-assert"),
        ("java-thread", "java-assert"),
        ("python-logged", "python-assert"),
        ("node-logged", "node-assert"),
    ],
)
def test_an_earlier_stack_trace_is_not_quoted(logged, fatal):
    lines, code = recorded(fatal)
    assert panic_in(recorded(logged)[0] + lines, code) == ERRORS[fatal]


@pytest.mark.parametrize(
    ("name", "codes"),
    [
        ("go-panic", {2, 133, 134, 139}),
        ("rust-panic", {101, 133, 134, 139}),
        ("java-throw", {1}),
        ("python-raise", {1, 120}),
        ("node-throw", {1, 7}),
    ],
)
def test_each_runtime_has_its_exit_codes(name, codes):
    lines, _ = recorded(name)
    assert {code for code in range(256) if panic_in(lines, code)} == codes


@pytest.mark.parametrize("name", ["go-panic", "go-run", "java-overflow"])
def test_a_program_has_five_seconds_to_exit(name):
    assert [panic_in(*recorded(name), exited_at=at) for at in (5, 5.1)] == [ERRORS[name], ""]


GOROUTINE = ["goroutine 1 [running]:", "main.main()", "\tmain.go:7 +0x1"]
LOOKALIKES = {
    "a logged fatal error": (["fatal error: no config"], 2),
    "a short dump of goroutines": (GOROUTINE * (LINES_MAX // 3 - 1), 2),
    "a dump before much other output": (GOROUTINE + ["log"] * (LINES_MAX - 3), 2),
    "a dump whose beginning is kept": (["log"] * 9 + GOROUTINE * (LINES_MAX // 3 - 2), 2),
    "locations without a goroutine": (GOROUTINE[1:] * LINES_MAX, 2),
    "a logged dump": ([*GOROUTINE * LINES_MAX, "runtime/debug.Stack()"], 2),
    "a few frames of Java": (["\tat A.b(A.java:1)"] * 3, 1),
    "a trace of main after another thread's": (
        ['Exception in thread "t" E', "\tat A.run(", "log", "\tat A.main("],
        1,
    ),
    "a traceback without frames": (["Traceback (most recent call last):", "Error"], 1),
    "an underline without a location": (["bad query", "SELECT", "^", "Error"], 1),
    "a location without an underline": (["main.js:1", "a", "b", "Error"], 1),
    "the version of Node.js": (["log"] * LINES_MAX + ["Node.js v20.1.0"], 1),
    "a long object": (["log"] * LINES_MAX + ["}", "bye"], 1),
}


@pytest.mark.parametrize("name", LOOKALIKES)
def test_a_part_of_the_form_is_no_panic(name):
    assert panic_in(*LOOKALIKES[name]) == ""


def test_either_the_name_or_the_frame_marks_the_main_thread_of_java():
    assert panic_in(['Exception in thread "main" A', "Caused by: B", "Caused by: C"], 1) == "C"
    assert panic_in(['Exception in thread "t" A', "second line", "\tat A.b(", "\tat A.main("], 1) == "A"


def test_colours_do_not_hide_a_report():
    assert panic_in(["\x1b[31mpanic: boom\x1b[0m"], 2) == "panic: boom"


def test_a_field_of_a_dumped_object_is_not_quoted():
    lines, _ = recorded("node-logged")
    assert line_explaining_exit([(0, line) for line in lines]) == "Error: invalid state"
    assert last_error(recorded("node-many")[0]) == ""


@pytest.mark.slow
@pytest.mark.long
def test_python_in_the_simulator_gives_the_same_results(jails):
    arguments = {name: f"main.py, {name.removeprefix('python-')}" for name in ERRORS if "python" in name}
    arguments["python-module"] = "-m, main, raise"
    containers = "".join(
        f"  {name}: {{on: node-1, image: python, files: '{HERE}/programs', command: [python, {words}]}}\n"
        for name, words in arguments.items()
    )
    found = {}

    async def read_exits(testbed):
        for program in (await testbed.read_container_output()).programs:
            (end,) = program.exits
            found[program.container] = end.message if end.is_panic else ""

    play(parse(f"title: t\nnodes: 1\nlasts: 1s\ncontainers:\n{containers}"), at_end=read_exits)
    assert found == {name: ERRORS[name] for name in arguments}
