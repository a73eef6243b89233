"""The Engine API client reuses connections, but none that the node has closed."""

import socketserver
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler

import pytest

from shoal.docker.api.errors import EngineApiError
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import wait_until


class Node(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    accepted = closed = 0

    def get_request(self):
        self.accepted += 1
        return super().get_request()

    def shutdown_request(self, request):
        super().shutdown_request(request)
        self.closed += 1


class Echo(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        length = "" if self.path == "/hijack" else f"Content-Length: {len(self.path)}\r\n"
        self.wfile.write(f"HTTP/1.1 200 OK\r\n{length}\r\n{self.path}".encode())
        self.close_connection = self.path in ("/hijack", "/restart")


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # the path of a socket must be short
    with Node("docker.sock", Echo) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


@pytest.mark.parametrize(("keeps_alive", "connections"), [(False, 3), (True, 1)])
def test_requests_share_a_connection_until_the_client_is_closed(node, keeps_alive, connections):
    with closing(RawEngineClient(node.server_address, keeps_alive=keeps_alive)) as engine:
        assert [engine.request_bytes("GET", f"/{n}") for n in range(3)] == [b"/0", b"/1", b"/2"]
    wait_until(lambda: node.closed == node.accepted == connections)
    with pytest.raises(EngineApiError, match="the client is closed"):
        engine.request_bytes("GET", "/")


@pytest.mark.parametrize("path", ["/hijack", "/restart"])
def test_a_connection_that_the_node_has_closed_fails_no_request(node, path):
    with closing(RawEngineClient(node.server_address, keeps_alive=True)) as engine:
        assert engine.request_bytes("GET", path) == path.encode()
        wait_until(lambda: node.closed == 1)
        assert engine.request_bytes("GET", "/next") == b"/next"
