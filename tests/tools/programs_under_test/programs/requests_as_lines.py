"""Requests and answers as lines of JSON over TCP. All programs here talk in this way."""

import json
import socket
import socketserver

PORT = 8000


class Failed(Exception):
    """What was asked for has certainly not happened."""


def ask(server, function, key="", argument=None, timeout_s=4.0):
    """Send a request; return the result, and the outcome: ok, failed or unknown."""
    try:
        with socket.create_connection((server, PORT), timeout_s) as connection:
            connection.sendall(json.dumps([function, key, argument]).encode() + b"\n")
            return json.loads(connection.makefile().readline())
    except (OSError, ValueError) as error:
        return {"result": type(error).__name__, "outcome": "unknown"}


def result(server, function, key="", argument=None, timeout_s=0.5):
    """Send a request; return its result. Raises Failed, and TimeoutError if nobody knows what happened."""
    answer = ask(server, function, key, argument, timeout_s)
    if answer["outcome"] == "failed":
        raise Failed(answer["result"])
    if answer["outcome"] == "unknown":
        raise TimeoutError(answer["result"])
    return answer["result"]


def serve(functions):
    """Answer requests for ever. Each function gets a key and an argument."""

    class Client(socketserver.StreamRequestHandler):
        def handle(self):
            for line in self.rfile:
                function, key, argument = json.loads(line)
                try:
                    answer = {"result": functions[function](key, argument), "outcome": "ok"}
                except Failed as error:
                    answer = {"result": str(error), "outcome": "failed"}
                except TimeoutError as error:
                    answer = {"result": str(error), "outcome": "unknown"}
                self.wfile.write(json.dumps(answer).encode() + b"\n")

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True

        def handle_error(self, request, address):
            """Leave a client alone that did not wait for its answer."""

    Server(("", PORT), Client).serve_forever()
