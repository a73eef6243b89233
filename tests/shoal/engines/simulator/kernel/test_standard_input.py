"""Programs read what users type, or send with `docker run -i`; with `-t`, on a terminal."""

import asyncio
import textwrap

import pytest

from shoal.node.model.container import ContainerSpec
from shoal.node.model.output import DockerAttachOptions
from tests.shoal.engines.simulator.kernel.conftest import Computers, Play
from tests.shoal.engines.simulator.play import Outcome

READERS = {
    "input": """
        print(input("name? "), input())
        try:
            input()
        except EOFError:
            print("end")
    """,
    "lines": """
        import sys

        print("name? ", end="")
        print(*(line.strip() for line in sys.stdin))
        print("end")
    """,
    "bytes": """
        import sys

        first = sys.stdin.buffer.readline()
        print("name? ", end="")
        print((first + sys.stdin.buffer.read()).decode().replace("\\n", " ").strip())
        print("end")
    """,
    "open": """
        with open("/dev/stdin") as file, open("/dev/stdout", "w") as output:
            output.write(f"name? {' '.join(file.read().split())}\\nend\\n")
    """,
    "select": """
        import os, select

        data, piece = b"", b"x"
        while piece:
            if select.select([0], [], [], 0.1)[0]:
                piece = os.read(0, 3)
                data += piece
        print("name?", *data.decode().split())
        print("end")
    """,
    "asyncio": """
        import asyncio, sys

        async def main():
            reader, loop = asyncio.StreamReader(), asyncio.get_running_loop()
            await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
            transport, _ = await loop.connect_write_pipe(asyncio.Protocol, sys.stdout)
            transport.write(b"name? " + b" ".join((await reader.read()).split()) + b"\\nend\\n")

        asyncio.run(main())
    """,
}
DEBUGGED = """
    import os, sys

    sides = 3
    breakpoint()
    print(sides, sys.stdin.isatty(), os.ttyname(1))
"""


async def talk(computers: Computers, command: tuple[str, ...], *typed: bytes, terminal: bool) -> Outcome:
    """`docker run -i`, with a second between what is typed."""
    spec = ContainerSpec(
        image="python", command=command, network_mode="app", open_stdin=True, stdin_once=True, tty=terminal
    )
    agent = computers.world.running_agent("node-1")
    identity, _ = await agent.containers.create("", spec)
    attached = agent.programs.attach(
        identity, DockerAttachOptions(stream=True, stdin=True, stdout=True, stderr=True)
    )
    ended = agent.programs.wait_for_exit(identity, "next-exit")
    await agent.containers.start(identity)

    async def type_all() -> None:
        for piece in typed:
            await computers.world.clock.sleep(1)
            await attached.write(piece)
        attached.close_stdin()

    typing = asyncio.create_task(type_all())
    text = b"".join([output.data async for output in attached]).decode()
    await typing
    return Outcome((await ended).exit_code, text)


@pytest.mark.parametrize("way", READERS)
def test_a_program_reads_what_is_sent_to_it(play_programs: Play, way: str) -> None:
    async def story(computers: Computers) -> Outcome:
        command = ("python", "-c", textwrap.dedent(READERS[way]))
        return await talk(computers, command, b"joe\n", b"blow\n", terminal=False)

    assert play_programs(story) == Outcome(0, "name? joe blow\nend\n")


def test_a_script_comes_through_a_pipe(play_programs: Play) -> None:
    async def story(computers: Computers) -> Outcome:
        script = b"import sys\n", b"print(sys.argv)\n"
        return await talk(computers, ("python", "-", "x"), *script, terminal=False)

    assert play_programs(story) == Outcome(0, "['-', 'x']\n")


def test_a_breakpoint_opens_a_debugger_on_the_terminal(play_programs: Play) -> None:
    async def story(computers: Computers) -> Outcome:
        command = ("python", "-c", textwrap.dedent(DEBUGGED))
        return await talk(computers, command, b"sides = 5\x7f4\r", b"c\r", terminal=True)

    outcome = play_programs(story)
    assert isinstance(outcome, Outcome)
    assert outcome.text.endswith("(Pdb) sides = 5\b \b4\r\n(Pdb) c\r\n4 True /dev/pts/0\r\n")


def test_more_can_come_after_the_end_on_a_terminal(play_programs: Play) -> None:
    program = "import sys; print(sys.stdin.read().split()); print(input())"

    async def story(computers: Computers) -> Outcome:
        typed = b"a\rb\r\x04", b"c\r"
        return await talk(computers, ("python", "-c", program), *typed, terminal=True)

    assert play_programs(story) == Outcome(0, "a\r\nb\r\n['a', 'b']\r\nc\r\nc\r\n")


def test_python_alone_on_a_terminal_is_interactive(play_programs: Play) -> None:
    async def story(computers: Computers) -> Outcome:
        return await talk(computers, ("python",), b"6 * 7\r", b"exit(3)\r", terminal=True)

    outcome = play_programs(story)
    assert isinstance(outcome, Outcome)
    assert outcome.code == 3
    assert outcome.text.endswith(">>> 6 * 7\r\n42\r\n>>> exit(3)\r\n")
