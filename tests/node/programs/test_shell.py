"""The small shell as a student uses it: what it runs, what it says, what it refuses."""

import asyncio
import contextlib
import resource

import pytest
from hypothesis import given
from hypothesis import strategies as st

from shoal.engines.simulator.world import World
from shoal.node.model.container import ContainerSpec
from shoal.node.model.output import DockerAttachOptions
from shoal.node.programs.options import REAL_ONES, UnsupportedUsage
from shoal.node.programs.shell.grammar import parse_script
from shoal.node.programs.shell.words import ShellSyntaxError
from shoal.node.programs.terminal import LineDiscipline, to_terminal_newlines
from tests.node.programs.containers import log_of
from tests.shoal.engines.simulator.play import Outcome, play, run, settle, start

MEMORY_BYTES_MAX = 100_000_000


def sh(text: str) -> Outcome:
    """`docker run --rm --network none alpine sh -c TEXT`."""
    outcomes: list[Outcome] = []

    async def scenario(world: World) -> None:
        outcomes.append(await run(world, "node-1", "none", "sh", "-c", text))

    play(scenario, nodes=1, swarm=False)
    return outcomes[0]


@pytest.mark.parametrize(
    ("text", "output"),
    [
        ("echo one; echo two # a comment", "one\ntwo\n"),
        ("true && echo yes || echo no", "yes\n"),
        ("false && echo yes || echo no", "no\n"),
        ("! false && echo turned", "turned\n"),
        ('echo \'a  b\' "c  d" e\\ f "" g', "a  b c  d e f  g\n"),
        ('x=5; echo $x ${x}y \'$x\' "$x" "\\$x"', "5 5y $x 5 $x\n"),
        ('x=\'a  b\'; echo $x "$x"; y=$x; echo "$y"', "a b a  b\na  b\n"),
        ("x=1 sh -c 'echo $x$0 $1' one two; echo [$x]", "1one two\n[]\n"),
        ("false; echo $?; x=5; echo $?", "1\n0\n"),
        ("for i in 1 2 3; do echo -n $i; done; echo", "123\n"),
        ("for i in 1 2 3; do if [ $i = 2 ]; then continue; fi; echo $i; done", "1\n3\n"),
        ("while true; do echo once; break; done; echo after", "once\nafter\n"),
        ("if [ a = b ]; then echo same; else echo other; fi", "other\n"),
        ("if false; then echo never; fi; echo $?", "0\n"),
        ("echo hidden > /dev/null; echo err >&2; echo out", "err\nout\n"),
        ("echo text > /tmp/f; echo more >> /tmp/f; cat /tmp/f; cat < /tmp/f | grep mo", "text\nmore\nmore\n"),
        ("cat /nosuch 2>/dev/null; echo $?; cat /nosuch 2>&1 | wc -l", "1\n1\n"),
        ("cd /tmp && pwd", "/tmp\n"),
        ("sleep 1 & echo first; wait; echo last", "first\nlast\n"),
        ("echo a b c | while read first rest; do echo $first/$rest; done", "a/b c\n"),
        ("echo 'for x in \"$@\"; do echo $x; done' >/s; sh /s 'a b' c", "a b\nc\n"),
        ("exec echo gone; echo never", "gone\n"),
        ("head -c 70000 /dev/zero | wc -c", "70000\n"),
    ],
)
def test_what_it_prints(text: str, output: str) -> None:
    assert sh(text).text == output


@pytest.mark.parametrize(
    ("text", "code", "words"),
    [
        ("exit 3", 3, ""),
        ("false; true", 0, ""),
        ("echo 'open", 2, "sh: unterminated quoted string\n"),
        ("if true; then echo", 2, "sh: syntax error: unexpected end of file\n"),
        ("echo | | wc", 2, 'sh: syntax error: unexpected "|"\n'),
        ("echo x >/no/such", 1, "sh: can't create /no/such: nonexistent directory, or a directory itself\n"),
        ("cat < /nosuch", 1, "sh: can't open /nosuch: no such file\n"),
        ("cat /nosuch", 1, "cat: can't open '/nosuch': No such file or directory\n"),
        ("break", 0, ""),
    ],
)
def test_how_it_ends(text: str, code: int, words: str) -> None:
    assert sh(text) == Outcome(code, words)


@pytest.mark.parametrize(
    ("text", "what"),
    [
        ("case x in x) echo;; esac", "case"),
        ("f() { echo; }", "a function"),
        ("cat <<E\nE", "<<"),
        ("echo $(date)", "$("),
        ("(cd /tmp; ls)", "("),
        ("echo ${x:-y}", "${x:-y}"),
        ("echo `date`", "`"),
        ("cat /etc/*", "the pattern /etc/*"),
        ("sh -x", "-x"),
        ("exit a", "exit a"),
    ],
)
def test_what_it_does_not_know_it_refuses_and_names_the_real_one(text: str, what: str) -> None:
    outcome = sh(text)
    assert outcome.code == 2
    assert outcome.text.endswith(f": {what} is not known to this stub of sh: {REAL_ONES}\n") or (
        f"{what} is not known to this stub of exit" in outcome.text
    )


def test_an_unknown_program_is_told_with_a_hint_at_the_real_ones() -> None:
    outcome = sh("perl x")
    assert outcome.code == 127
    assert outcome.text.startswith("sh: perl: not found: ")
    assert REAL_ONES in outcome.text


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("x=0123456789; while true; do x=$x$x; done", "sh: out of memory"),
        ("while true; do sleep 9999 & done", "can't fork: Resource temporarily unavailable"),
        ("echo sh /s >/s; sh /s", "can't fork: Resource temporarily unavailable"),
        ("while true; do head -c 100000 /dev/zero >>/big || exit; done", "No space left on device"),
        ("if " * 5_000, "nested too deeply"),
    ],
)
def test_what_grows_without_end_is_stopped(text: str, said: str) -> None:
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    assert said in sh(text).text
    assert (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before) * 1024 < MEMORY_BYTES_MAX


def test_a_loop_without_end_lets_others_live_and_can_be_killed() -> None:
    async def scenario(world: World) -> None:
        await start(world, "node-1", "busy", "none", "sh", "-c", "while true; do :; done | cat")
        agent = world.running_agent("node-1")
        await world.clock.sleep(1)
        await agent.containers.kill("busy", 9)
        await world.clock.sleep(0.1)
        assert agent.container_records.find("busy").state.exit_code == 137
        assert len(asyncio.all_tasks()) < 100

    play(scenario, nodes=1, swarm=False)


def test_a_paused_container_stands_still_whatever_its_shell_has_started() -> None:
    async def scenario(world: World) -> None:
        script = "while true; do echo turn; sleep 1; done | cat"
        await start(world, "node-1", "busy", "none", "sh", "-c", script)
        agent = world.running_agent("node-1")
        await world.clock.sleep(2.5)
        await agent.containers.pause("busy")
        await world.clock.sleep(5)
        assert await log_of(world, "node-1", "busy") == "turn\n" * 3
        await agent.containers.unpause("busy")
        await world.clock.sleep(5)
        assert len((await log_of(world, "node-1", "busy")).splitlines()) > 3
        await agent.containers.pause("busy")
        await agent.containers.kill("busy", 9)
        await world.clock.sleep(0.1)
        assert agent.container_records.find("busy").state.exit_code == 137

    play(scenario, nodes=1, swarm=False)


async def typed(world: World, *lines: bytes) -> str:
    """`docker run -it alpine sh`: what the terminal shows."""
    agent = world.running_agent("node-1")
    spec = ContainerSpec(image="alpine", command=("sh",), network_mode="none", tty=True, open_stdin=True)
    await agent.containers.create("one", spec)
    terminal = agent.programs.attach("one", DockerAttachOptions(stream=True, stdin=True))
    await agent.containers.start("one")
    for keys in lines:
        assert agent.container_records.find("one").state.status == "running"
        await terminal.write(keys)
        await settle(world, 0.1)
    return await log_of(world, "node-1", "one")


@pytest.mark.parametrize(
    "loop",
    [
        "while :; do :; done",
        "while :; do sleep 1; done | cat",
        "for i in 1 2 3; do sleep 100; done",
        "while read line; do :; done",
        "sleep 1000 & wait",
    ],
)
def test_ctrl_c_ends_what_the_shell_is_at(loop: str) -> None:
    async def scenario(world: World) -> None:
        shown = await typed(world, f"{loop}\n".encode(), b"\x03", b"echo code $?\n")
        assert shown.endswith("\r\ncode 130\r\n")

    play(scenario, nodes=1, swarm=False)


def test_a_terminal_has_a_prompt_and_the_end_of_a_programs_input_is_not_the_shells() -> None:
    async def scenario(world: World) -> None:
        shown = await typed(
            world, b"cd /tmp\n", b"cat\n", b"heard\n", b"\x04", b"if true\n", b"then pwd; fi\n"
        )
        assert shown.startswith("/ # cd /tmp\r\n/tmp # cat\r\n")
        assert shown.count("heard\r\n") == 2
        assert shown.endswith("if true\r\n> then pwd; fi\r\n/tmp\r\n")
        terminal = world.running_agent("node-1").programs.attach(
            "one", DockerAttachOptions(stream=True, stdin=True)
        )
        await terminal.write(b"\x04")
        await settle(world, 0.1)
        assert world.running_agent("node-1").container_records.find("one").state.status == "exited"

    play(scenario, nodes=1, swarm=False)


@given(st.text("ab \n'\"\\$`(){}|&;<>0*=#if", max_size=30) | st.text(max_size=30))
def test_any_text_is_a_program_or_refused(text: str) -> None:
    with contextlib.suppress(ShellSyntaxError, UnsupportedUsage):
        parse_script(text)


@given(st.lists(st.binary(max_size=12), max_size=8))
def test_any_keys_may_be_typed(pieces: list[bytes]) -> None:
    discipline = LineDiscipline()
    for piece in pieces:
        keys = discipline.process_keystrokes(piece)
        assert not keys.data or keys.data.endswith(b"\n") or 4 in piece


def test_a_terminal_edits_lines_and_turns_control_keys_into_signals() -> None:
    discipline = LineDiscipline()
    assert discipline.process_keystrokes(b"ecj\x7fho hi\r").data == b"echo hi\n"
    assert discipline.process_keystrokes(b"wrong\x15right\r").data == b"right\n"
    assert discipline.process_keystrokes(b"one two\x17three\r").data == b"one three\n"
    assert discipline.process_keystrokes(b"half\x03").signals == (2,)
    assert discipline.process_keystrokes(b"\x04").ended
    assert discipline.process_keystrokes(b"up\x1b[A\r").data == b"up\n"
    assert to_terminal_newlines(b"a\nb\r\n") == b"a\r\nb\r\n"
