"""Assembles images that behave like the official ones, as far as the projects use them."""

import hashlib
import json
import platform
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from tests.tools.projects import layers
from tests.tools.projects.table import Image

MANIFEST = "application/vnd.oci.image.manifest.v1+json"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
ENTRYPOINT = "usr/local/bin/docker-entrypoint.sh"
INSTALLERS = {"usr/bin/apt-get": "installed.sh", "usr/bin/apk": "installed.sh"}
FIRST_SCRIPTS = {"docker-entrypoint-initdb.d/.keep": ""}
"""PostgreSQL's folder must exist, or an `ADD` would make a file of that name."""


@dataclass(frozen=True, kw_only=True)
class Recipe:
    """What an official image has besides its programs."""

    command: tuple[str, ...] = ()
    entrypoint: str = ""
    """The name of a script in files/."""
    user: tuple[str, int] | None = None
    variables: Mapping[str, str] = field(default_factory=dict)
    ports: tuple[int, ...] = ()
    volume: str = ""
    folder: str = ""
    stop_signal: str = ""
    texts: Mapping[str, str] = field(default_factory=dict)
    """Further files, by their paths."""


RECIPES = {
    "python": Recipe(
        command=("python3",),
        variables={
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": "/opt/packages/wheels",
            "UV_OFFLINE": "1",
            "UV_CACHE_DIR": "/opt/packages/uv",
            "UV_LINK_MODE": "copy",
        },
    ),
    "node": Recipe(
        command=("node",),
        user=("node", 1000),
        variables={
            "npm_config_offline": "true",
            "npm_config_cache": "/opt/packages/npm",
            "YARN_CACHE_FOLDER": "/opt/packages/yarn",
        },
        texts={".yarnrc": "--install.offline true\ndisable-self-update-check true\n"},
    ),
    "postgres": Recipe(
        command=("postgres",),
        entrypoint="postgres.sh",
        user=("postgres", 999),
        variables={"PGDATA": "/var/lib/postgresql/data"},
        ports=(5432,),
        volume="/var/lib/postgresql/data",
        stop_signal="SIGINT",
        texts=FIRST_SCRIPTS,
    ),
    "postgres-18": Recipe(
        command=("postgres",),
        entrypoint="postgres.sh",
        user=("postgres", 999),
        variables={"PGDATA": "/var/lib/postgresql/18/docker"},
        ports=(5432,),
        volume="/var/lib/postgresql",
        stop_signal="SIGINT",
        texts=FIRST_SCRIPTS,
    ),
    "redis": Recipe(
        command=("redis-server",),
        entrypoint="redis.sh",
        user=("redis", 999),
        ports=(6379,),
        volume="/data",
        folder="/data",
    ),
    "mongo": Recipe(
        command=("mongod",), entrypoint="mongo.sh", user=("mongodb", 999), ports=(27017,), volume="/data/db"
    ),
    "mailpit": Recipe(command=("mailpit",), ports=(1025, 8025)),
    "mailhog": Recipe(entrypoint="mailhog.py", ports=(1025, 8025)),
    "scratch": Recipe(),
}


def assemble(image: Image, source: Path) -> str:
    """Return the digest of an image's manifest. ``source`` has the project's files.

    Raises NotPrepared and NoPackages.
    """
    recipe, names = RECIPES[image.like], []
    if image.like != "scratch":
        names += [layers.system(), layers.programs(image.packages), layers.files(_texts(recipe))]
    if image.fill:
        names.append(layers.filled(image.fill, image.packages, source))
    document = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": _configuration(recipe, image),
        "rootfs": {"type": "layers", "diff_ids": names},
    }
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": _descriptor("config.v1+json", _store(document)),
        "layers": [_descriptor("layer.v1.tar", name) for name in names],
    }
    return _store(manifest)


def _texts(recipe: Recipe) -> dict[str, str]:
    """Return the scripts and accounts of an image, by their paths."""
    scripts = INSTALLERS | ({ENTRYPOINT: recipe.entrypoint} if recipe.entrypoint else {})
    texts = {path: (layers.FILES / name).read_text() for path, name in scripts.items()}
    users = [("root", 0), *([recipe.user] if recipe.user else [])]
    homes = {"root": "/root"}
    texts["etc/passwd"] = "".join(
        f"{name}:x:{number}:{number}::{homes.get(name, '/tmp')}:/bin/bash\n" for name, number in users
    )
    texts["etc/group"] = "".join(f"{name}:x:{number}:\n" for name, number in users)
    return {**texts, **recipe.texts}


def _configuration(recipe: Recipe, image: Image) -> dict[str, object]:
    variables = {"PATH": PATH, "LANG": "C.UTF-8", **recipe.variables, **image.variables}
    settings = {
        "Env": [f"{name}={value}" for name, value in variables.items()],
        "Entrypoint": [f"/{ENTRYPOINT}"] if recipe.entrypoint else None,
        "Cmd": recipe.command,
        "ExposedPorts": {f"{port}/tcp": {} for port in recipe.ports},
        "Volumes": {recipe.volume: {}} if recipe.volume else None,
        "WorkingDir": recipe.folder,
        "StopSignal": recipe.stop_signal,
    }
    return {name: value for name, value in settings.items() if value}


def _store(document: object) -> str:
    data = json.dumps(document).encode()
    name = f"sha256:{hashlib.sha256(data).hexdigest()}"
    layers.blob(name).write_bytes(data)
    return name


def _descriptor(kind: str, name: str) -> dict[str, object]:
    size = layers.blob(name).stat().st_size
    return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": name, "size": size}
