"""The web server of the image traefik/whoami: its page shows the server's name and the request.

It runs inside containers, with the standard library of Python alone.
"""

import argparse
import fcntl
import os
import signal
import socket
import struct
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

GET_ADDRESS = 0x8915
"""SIOCGIFADDR of netdevice(7)."""
ENDED_BY_SIGNAL = 2
"""The exit code of the original, a Go program, when it is PID 1 and receives a signal."""


def ipv4_addresses() -> list[str]:
    """Return the IPv4 address of each network interface that has one."""
    found = []
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asked:
        for _, name in socket.if_nameindex():
            try:
                answer = fcntl.ioctl(asked, GET_ADDRESS, struct.pack("256s", name.encode()))
            except OSError:
                continue
            found.append(socket.inet_ntoa(answer[20:24]))
    return found


class WhoamiHandler(BaseHTTPRequestHandler):
    """Answers each HTTP request with the server's host name and IP addresses, and a copy of the request."""

    protocol_version = "HTTP/1.1"
    name = ""

    def answer(self) -> None:
        """Respond with a text page that describes this server and echoes the request's headers."""
        self.rfile.read(int(self.headers.get("Content-Length") or 0))
        lines = [f"Name: {self.name}"] if self.name else []
        lines += [f"Hostname: {socket.gethostname()}", *(f"IP: {address}" for address in ipv4_addresses())]
        client = self.client_address[0].removeprefix("::ffff:")
        lines.append(f"RemoteAddr: {f'[{client}]' if ':' in client else client}:{self.client_address[1]}")
        lines.append(f"{self.command} {self.path} HTTP/1.1\r")
        first = ("host", "user-agent")
        headers = [(name.title(), text) for name, text in self.headers.items()]
        lines += [f"{name}: {text}\r" for key in first for name, text in headers if name.lower() == key]
        lines += [f"{name}: {text}\r" for name, text in sorted(headers) if name.lower() not in first]
        body = ("\n".join(lines) + "\n\r\n").encode("latin-1")
        self.send_response_only(200)
        self.send_header("Date", self.date_time_string())
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = answer  # noqa: N815

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Do not log the request, because the original traefik/whoami has no access log."""


class DualStackServer(ThreadingHTTPServer):
    """An HTTP server that accepts both IPv4 and IPv6 on one socket, because localhost may resolve to ::1."""

    address_family = socket.AF_INET6


def main() -> None:
    """Run the whoami web server until SIGTERM or SIGINT arrives."""
    parser = argparse.ArgumentParser("whoami")
    parser.add_argument("--port", "-port", type=int, default=os.environ.get("WHOAMI_PORT_NUMBER", "80"))
    parser.add_argument("--name", "-name", default=os.environ.get("WHOAMI_NAME", ""))
    options = parser.parse_args()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: os._exit(ENDED_BY_SIGNAL))
    WhoamiHandler.name = options.name
    try:
        server = (DualStackServer if socket.has_dualstack_ipv6() else ThreadingHTTPServer)(
            ("", options.port), WhoamiHandler
        )
    except (OSError, OverflowError) as error:
        sys.exit(f"listen tcp :{options.port}: {error}")
    sys.stdout.write(f"Starting up on port {options.port}\n")
    sys.stdout.flush()
    server.serve_forever()


if __name__ == "__main__":
    main()
