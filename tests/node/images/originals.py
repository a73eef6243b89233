"""Stands for the images of Docker Hub that the examples use. Their programs are Debian's.

Like the originals, they start as root, prepare their folders, and go on as a user of their own.
"""

import gzip
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from tests.node.images.making import Made, archive, busybox, digest, entry, image, link
from tests.support.debian import Release, cache
from tests.support.waiting import outside_time_limit

Layer = bytes | tuple[str, bytes]
PROJECT = Path(__file__).parents[3] / "examples/project"
PACKAGES = (
    "bash",
    "coreutils",
    "dash",
    "util-linux",
    "libc-bin",
    "python3-pip",
    "postgresql-15",
    "redis-server",
    "nginx",
)
NOT_NEEDED = (
    "*LLVM*",
    "*libz3*",
    "*/bitcode",
    "*/llvmjit*",
    "*/perl*",
    "*/EXTERNALLY-MANAGED",
    "*/share/doc",
    "*/share/man",
    "*/share/locale",
    "*/share/i18n",
)
USERS = {"root": 0, "nginx": 101, "redis": 998, "postgres": 999, "nobody": 65534}
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/lib/postgresql/15/bin"

POSTGRES = """#!/bin/bash -e
if [ "$(id -u)" = 0 ]; then
    export PASSWORD="${POSTGRES_PASSWORD:-$(<"$POSTGRES_PASSWORD_FILE")}"
    install -d -o postgres -m 700 "$PGDATA" /run/postgresql
    exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    initdb --pwfile=<(echo "$PASSWORD")
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
fi
exec "$@" -h '*'
"""
REDIS = """#!/bin/sh -e
[ "$1" = redis-server ] || exec "$@"
chown redis .
exec setpriv --reuid redis --regid redis --clear-groups "$@" --protected-mode no
"""
NGINX = "user nginx; error_log /dev/stderr; events {} http { access_log /dev/stdout; include conf.d/*.conf; }"


def debian(packages: Sequence[str], compiled: Sequence[str]) -> list[Layer]:
    """Layers with these packages and their users. Modules in the folders ``compiled`` get bytecode."""
    kept = cache() / "trees" / f"originals-{digest(repr((packages, NOT_NEEDED)).encode())[-12:]}.tar.gz"
    if not kept.exists():
        kept.parent.mkdir(parents=True, exist_ok=True)
        with outside_time_limit(), tempfile.TemporaryDirectory(dir=kept.parent) as folder:
            release = Release(Path(folder, "apt"), "bookworm")
            release.download(packages, root := Path(folder, "root"), left_out=NOT_NEEDED)
            compiling = ["python3", "-m", "compileall", "-q", "/usr/lib/python3.11", *compiled]
            as_root = ["unshare", "--map-root-user"] if os.geteuid() else []
            subprocess.run([*as_root, "/usr/sbin/chroot", root, *compiling], check=True)
            subprocess.run(
                [*as_root, "tar", "-C", root, "-I", "gzip -1", "-cf", f"{folder}/layer", "."], check=True
            )
            shutil.move(f"{folder}/layer", kept)
    configured = archive(
        entry("etc/passwd", "".join(f"{name}:x:{uid}:{uid}::/root:/bin/sh\n" for name, uid in USERS.items())),
        entry("etc/group", "".join(f"{name}:x:{uid}:\n" for name, uid in USERS.items())),
        entry("usr/bin/.wh.pg_isready"),  # Debian's wrappers need Perl
        entry("usr/bin/.wh.psql"),
        entry("tmp/", mode=0o1777),
    )
    return [(digest(gzip.decompress(data := kept.read_bytes())), data), configured]


def databases(common: Sequence[Layer]) -> dict[str, Made]:
    """The images of PostgreSQL and Redis by name, on top of layers that have their programs."""

    def server(script: str, command: str, folder: str, **config: object) -> Made:
        layer = archive(entry("entrypoint", script, mode=0o755))
        own = {"Entrypoint": ["/entrypoint"], "Cmd": [command], "Volumes": {folder: {}}, "Env": [PATH]}
        return image([*common, layer], own | config)

    data = "/var/lib/postgresql/data"
    return {
        "postgres:15": server(POSTGRES, "postgres", data, Env=[PATH, f"PGDATA={data}"], StopSignal="SIGINT"),
        "redis:7": server(REDIS, "redis-server", "/data", WorkingDir="/data"),
    }


def originals(authority: bytes) -> dict[str, Made]:
    """The images by name. They trust this certificate."""
    common = [
        *debian(PACKAGES, ["/usr/lib/python3/dist-packages/pip"]),
        archive(entry("etc/ssl/certs/ca-certificates.crt", authority)),
    ]
    return {
        "python:3.11-slim": image(
            [*common, archive(link("usr/local/bin/python", "/usr/bin/python3"))], {"Env": [PATH]}
        ),
        **databases(common),
        "nginx:1.27": image(
            [*common, archive(entry("etc/nginx/nginx.conf", NGINX))], {"Cmd": ["nginx", "-g", "daemon off;"]}
        ),
        "busybox:latest": image([busybox(), archive(entry("original"))]),
    }


def package_index() -> Path:
    """A folder with the packages that the project needs, laid out as PEP 503 says."""
    needed = PROJECT / "web/requirements.txt"
    kept = cache() / "trees" / f"index-{digest(needed.read_bytes())[-12:]}"
    if not kept.exists():
        new = Path(tempfile.mkdtemp(dir=kept.parent))
        download = [
            sys.executable,
            "-m",
            "pip",
            "download",
            "-q",
            "--python-version=3.11",
            "--only-binary=:all:",
        ]
        subprocess.run([*download, "-d", new, "-r", needed, "async-timeout"], check=True)  # for Python 3.11.2
        for wheel in list(new.iterdir()):
            (folder := new / "simple" / wheel.name.partition("-")[0].lower().replace("_", "-")).mkdir(
                parents=True
            )
            wheel.rename(folder / wheel.name)
        new.rename(kept)
    return kept
