"""Builds the kit of the story: one folder with all that story.sh needs, to copy to the machine under test.

story.sh          the phases
project/          the user's Compose project
docker-registry   Debian's registry
registry/         its storage, with the project's three images
"""

import http.client
import json
import shutil
import subprocess
from contextlib import closing
from pathlib import Path

from tests.node.images import originals
from tests.node.images.making import Made, archive, entry, image
from tests.node.images.registries import real_registry
from tests.support import debian
from tests.support.waiting import TIMEOUT_S

HERE = Path(__file__).parent
PACKAGES = (
    "bash",
    "coreutils",
    "dash",
    "findutils",
    "util-linux",
    "libc-bin",
    "postgresql-15",
    "redis-server",
    "python3-psycopg2",
    "python3-redis",
)


def write_kit(folder: Path, say: debian.Say) -> None:
    """Create ``folder``, readable by all users. It needs root, and caches downloads. Raises NoPackages."""
    shutil.copytree(HERE / "project", folder / "project")
    shutil.copy(HERE / "story.sh", folder)
    shutil.copy(debian.tree("bookworm", ("docker-registry",), say) / "usr/bin/docker-registry", folder)
    with real_registry(folder / "registry", program=folder / "docker-registry") as address:
        for name, made in _images().items():
            _push(made, address, name)
    subprocess.run(["chmod", "-R", "a+rX", folder], check=True)


def _images() -> dict[str, Made]:
    """Return the images by their names in a mirror of Docker Hub."""
    common = originals.debian(PACKAGES, ["/usr/lib/python3/dist-packages"])

    def server(entrypoint: str, port: int, **config: object) -> Made:
        script = entry(f"usr/local/bin/{entrypoint}", (HERE / "images" / entrypoint).read_bytes(), mode=0o755)
        own = {"Entrypoint": [entrypoint], "ExposedPorts": {f"{port}/tcp": {}}, "Env": [originals.PATH]}
        return image([*common, archive(script)], own | config)

    data = "/var/lib/postgresql/data"
    return {
        "library/postgres:15": server(
            "postgres-entrypoint.sh",
            5432,
            Cmd=["postgres"],
            Env=[originals.PATH, f"PGDATA={data}"],
            Volumes={data: {}},
            StopSignal="SIGINT",
        ),
        "library/redis:7": server(
            "redis-entrypoint.sh", 6379, Cmd=["redis-server"], Volumes={"/data": {}}, WorkingDir="/data"
        ),
        "story/web:1": server("web.py", 8000, Cmd=None, User="nobody", StopSignal="SIGINT"),
    }


def _push(made: Made, address: str, name: str) -> None:
    """Upload an image, each blob in one piece (opencontainers/distribution-spec)."""

    def send(method: str, url: str, body: bytes = b"", kind: str = "application/octet-stream") -> str:
        with closing(http.client.HTTPConnection(address, timeout=TIMEOUT_S)) as connection:
            connection.request(method, url, body, {"Content-Type": kind})
            response = connection.getresponse()
            assert response.status in (201, 202), f"{method} {url}: {response.read()!r}"
            return response.headers["Location"]

    repository, _, tag = name.partition(":")
    for digest, data in made.blobs.items():
        upload = send("POST", f"/v2/{repository}/blobs/uploads/")
        send("PUT", f"{upload}&digest={digest}", data)
    send(
        "PUT",
        f"/v2/{repository}/manifests/{tag}",
        json.dumps(made.manifest).encode(),
        made.manifest["mediaType"],
    )
