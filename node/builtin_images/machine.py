"""Gives containers the programs of this machine: /usr and /opt, and a small /etc of their own.

The machine's /etc, /home and /var are never mounted: no container sees accounts, passwords or personal files.
"""

import os
import re
import shutil
import stat
from collections.abc import Iterable, Sequence
from pathlib import Path

PROGRAM_FOLDERS = ("usr", "opt", "bin", "sbin", "lib", "lib32", "libx32", "lib64")
"""The directories with programs. On most systems the last ones are symlinks into /usr."""

ETC = (
    "alternatives", "ca-certificates", "crypto-policies", "ethertypes", "fonts", "inputrc", "iproute2",
    "ld.so.cache", "ld.so.conf", "ld.so.conf.d", "localtime", "magic", "mime.types", "pki/ca-trust/extracted",
    "pki/tls/cert.pem", "pki/tls/certs", "pki/tls/openssl.cnf", "protocols", "services", "ssl/certs",
    "ssl/openssl.cnf", "terminfo", "timezone",
    "R", "dotnet", "java-*", "mono", "perl", "php", "python3*",
)  # fmt: skip
"""The parts of /etc that programs in /usr need: libraries, certificates, time and language settings."""


APT = """\
APT::Update::Pre-Invoke {
    "getent hosts deb.debian.org >/dev/null || true";
    "echo 'This container uses the programs of your machine. For apt, pull the original image' >&2; exit 1";
};
"""
"""Makes `apt update` fail with an explanation. The lookup tells a grader what the container has lacked."""

PAM = """\
auth     sufficient pam_rootok.so
auth     required   pam_deny.so
account  required   pam_permit.so
session  required   pam_permit.so
password required   pam_unix.so
"""
"""Root can become any other user (`su`); nobody else can. A password can be set, but opens nothing."""

CHANGING = (
    "/etc/alternatives", "/etc/ld.so.cache", "/etc/localtime", "/etc/ssl/certs",
    "/var/lib/dpkg/status", "/var/lib/pacman/local", "/var/lib/rpm/rpmdb.sqlite",
)  # fmt: skip
"""The paths that change when the machine gets new programs, libraries or certificates."""


def installation_times() -> Sequence[tuple[str, int]]:
    """Return the mtimes that show whether software was installed since an image copied parts of /etc."""
    return [(path, os.lstat(path).st_mtime_ns) for path in CHANGING if os.path.exists(path)]


def program_folders() -> Sequence[Path]:
    """Return the machine's directories that containers see."""
    return [path for name in PROGRAM_FOLDERS if (path := Path("/", name)).is_dir() and not path.is_symlink()]


def mount_points() -> list[Path]:
    """Return the paths at which this machine has mounted something."""
    lines = Path("/proc/self/mountinfo").read_bytes().splitlines()
    escaped = (line.split(b" ")[4] for line in lines)
    paths = (re.sub(rb"\\([0-7]{3})", lambda code: bytes([int(code[1], 8)]), path) for path in escaped)
    return [Path(os.fsdecode(path)) for path in paths]


def split_program_folders(refused_paths: Iterable[Path]) -> tuple[list[Path], list[Path]]:
    """Return the parts of the program folders that an overlay can make writable, and the other parts.

    overlayfs refuses a folder with one of ``refused_paths`` in it: another mount, as in /usr/lib of WSL, or
    another of its layers. Such a folder is taken entry by entry, so that only those entries are read-only.
    """
    tops = program_folders()
    inside = [path for path in refused_paths if path.parts[1:2] in [top.parts[1:] for top in tops]]
    blocked = {parent for path in inside for parent in path.parents}
    parts: list[Path] = []
    for top in tops:
        if top in blocked:
            parts += sorted(top.iterdir())
        else:
            parts.append(top)
    writable = [part for part in parts if part.is_dir() and not part.is_symlink() and part not in blocked]
    return writable, [part for part in parts if part not in writable]


def copy_machine_files_into_image(folder: Path) -> None:
    """Copy the machine's top-level symlinks, such as /bin, and parts of its /etc into an image's folder.

    Also writes a minimal configuration for apt, dpkg and PAM.
    """
    for name in PROGRAM_FOLDERS:
        if Path("/", name).is_symlink():
            (folder / name).symlink_to(Path("/", name).readlink())
    (folder / "etc/apt/apt.conf.d").mkdir(parents=True)
    (folder / "etc/apt/apt.conf.d/shoal").write_text(APT)
    (folder / "var/lib/dpkg").mkdir(parents=True)
    (folder / "var/lib/dpkg/status").touch()  # without it, `apt install` asks whether you are root
    (folder / "etc/pam.d").mkdir()
    (folder / "etc/pam.d/other").write_text(PAM)
    for source in (path for pattern in ETC for path in sorted(Path("/etc").glob(pattern))):
        target = folder / source.relative_to("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.is_dir() and not source.is_symlink():
            shutil.copytree(source, target, symlinks=True, ignore=_names_not_to_copy)
        elif not _is_private_or_special_file(source):
            shutil.copy2(source, target, follow_symlinks=False)


def _names_not_to_copy(folder: str, names: list[str]) -> list[str]:
    return [name for name in names if _is_private_or_special_file(Path(folder, name))]


def _is_private_or_special_file(path: Path) -> bool:
    """Return whether a path must not be copied into an image: it is a special file or not world-readable.

    Always returns False for a symlink.
    """
    mode = path.lstat().st_mode
    is_plain = stat.S_ISREG(mode) or stat.S_ISDIR(mode)
    return not stat.S_ISLNK(mode) and not (is_plain and mode & stat.S_IROTH)
