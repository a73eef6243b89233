"""Unix sockets connect the parts of one program."""

import pytest

from shoal.node.model.container import ExecSpec
from tests.shoal.engines.simulator.kernel.conftest import Computers, Play
from tests.shoal.engines.simulator.play import Outcome

PROGRAMS = {
    "streams of asyncio": (
        """
        import asyncio, os, stat

        async def serve(reader, writer):
            writer.write((await reader.readline()).upper())
            writer.close()

        async def main():
            async with await asyncio.start_unix_server(serve, "/tmp/a.sock"):
                print(stat.S_ISSOCK(os.stat("/tmp/a.sock").st_mode))
                reader, writer = await asyncio.open_unix_connection("/tmp/a.sock")
                writer.write(b"hello\\n")
                print(await reader.read())
                writer.close()

        asyncio.run(main())
        """,
        "True\nb'HELLO\\n'\n",
    ),
    "HTTP between threads": (
        """
        import http.client, http.server, socket, socketserver, threading

        class Handler(http.server.BaseHTTPRequestHandler):
            def address_string(self):
                return "local"

            def log_message(self, *_):
                pass

            def do_GET(self):
                self.send_response(200)
                self.send_header("Content-Length", "5")
                self.end_headers()
                self.wfile.write(b"hello")

        server = socketserver.ThreadingUnixStreamServer("/tmp/h.sock", Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for _ in range(3):
            connection = http.client.HTTPConnection("localhost")
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(5)
            connection.sock.connect("/tmp/h.sock")
            connection.request("GET", "/")
            print(connection.getresponse().read().decode())
            connection.close()
        server.shutdown()
        """,
        "hello\nhello\nhello\n",
    ),
    "datagrams with abstract names": (
        """
        import socket

        one, other = (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(2))
        one.bind("\\0one")
        other.sendto(b"first", "\\0one")
        other.bind("/tmp/other")
        other.connect("\\0one")
        other.send(b"second")
        print(one.recvfrom(3), one.recvfrom(9), other.getpeername())
        """,
        "(b'fir', None) (b'second', '/tmp/other') b'\\x00one'\n",
    ),
    "errors": (
        """
        import errno, os, socket

        def outcome(call, *arguments):
            try:
                call(*arguments)
            except OSError as error:
                return errno.errorcode[error.errno]

        def new():
            return socket.socket(socket.AF_UNIX)

        print(outcome(new().connect, "/tmp/s"))
        server = new()
        server.bind("/tmp/s")
        print(outcome(new().connect, "/tmp/s"), outcome(new().bind, "/tmp/s"), new().connect_ex("/tmp/s"))
        server.listen()
        print(outcome(new().connect, "/tmp/s"), outcome(new().send, b"x"))
        server.close()
        print(outcome(new().connect, "/tmp/s"))
        os.unlink("/tmp/s")
        print(outcome(new().bind, "/tmp/s"))
        """,
        "ENOENT\nECONNREFUSED EADDRINUSE 111\nNone ENOTCONN\nECONNREFUSED\nNone\n",
    ),
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_both_ends_in_one_program(play_programs: Play, name: str) -> None:
    program, expected = PROGRAMS[name]

    async def story(computers: Computers) -> Outcome:
        return await computers.run("node-1", program)

    assert play_programs(story) == Outcome(0, expected)


def test_another_process_of_the_container_is_refused(play_programs: Play) -> None:
    server = """
        import socket, time

        with socket.socket(socket.AF_UNIX) as server:
            server.bind("/tmp/s")
            server.listen()
            time.sleep(1000)
    """
    client = "import socket; print(socket.socket(socket.AF_UNIX).connect_ex('/tmp/s'))"

    async def story(computers: Computers) -> bytes:
        await computers.start("node-1", "server", server)
        await computers.world.clock.sleep(1)
        execs = computers.world.running_agent("node-1").execs
        identity = await execs.create("server", ExecSpec(command=("python", "-c", client)))
        terminal = await execs.start(identity, console_size=(0, 0))
        return b"".join([output.data async for output in terminal])

    assert play_programs(story) == b"111\n"
