"""Makes the layers of images, and keeps them in the cache."""

import hashlib
import shutil
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from tests.support import debian
from tests.tools.projects.packages import cache, digest, install, path_with, run, say

FILES = Path(__file__).with_name("files")
DEBIAN = (
    *("bash", "coreutils", "curl", "dash", "findutils", "grep", "gzip", "libc-bin", "libpq5", "login"),
    *("netcat-traditional", "passwd", "procps", "sed", "tar", "util-linux"),
)
"""What the projects' scripts expect in a base image, or install into it."""
UNUSED = ("conda-meta", "include", "man", "share/doc", "share/man", "lib/python3*/test", "lib/*.a")


def blob(name: str) -> Path:
    """Return the file of the blob with this digest, such as "sha256:12ab..."."""
    return cache() / "blobs" / name.removeprefix("sha256:")


def system() -> str:
    """Return the layer of a small Debian. Raises NoPackages."""

    def write(root: Path) -> None:
        run("cp", "--archive", "--no-target-directory", debian.tree("bookworm", DEBIAN, say), root)
        (root / "ready").unlink()
        (root / "tmp").chmod(0o1777)
        (root / "home").mkdir(exist_ok=True)
        (root / "usr/bin/nc").symlink_to("/bin/nc.traditional")
        run("/sbin/ldconfig", "-r", root)

    return _layer(digest("system", DEBIAN), write)


def programs(packages: Sequence[str]) -> str:
    """Return a layer with packages of conda-forge in /usr/local, where official images have theirs."""

    def write(root: Path) -> None:
        install(packages, prefix := root / "usr/local", "--relocate-prefix", "/usr/local", "--always-copy")
        for path in (path for pattern in UNUSED for path in prefix.glob(pattern)):
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    return _layer(digest("programs", packages, UNUSED), write)


def files(texts: Mapping[str, str]) -> str:
    """Return a layer with these texts, by their paths. Scripts are executable."""

    def write(root: Path) -> None:
        for name, text in texts.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
            (root / name).chmod(0o755 if text.startswith("#!") else 0o644)

    return _layer(digest("files", texts), write)


def filled(script: str, packages: Sequence[str], source: Path) -> str:
    """Return a layer with what a script puts below $ROOT, when it runs in a copy of ``source``."""

    def write(root: Path) -> None:
        say(f"downloading the packages of {source.parent.name}")
        run("cp", "--archive", source, copy := root.with_name("project"))
        (downloads := root / "opt/packages").mkdir(parents=True)
        variables = {"ROOT": str(root), "PACKAGES": str(downloads), "PATH": path_with(packages)}
        run("sh", "-ec", script, folder=copy, variables=variables)
        _relocate_links(root)
        run("chmod", "-R", "a+rwX", downloads)  # Package managers write to their caches, as any user.

    return _layer(digest("filled", script, packages, source.name), write)


def _relocate_links(root: Path) -> None:
    """Make absolute links into a folder, such as those of uv's cache, work once it is the root."""
    for link in [path for path in root.rglob("*") if path.is_symlink()]:
        if (target := link.readlink()).is_relative_to(root):
            link.unlink()
            link.symlink_to("/" / target.relative_to(root))


def _layer(key: str, write: Callable[[Path], None]) -> str:
    """Return the digest of a layer. Unless the cache has it, ``write`` puts its files into a folder."""
    entry = cache() / "layers" / key
    if not entry.exists():
        for name in ("layers", "blobs"):
            (cache() / name).mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache()) as scratch:
            root, archive = Path(scratch, "root"), Path(scratch, "layer.tar")
            root.mkdir()
            write(root)
            run(
                "tar",
                "--create",
                "--file",
                archive,
                "--owner=0",
                "--group=0",
                "--numeric-owner",
                ".",
                folder=root,
            )
            with archive.open("rb") as file:
                name = f"sha256:{hashlib.file_digest(file, 'sha256').hexdigest()}"
            archive.rename(blob(name))
        entry.write_text(name)
    return entry.read_text()
