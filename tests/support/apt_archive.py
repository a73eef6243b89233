"""An archive of packages in a folder, as the only source of the real apt."""

import hashlib
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest


def write_package(archive: Path, name: str, program: str, script: str, fields: str = "") -> str:
    """Write a package with a shell script at the path ``program``, and return its entry for the index."""
    if shutil.which("apt-get") is None:
        pytest.skip("the command apt-get is missing: install the package apt")
    control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n{fields}"
    tree = archive / name
    for path, text in ((tree / "DEBIAN/control", control), (tree / program, f"#!/bin/sh\n{script}\n")):
        path.parent.mkdir(parents=True)
        path.write_text(text)
    (tree / program).chmod(0o755)
    subprocess.run(["dpkg-deb", "--nocheck", "--build", tree], check=True, capture_output=True)
    data = (archive / f"{name}.deb").read_bytes()
    return f"{control}Filename: {name}.deb\nSize: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n"


def use_archive(archive: Path, entries: Sequence[str], monkeypatch: pytest.MonkeyPatch) -> None:
    """Write the index, and point apt at it. apt's own files are in the folder "apt" beside the archive."""
    apt = archive.with_name("apt")
    (archive / "Packages").write_text("\n".join(entries))
    for name in ("etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial"):
        (apt / name).mkdir(parents=True)
    (apt / "etc/apt/sources.list").write_text(f"deb [trusted=yes] copy:{archive} ./\n")
    (apt / "apt.conf").write_text(f'Dir "{apt}"; Dir::State::status "/dev/null"; APT::Sandbox::User "root";')
    monkeypatch.setenv("APT_CONFIG", str(apt / "apt.conf"))
    subprocess.run(["apt-get", "update"], check=True, capture_output=True)
