"""Writes the small built-in images. All have BusyBox, and some add a real program with its libraries."""

import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from ..runtime.catalogue import Image
from . import nginx
from .accounts import write_account_commands
from .layers import file_version, write_executable, write_image_skeleton
from .programs import (
    DebianPackageCache,
    ProgramLocation,
    copy_program,
    find_busybox,
    find_installed_program,
    find_or_download_program,
    list_busybox_applets,
    program_version,
)

USR_FOLDERS = ("bin", "lib", "lib64", "local/bin", "local/lib", "local/sbin", "local/share", "share", "src")
LINKS = {"bin": "usr/bin", "sbin": "usr/bin", "usr/sbin": "bin", "lib": "usr/lib", "lib64": "usr/lib64"}

HELLO = """\
#!/bin/sh
cat <<END

Hello from Shoal!
This message shows that your Docker host works: the docker CLI asked it for a container
($(hostname)), it made one, and this program ran in it.

END
"""

REDIS_ENTRYPOINT = """\
#!/bin/sh
case "$1" in -*|*.conf) set -- redis-server "$@" ;; esac
case "$*" in
    *protected-mode*) ;;
    redis-server*) set -- "$@" --protected-mode no ;;
esac
exec "$@"
"""
"""As in the original image: bare options start the server, and protected mode is off."""


@dataclass(frozen=True, slots=True)
class SmallImageRecipe:
    """All that a small image takes from this machine. Both its files and its cache key follow from it."""

    programs: Mapping[str, ProgramLocation]
    """The programs, by their names in /usr/bin."""
    write_own_files: Callable[[Path], None] = lambda _: None
    files: Mapping[str, Path] = field(default_factory=dict)
    """Other files of the machine, by their paths in the image."""

    def input_versions(self) -> list[object]:
        """Return the parts of the image's cache key."""
        return [*map(program_version, self.programs.values()), *map(file_version, self.files.values())]


def write_image(image: Image, recipe: SmallImageRecipe, folder: Path) -> None:
    """Write the files of a small image into ``folder``."""
    write_image_skeleton(folder, image)
    for name in USR_FOLDERS:
        (folder / "usr" / name).mkdir(parents=True)
    for name, target in LINKS.items():
        (folder / name).symlink_to(target)
    for name, program in recipe.programs.items():
        copy_program(program, folder, name)
    for name in list_busybox_applets(recipe.programs["busybox"]):
        if name not in recipe.programs:
            (folder / "usr/bin" / name).symlink_to("busybox")
    write_account_commands(folder)
    for name, source in recipe.files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, folder / name)
    recipe.write_own_files(folder)


def _write_missing_package_managers(folder: Path, image: str, *commands: str) -> None:
    """Write commands that fail with the way to the original. Their lookup tells a grader what was missed."""
    message = f"The built-in {image} has no packages. Get the original: docker pull {image}"
    for command in commands:
        archive = "dl-cdn.alpinelinux.org" if command == "apk" else "deb.debian.org"
        script = f"#!/bin/sh\nnslookup {archive} >/dev/null 2>&1\necho '{message}' >&2\nexit 1\n"
        write_executable(folder / "usr/bin" / command, script)


def _write_alpine_files(folder: Path) -> None:
    _write_missing_package_managers(folder, "alpine", "apk")


def _write_hello_world_files(folder: Path) -> None:
    write_executable(folder / "hello", HELLO)


def _iperf3_recipe(packages: DebianPackageCache) -> SmallImageRecipe:
    return SmallImageRecipe(
        {"busybox": find_busybox(packages), "iperf3": find_or_download_program("iperf3", "iperf3", packages)}
    )


def _nginx_recipe(packages: DebianPackageCache) -> SmallImageRecipe:
    programs = {"busybox": find_busybox(packages)}
    programs["nginx"] = find_or_download_program("nginx", "nginx", packages)
    # People use them to look into the container, in health checks, and to make a certificate.
    for name in ("bash", "curl", "openssl"):
        if program := find_installed_program(name):
            programs[name] = program
    return SmallImageRecipe(programs, _write_nginx_files, nginx.files_of_machine(programs["nginx"], packages))


def _write_nginx_files(folder: Path) -> None:
    _write_missing_package_managers(folder, "nginx", "apk", "apt", "apt-get")
    nginx.write_files(folder)


def _redis_recipe(packages: DebianPackageCache) -> SmallImageRecipe:
    programs = {"busybox": find_busybox(packages)}
    # Debian's redis-server is a link to redis-check-rdb of redis-tools, a package that starts no service.
    programs["redis-server"] = find_installed_program("redis-server") or find_or_download_program(
        "redis-check-rdb", "redis-tools", packages
    )
    programs["redis-cli"] = find_or_download_program("redis-cli", "redis-tools", packages)
    return SmallImageRecipe(programs, _write_redis_files)


def _write_redis_files(folder: Path) -> None:
    _write_missing_package_managers(folder, "redis", "apk", "apt", "apt-get")
    for name in ("redis-check-aof", "redis-sentinel"):  # one program, which looks at its name
        (folder / "usr/bin" / name).symlink_to("redis-server")
    (folder / "data").mkdir(exist_ok=True)
    write_executable(folder / "usr/bin/docker-entrypoint.sh", REDIS_ENTRYPOINT)


RECIPES: Mapping[str, Callable[[DebianPackageCache], SmallImageRecipe]] = {
    "alpine": lambda packages: SmallImageRecipe({"busybox": find_busybox(packages)}, _write_alpine_files),
    "busybox": lambda packages: SmallImageRecipe({"busybox": find_busybox(packages)}),
    "hello-world": lambda packages: SmallImageRecipe(
        {"busybox": find_busybox(packages)}, _write_hello_world_files
    ),
    "networkstatic/iperf3": _iperf3_recipe,
    "nginx": _nginx_recipe,
    "redis": _redis_recipe,
}
"""For each small image, the function that finds or downloads its programs. It raises Unavailable."""
