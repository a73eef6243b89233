"""Registries on loopback: Debian's docker-registry, and one that does wrong on purpose."""

import contextlib
import json
import socket
import ssl
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tests.node.images.making import Made
from tests.support.session import need_command
from tests.support.waiting import wait_until

USER, PASSWORD = "ada", "analytical-engine"
HTPASSWD = "ada:$2y$05$PfYP5ZqUjpeSfKnGfBknKu3chs.feMli6nwHhDD3NtNOmB1uhulx."


def settings(folder: Path, address: str, **http: Any) -> dict[str, Any]:
    return {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(folder)}},
        "http": {"addr": address, **http},
    }


@contextlib.contextmanager
def real_registry(folder: Path, *, has_password: bool = False, program: Path | None = None) -> Iterator[str]:
    """Yield its host:port."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    folder.mkdir(exist_ok=True)
    (folder / "users").write_text(HTPASSWD)
    login = {"auth": {"htpasswd": {"realm": "tests", "path": f"{folder}/users"}}} if has_password else {}
    (folder / "settings").write_text(json.dumps(settings(folder, address) | login))
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(
            [program or need_command("docker-registry", "docker-registry"), "serve", folder / "settings"],
            stdout=log,
            stderr=log,
        ) as process,
    ):
        try:
            wait_until(lambda: "listening on" in (folder / "log").read_text(), why="no registry")
            yield address
        finally:
            process.kill()


def publish(made: Made, name: str, *options: str) -> str:
    """Let skopeo push an image. Return its name."""
    with tempfile.TemporaryDirectory() as folder:
        command = [
            need_command("skopeo", "skopeo"),
            "--insecure-policy",
            "copy",
            "-q",
            "--all",
            "--dest-tls-verify=false",
            *options,
        ]
        subprocess.run([*command, made.write_layout(Path(folder)), f"docker://{name}"], check=True)
    return name


class Asked(BaseHTTPRequestHandler):
    """One request to a FaultyRegistry."""

    server: FaultyRegistry

    def do_GET(self) -> None:
        with contextlib.suppress(ConnectionError):
            if not self.server.fault(self):
                self.answer(206 if self.first else 200, self.data)

    def do_PUT(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.do_GET()

    do_HEAD = do_POST = do_PUT  # noqa: N815 - http.server asks for these names

    @property
    def is_layer(self) -> bool:
        return any(
            self.path.endswith(layer["digest"]) for layer in self.server.made.manifest.get("layers", [])[-1:]
        )

    @property
    def first(self) -> int:
        return int(self.headers.get("Range", "=0").partition("=")[2].rstrip("-"))

    @property
    def data(self) -> bytes:
        made = self.server.made
        return made.blobs.get(self.path.rpartition("/")[2], json.dumps(made.manifest).encode())[self.first :]

    def answer(self, status: int, data: bytes, sent: int | None = None, **headers: str) -> bool:
        self.send_response(status)
        for name, value in {"Content_Length": str(len(data)), **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        if self.command == "HEAD":
            return True
        if self.is_layer:
            self.server.layer_bytes += len(data[:sent])
        self.wfile.write(data[:sent])
        return True

    def log_message(self, *_: Any) -> None:
        pass


class FaultyRegistry(ThreadingHTTPServer):
    """Serves one image under every name. ``fault`` sees each request first, and may answer it."""

    def __init__(
        self,
        made: Made,
        fault: Callable[[Asked], Any] = lambda asked: False,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        super().__init__(("127.0.0.1", 0), Asked)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.made, self.fault = made, fault
        self.layer_bytes = 0
        """Sent of the last layer."""
        self.address = f"127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()
