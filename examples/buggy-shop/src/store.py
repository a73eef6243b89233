"""A very small Redis client, and the switches."""

import os
import socket


def fixed(name):
    return os.environ.get(name) == "fixed"


class Redis:
    def __init__(self, timeout=None):
        self.file = socket.create_connection(("redis", 6379), timeout).makefile("rwb")

    def __call__(self, *words):
        self.file.write(
            (f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in map(str, words))).encode()
        )
        self.file.flush()
        return self.reply()

    def reply(self):
        line = self.file.readline().decode().strip()
        if not line or line[0] == "-":
            raise ConnectionError(line or "Redis has closed the connection")
        if line[1:] == "-1":
            return None
        if line[0] == "*":
            return [self.reply() for _ in range(int(line[1:]))]
        return self.file.readline().decode().strip() if line[0] == "$" else line[1:]
