"""Makes images as other tools would: nothing here uses Shoal's own code."""

import gzip
import hashlib
import io
import json
import os
import shutil
import subprocess
import tarfile
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

OCI = "application/vnd.oci.image"
NATIVE = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
Entry = tuple[tarfile.TarInfo, bytes]


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def entry(name: str, data: bytes | str = b"", **fields: Any) -> Entry:
    """A file; with a slash at the end, a folder."""
    header, data = tarfile.TarInfo(name), data.encode() if isinstance(data, str) else data
    folder = {"type": tarfile.DIRTYPE, "mode": 0o755} if name.endswith("/") else {}
    for key, value in {"size": len(data), **folder, **fields}.items():
        setattr(header, key, value)
    return header, data


def link(name: str, target: str, kind: bytes = tarfile.SYMTYPE) -> Entry:
    return entry(name, type=kind, linkname=target)


def archive(*entries: Entry) -> bytes:
    with tarfile.open(fileobj=(file := io.BytesIO()), mode="w") as tar:
        for header, data in entries:
            tar.addfile(header, io.BytesIO(data))
    return file.getvalue()


def busybox() -> bytes:
    """A layer with a shell and its tools."""
    program = Path(shutil.which("busybox") or "busybox-static is not installed")
    names = subprocess.check_output([program, "--list"], text=True).split()
    return archive(
        entry("bin/busybox", program.read_bytes(), mode=0o755),
        entry("tmp/", mode=0o1777),
        entry("etc/passwd", "root:x:0:0::/root:/bin/sh\napp:x:1000:2000::/:/bin/sh\n"),
        *(link(f"bin/{name}", "busybox") for name in names if name != "busybox"),
    )


@dataclass
class Made:
    """The manifest of an image, and all its parts by digest."""

    manifest: dict[str, Any] = field(default_factory=dict)
    blobs: dict[str, bytes] = field(default_factory=dict)

    def add(self, data: Any, kind: str) -> dict[str, Any]:
        data = data if isinstance(data, bytes) else json.dumps(data).encode()
        self.blobs[name := digest(data)] = data
        return {"mediaType": f"{OCI}.{kind}", "digest": name, "size": len(data)}

    def write_layout(self, folder: Path) -> str:
        """Return the name under which skopeo finds it."""
        named = {**self.add(self.manifest, ""), "mediaType": self.manifest["mediaType"]}
        (folder / "blobs/sha256").mkdir(parents=True)
        (folder / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')
        (folder / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [named]}))
        for name, data in self.blobs.items():
            (folder / "blobs" / name.replace(":", "/")).write_bytes(data)
        return f"oci:{folder}"


def image(layers: Sequence[bytes | tuple[str, bytes]], config: Any = None, **more: Any) -> Made:
    """``layers`` are tar archives, or the digest of one with its compressed bytes."""
    made = Made()
    packed = [
        layer if isinstance(layer, tuple) else (digest(layer), gzip.compress(layer, 1, mtime=0))
        for layer in layers
    ]
    document = {
        "architecture": NATIVE,
        "os": "linux",
        "created": "2026-01-02T03:04:05.123456789+01:00",
        "config": {"Cmd": ["sh"], "Entrypoint": None, "Volumes": None, **(config or {})},
        "rootfs": {"type": "layers", "diff_ids": [name for name, _ in packed]},
        "history": [{"created_by": f"step {number}"} for number in range(len(layers))],
        **more,
    }
    made.manifest = {
        "schemaVersion": 2,
        "mediaType": f"{OCI}.manifest.v1+json",
        "config": made.add(document, "config.v1+json"),
        "layers": [made.add(data, "layer.v1.tar+gzip") for _, data in packed],
    }
    return made


def index(**by_architecture: Made) -> Made:
    made, listed = Made(), []
    for architecture, image in by_architecture.items():
        made.blobs |= image.blobs
        listed.append(
            {
                **made.add(image.manifest, "manifest.v1+json"),
                "platform": {"os": "linux", "architecture": architecture},
            }
        )
    made.manifest = {"schemaVersion": 2, "mediaType": f"{OCI}.index.v1+json", "manifests": listed}
    return made
