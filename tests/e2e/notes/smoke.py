"""Runs in the container of `web`. Its fixture calls the store, and it has a server of its own."""

import socket
import sys
import uuid
from urllib.request import urlopen

with socket.create_server(("127.0.0.1", 0)) as own, socket.create_connection(own.getsockname()) as client:
    client.sendall(b"GET /own HTTP/1.1\r\n\r\n")
    assert own.accept()[0].recv(3) == b"GET"
urlopen("http://store:8000/fixtures", b"fixture", timeout=3).read()
url, note = f"http://{sys.argv[1]}:8000/notes", uuid.uuid4().hex.encode() * 5000
urlopen(url, note, timeout=3).read()
assert urlopen(url, timeout=3).read().count(note) == 1
