"""Offers assembled images to Shoal: as a mirror of Docker Hub, and in a Docker engine."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from shoal.node.model.reference import DOCKER_HUB, parse_image_reference
from tests.tools.projects.images import MANIFEST
from tests.tools.projects.layers import blob
from tests.tools.projects.packages import cache, run

SHOAL = (sys.executable, "-m", "shoal")


class Registry(ThreadingHTTPServer):
    """A read-only registry on loopback. ``images`` has the digest of the manifest for each name."""

    def __init__(self, images: Mapping[str, str]) -> None:
        super().__init__(("127.0.0.1", 0), _Request)
        self.address = f"127.0.0.1:{self.server_port}"
        self.manifests = {}
        for name, manifest in images.items():
            reference = parse_image_reference(name)
            self.manifests[f"/v2/{reference.path}/manifests/{reference.digest_or_tag}"] = manifest


class _Request(BaseHTTPRequestHandler):
    server: Registry

    def do_GET(self) -> None:
        by_digest = re.fullmatch(r"/v2/.+/(?:blobs|manifests)/(sha256:[0-9a-f]{64})", self.path)
        name = by_digest[1] if by_digest else self.server.manifests.get(self.path)
        if name is None or not blob(name).exists():
            self.send_response(200 if self.path == "/v2/" else 404)
            self.end_headers()
            return
        self.send_response(200)
        self.send_header("Content-Type", MANIFEST if "/manifests/" in self.path else "application/x-tar")
        self.send_header("Content-Length", str(blob(name).stat().st_size))
        self.send_header("Docker-Content-Digest", name)
        self.end_headers()
        if self.command == "GET":
            with blob(name).open("rb") as file, contextlib.suppress(ConnectionError):
                shutil.copyfileobj(file, self.wfile)

    do_HEAD = do_GET  # noqa: N815 - http.server asks for this name

    def log_message(self, *_: object) -> None:
        """Keep the terminal for the results."""


@contextlib.contextmanager
def offered(images: Mapping[str, str]) -> Iterator[dict[str, str]]:
    """Yield the variables with which Shoal finds these images, and no others. Raises NotPrepared.

    The layers have a store of their own, so that no other cluster takes them for the official images.
    """
    with Registry(images) as registry, contextlib.ExitStack() as stack:
        threading.Thread(target=registry.serve_forever, daemon=True).start()
        stack.callback(registry.shutdown)
        variables = {
            "SHOAL_NODE_INTERNET": "false",
            "SHOAL_NODE_REGISTRY_MIRROR": f"http://{registry.address}",
            "SHOAL_NODE_LAYER_STORE": str(cache() / "store"),
            "SHOAL_LOCAL_IMAGES": "false",
        }
        if foreign := [name for name in images if parse_image_reference(name).registry != DOCKER_HUB]:
            engine = stack.enter_context(_engine(variables))
            for name in foreign:
                reference = parse_image_reference(name)
                served = f"{registry.address}/{reference.path}:{reference.digest_or_tag}"
                run("docker", "--host", engine, "pull", served)
                run("docker", "--host", engine, "tag", served, name)
            variables |= {"DOCKER_HOST": engine, "SHOAL_LOCAL_IMAGES": "true"}
        yield variables


@contextlib.contextmanager
def _engine(variables: Mapping[str, str]) -> Iterator[str]:
    """Yield the address of a host that stands for the user's engine. A mirror serves only Docker Hub."""
    with tempfile.TemporaryDirectory(prefix="engine-") as home:
        own = {**variables, "SHOAL_HOME": home, "SHOAL_CLUSTER": "engine"}
        try:
            run(*SHOAL, "up", "--detach", "--hosts", "1", "--no-swarm", variables=own)
            shown = subprocess.check_output([*SHOAL, "env", "node-1"], env={**os.environ, **own}, text=True)
            yield re.findall(r"unix://[^\s'\"]+", shown)[0]
        finally:
            run(*SHOAL, "down", variables=own)
