"""A member of a replicated set. It answers each line `add VALUE` or `read` on port 7001."""

import asyncio
import socket
import time

import raftos

# raftos 0.2.6 predates Python 3.10.
Queue = asyncio.Queue
asyncio.Queue = lambda **_: Queue()
asyncio.futures.InvalidStateError = asyncio.InvalidStateError


def address(name: str) -> str:
    """Wait until a member exists, and return its address."""
    while True:
        try:
            return f"{socket.gethostbyname(name)}:7000"
        except OSError:
            time.sleep(0.2)


def log_election() -> None:
    """Print the state in which this member has become the leader."""
    state = raftos.server.Node.nodes[0].state
    uncommitted = state.log.last_log_index - state.log.commit_index
    print(f"leads term {state.storage.term} with {uncommitted} uncommitted entries", flush=True)


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Answer the lines of a client. Only the leader takes writes."""
    async for line in reader:
        match line.decode().split():
            case ["read"]:
                reply = " ".join(raftos.server.Node.nodes[0].state.state_machine._get_file_content())
            case ["add", value] if raftos.get_leader() == me:
                try:
                    await asyncio.wait_for(raftos.Replicated(value).set(1), 4)
                    reply = "OK"
                except TimeoutError:
                    reply = "error: timeout"
            case _:
                reply = "refused"
        writer.write(f"{reply}\n".encode())


async def main() -> None:
    """Join the cluster, and serve clients."""
    serializer = raftos.serializers.JSONSerializer
    raftos.configure({"log_path": "/data", "serializer": serializer, "on_leader": log_election})
    await raftos.register(me, cluster=[address(name) for name in ("n1", "n2", "n3")])
    raftos.server.Node.nodes[0].state.state_machine.exists("")  # creates the file
    await (await asyncio.start_server(serve, "127.0.0.1", 7001)).serve_forever()


me = address(socket.gethostname())
asyncio.run(main())
