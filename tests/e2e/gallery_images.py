"""Stands for the images that examples/gallery uses, under their names. Their programs are Debian's,
and conda-forge's for MongoDB.
"""

import json
import re
import subprocess
from collections.abc import Mapping
from pathlib import Path

from tests.node.images.making import Made, archive, entry, image, link
from tests.node.images.originals import PATH, USERS, databases, debian
from tests.support.debian import cache, tree
from tests.support.session import need_command

PACKAGES = (
    "bash",
    "coreutils",
    "curl",
    "dash",
    "etcd-client",
    "etcd-server",
    "grep",
    "libc-bin",
    "patroni",
    "postgresql-15",
    "python3-etcd",
    "redis-server",
    "util-linux",
)
ETCD = "quay.io/coreos/etcd:v3.5.17"
PATRONI = "patroni-of-debian:latest"
"""What the Dockerfile of the Patroni case builds, which needs the internet."""
KEEPALIVED = "keepalived-of-debian:latest"


def images() -> dict[str, Made]:
    """The images by name."""
    common = debian(PACKAGES, ["/usr/lib/python3/dist-packages"])
    nats = next(tree("trixie", ("nats-server",), print).glob("usr/*bin/nats-server")).read_bytes()
    python = archive(link("usr/local/bin/python", "/usr/bin/python3"))
    postgres = {"uid": USERS["postgres"], "gid": USERS["postgres"]}
    folders = archive(entry("var/lib/postgresql/", **postgres), entry("run/postgresql/", **postgres))
    etcd = archive(link("usr/local/bin/etcd", "/usr/bin/etcd"), entry("var/lib/etcd/"))
    return {
        **databases(common),
        ETCD: image(
            [*common, etcd], {"Cmd": ["/usr/local/bin/etcd"], "WorkingDir": "/var/lib/etcd", "Env": [PATH]}
        ),
        "nats:2.10": image(
            [*common, archive(entry("nats-server", nats, mode=0o755))], {"Entrypoint": ["/nats-server"]}
        ),
        "python:3.11-slim": image([*common, python], {"Env": [PATH]}),
        PATRONI: image([*common, folders], {"User": "postgres", "Env": [PATH]}),
    }


def mongodb() -> dict[str, Made]:
    """The image of MongoDB."""
    prefix = cache() / "mongodb-5.0"
    if not (prefix / "bin/mongod").exists():
        create = [need_command("micromamba", "micromamba"), "create", "--quiet", "--yes", "--prefix", prefix]
        subprocess.run(
            [*create, "--override-channels", "--channel", "conda-forge", "mongodb=5.0.1"], check=True
        )
    programs = [prefix / "bin/mongod", prefix / "bin/mongo"]
    needed = subprocess.check_output(["ldd", *programs], text=True)
    files = {f"opt/bin/{program.name}": program for program in programs}
    files |= {
        f"opt/lib/{Path(library).name}": Path(library) for library in re.findall(rf"=> ({prefix}\S+)", needed)
    }
    layer = archive(
        entry("data/db/"), *(entry(name, source.read_bytes(), mode=0o755) for name, source in files.items())
    )
    common = debian(PACKAGES, ["/usr/lib/python3/dist-packages"])
    return {"mongo:5.0": image([*common, layer], {"Env": [f"{PATH}:/opt/bin"]})}


def keepalived() -> dict[str, Made]:
    """The image that the Dockerfile of the keepalived case builds."""
    packages = ("coreutils", "dash", "grep", "iproute2", "keepalived", "python3-minimal")
    return {KEEPALIVED: image(debian(packages, []), {"Env": [PATH]})}


def saved(made: Mapping[str, Made]) -> bytes:
    """Images, as `docker load` reads them."""
    blobs = {name.replace(":", "-"): data for image in made.values() for name, data in image.blobs.items()}
    listed = [
        {
            "RepoTags": [name],
            "Config": image.manifest["config"]["digest"].replace(":", "-"),
            "Layers": [layer["digest"].replace(":", "-") for layer in image.manifest["layers"]],
        }
        for name, image in made.items()
    ]
    return archive(entry("manifest.json", json.dumps(listed)), *(entry(*blob) for blob in blobs.items()))
