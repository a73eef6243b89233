"""A client of beanstalkd that stays alive. It answers each line `add VALUE` or `read` with one line."""

import socket
import sys

server = socket.create_connection(("127.0.0.1", 11300)).makefile("rw", newline="")


def ask(text: str) -> list[str]:
    """Send a command, and return the words of its reply."""
    server.write(text + "\r\n")
    server.flush()
    return server.readline().split()


for line in sys.stdin:
    words = line.split()
    if words[0] == "add":
        reply = ask(f"put 0 0 600 {len(words[1])}\r\n{words[1]}")
        print("OK" if reply[0] == "INSERTED" else f"error: {reply}", flush=True)
    else:  # take every job, and give all of them back
        jobs = {}
        while (reply := ask("reserve-with-timeout 0"))[0] == "RESERVED":
            jobs[reply[1]] = server.readline().strip()
        for job in jobs:
            ask(f"release {job} 0 0")
        print(*jobs.values(), flush=True)
