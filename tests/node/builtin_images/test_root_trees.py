"""The built-in images as people find them in a container: mounted by overlayfs in a user namespace."""

import asyncio
import json
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from shoal.node.builtin_images import machine, programs, small_images, tools
from shoal.node.builtin_images.root_trees import MountableRootFileSystem, builtin_root_file_system
from shoal.node.errors import Failed, Unavailable
from shoal.node.runtime import catalogue
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

HAS_IPV6 = Path("/proc/net/if_inet6").exists()
MOUNT = """
import json, sys
from shoal.node.keeper.files import mount_container_rootfs
mount_container_rootfs(*json.loads(sys.argv[1]))
"""
ENTER = """
set -e
folder=$1 binds=$2 python=$3 mount=$4 files=$5; shift 5
hostname box; ip link set lo up
mount -t tmpfs tmpfs "$folder"; cd "$folder"
"$python" -c "$mount" "$files"
for bind in $binds; do
    mount --rbind "$bind" "root$bind"; mount -o remount,bind,ro,nosuid,nodev "root$bind"
done
mount -t proc proc root/proc; mount --rbind /dev root/dev
exec chroot root "$@"
"""


@pytest.fixture(scope="module")
def cache(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("cache") / "images"


@pytest.fixture
def folder(tmp_path: Path, namespaces: None) -> Path:
    """Where a container is mounted."""
    path = tmp_path / "container"
    path.mkdir()
    return path


BUSYBOX = {"busybox": "busybox-static"}
NEEDED = {
    **dict.fromkeys(("alpine", "busybox", "hello-world", "nicolaka/netshoot"), BUSYBOX),
    "networkstatic/iperf3": BUSYBOX | {"iperf3": "iperf3"},
    "nginx": BUSYBOX | {"nginx": "nginx"},
    "redis": BUSYBOX | {"redis-cli": "redis-tools"},
}
"""The programs, with their packages, that an image needs to be made without a download."""


def need(packages: dict[str, str]) -> None:
    for program, package in packages.items():
        if not programs.find_installed_program(program):
            pytest.skip(f"the command {program} is missing: install the package {package}")


async def tree_of(
    name: str, cache: Path, python: Path | None = None, *, downloads: bool = False
) -> MountableRootFileSystem:
    image = catalogue.find_built_in_image(name)
    assert image is not None
    if not downloads:
        need(NEEDED.get(name, {}))
    tree = await builtin_root_file_system(image, cache, python, downloads=downloads)
    return replace(tree, environment=(*tree.environment, *image.environment))


def run(tree: MountableRootFileSystem, folder: Path, script: str) -> str:
    """What a shell script prints, as root of a container with these files."""
    environment = dict(line.split("=", 1) for line in ("HOME=/root", *tree.environment))
    files = json.dumps([str(folder), [*map(str, tree.layers)], tree.machine_folders_for_keeper])
    binds = " ".join(bind.destination for bind in tree.binds)
    assert all(str(bind.source) == bind.destination for bind in tree.binds)
    unshare = ["unshare", "--user", "--map-root-user", "--mount", "--net", "--uts", "--pid", "--fork"]
    enter = ["sh", "-c", ENTER, "sh", str(folder), binds, sys.executable, MOUNT, files]
    done = subprocess.run(
        [*unshare, "--kill-child", *enter, "/bin/sh", "-c", script],
        capture_output=True,
        text=True,
        env=environment,
        timeout=TIMEOUT_S,
    )
    assert done.returncode == 0, done.stderr + done.stdout
    return done.stdout


@pytest.mark.parametrize("image", catalogue.built_in_image_names())
@pytest.mark.long
async def test_every_image_says_that_it_is_not_the_original(image: str, cache: Path, folder: Path) -> None:
    said = run(await tree_of(image, cache), folder, ". /etc/os-release; echo $PRETTY_NAME")
    assert said == f"Shoal's own small image {image}\n"


OF_PACKAGES = {
    "busybox": ("alpine", "wget --help 2>&1", "BusyBox"),
    "nginx": ("nginx", "nginx -t 2>&1", "test is successful"),
    "iperf3": (
        "networkstatic/iperf3",
        "iperf3 -s -1 -D; until iperf3 -c 127.0.0.1 -n 1M; do sleep 0.1; done",
        "iperf Done.",
    ),
    "redis-cli": (
        "redis",
        "docker-entrypoint.sh --save '' & until redis-cli ping 2>&1; do sleep 0.1; done; "
        "redis-cli config get protected-mode",
        "protected-mode\nno",
    ),
    "ping": ("nicolaka/netshoot", "ping -c 1 127.0.0.1", "1 received"),
    "nc": (
        "nicolaka/netshoot",
        "nc -l 90 & until nc -zv 127.0.0.1 90 2>&1; do sleep 0.1; done",
        "succeeded",
    ),
}
"""Image, script and output, by the program that is installed or else downloaded."""


@pytest.mark.parametrize(
    ("image", "script", "expected"),
    [
        (
            "host",
            "python3 -c 'import ssl; print(len(ssl.create_default_context().get_ca_certs()) > 9)'",
            "True",
        ),
        ("debian", "bash -c 'echo $BASH_VERSION'", "5."),
        ("ubuntu", "apt update 2>&1 || true", "pull the original image"),
        ("ubuntu", "apt install vim-nox 2>&1 || true", "Unable to locate package"),
        ("hello-world", "/hello", "Hello from Shoal!"),
        ("nicolaka/netshoot", "traceroute 127.0.0.1", "127.0.0.1"),
    ],
)
async def test_its_programs_are_real(
    image: str, script: str, expected: str, cache: Path, folder: Path
) -> None:
    assert expected in run(await tree_of(image, cache), folder, script)


@pytest.mark.parametrize("program", OF_PACKAGES)
async def test_installed_programs_work(program: str, cache: Path, folder: Path) -> None:
    image, script, expected = OF_PACKAGES[program]
    if program in tools.NETWORK_TOOLS:
        need({program: tools.NETWORK_TOOLS[program]})
    assert expected in run(await tree_of(image, cache), folder, script)


def hide(monkeypatch: pytest.MonkeyPatch, *prefixes: str) -> None:
    """Let the machine lack the programs whose names begin so."""
    real = programs.find_installed_program
    for module in (programs, small_images, tools):
        monkeypatch.setattr(
            module, "find_installed_program", lambda name: None if name.startswith(prefixes) else real(name)
        )


@pytest.mark.long
@pytest.mark.parametrize("program", OF_PACKAGES)
async def test_downloaded_programs_work(
    program: str, tmp_path: Path, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    image, script, expected = OF_PACKAGES[program]
    hide(monkeypatch, program.removesuffix("-cli"))
    tree = await tree_of(image, tmp_path / "cache", downloads=True)
    assert list((tmp_path / "cache").glob("package-*"))
    assert expected in run(tree, folder, script)


@pytest.mark.long
async def test_a_container_sees_programs_of_the_machine_but_nothing_of_its_people(
    cache: Path, folder: Path
) -> None:
    tree = await tree_of("host", cache)
    assert (
        run(tree, folder, "ls -A /home /srv /mnt /var/log; cat /etc/hosts")
        == "/home:\n\n/mnt:\n\n/srv:\n\n/var/log:\n"
    )
    assert "shadow" not in run(tree, folder, "ls /etc")
    assert run(tree, folder, "touch /etc/mine /tmp/mine /usr/mine; ls /usr/mine") == "/usr/mine\n"


async def test_a_mount_in_usr_leaves_only_its_own_subfolder_read_only(
    cache: Path, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(machine, "mount_points", lambda: [Path("/usr/lib/wsl/drivers")])
    script = "mkdir /usr/mine /usr/bin/mine /usr/share/mine; touch /usr/lib/mine 2>&1 || true"
    assert run(await tree_of("host", cache), folder, script).endswith("Read-only file system\n")


async def test_nginx_serves_its_folder_and_tells_who_asked(cache: Path, folder: Path) -> None:
    script = """
        /docker-entrypoint.sh nginx -g 'daemon off;' &
        until wget -qO- http://127.0.0.1/; do sleep 0.1; done
        wget -qO- 'http://[::1]/' || true
        echo mine >/usr/share/nginx/html/index.html; wget -qO- http://127.0.0.1/
        nginx -s quit; wait
    """
    said = run(await tree_of("nginx", cache), folder, script).splitlines()
    assert {"Server name: box", "Server address: 127.0.0.1:80", "GET / HTTP/1.1", "mine"} <= set(said)
    if HAS_IPV6:
        assert "Server address: [::1]:80" in said
        assert any(line.startswith("Client address: [::1]:") for line in said)
    assert any(line.startswith("127.0.0.1 - - [") for line in said), "the access log is the program's output"


@pytest.mark.long
async def test_whoami_shows_names_and_the_request(cache: Path, folder: Path) -> None:
    need(BUSYBOX)
    script = """
        /whoami --name one &
        until busybox wget -qO- --header 'X-Mine: 1' http://127.0.0.1/where; do sleep 0.1; done
        kill $!; wait $! || echo ended with $?
    """
    said = run(await tree_of("traefik/whoami", cache), folder, script)
    assert said.startswith(
        "Starting up on port 80\nName: one\nHostname: box\nIP: 127.0.0.1\nRemoteAddr: 127.0.0.1:"
    )
    assert "\nGET /where HTTP/1.1\nHost: 127.0.0.1\nUser-Agent: Wget\n" in said
    assert "\nX-Mine: 1\n" in said
    assert said.endswith("ended with 2\n")


# --- the image python ------------------------------------------------------------------------------------


def environment(folder: Path) -> Path:
    """A virtual environment with a package of its own, and one that is installed as a link to its source.

    Its interpreter lies behind a link, as uv makes them.
    """
    (folder / "base").symlink_to(sys.base_prefix)
    subprocess.run([folder / "base/bin/python3", "-m", "venv", "--without-pip", folder / "venv"], check=True)
    [packages] = (folder / "venv").glob("lib/python*/site-packages")
    (packages / "bought.py").write_text("price = 3\n")
    (folder / "source").mkdir()
    (folder / "source/mine.py").write_text("answer = 42\n")
    (packages / "mine.pth").write_text(f"{folder}/source\n")
    return folder / "venv/bin/python"


@pytest.mark.long
async def test_the_packages_of_an_environment_import_read_only(
    cache: Path, tmp_path: Path, folder: Path
) -> None:
    tree = await tree_of("python", cache, environment(tmp_path))
    show = "import bought, mine, ssl, sys; print(bought.price, mine.answer, sys.prefix)"
    for name in ("python", "python3"):
        assert run(tree, folder, f"{name} -c '{show}'") == "3 42 /usr/local\n"
    assert "Read-only" in run(tree, folder, f"touch {tmp_path}/source/new 2>&1 || true")


def linked(path: Path) -> Path:
    """A link to an interpreter, as uv makes them."""
    path.symlink_to(os.path.realpath(sys.executable))
    return path


@pytest.mark.long
async def test_an_interpreter_has_both_names_whatever_the_machine_calls_it(
    cache: Path, tmp_path: Path, folder: Path
) -> None:
    tree = await tree_of("python", cache, linked(tmp_path / "snake"))
    assert run(tree, folder, "python -c 'print(1)'; python3 -c 'print(2)'") == "1\n2\n"


async def test_an_environment_that_is_the_whole_home_is_refused(
    cache: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    python = environment(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path / "venv"))
    with pytest.raises(Unavailable, match=r"needs all of .*/venv, which containers must not see.* --python"):
        await tree_of("python", cache, python)


async def test_a_python_that_is_none_is_named(cache: Path, tmp_path: Path) -> None:
    with pytest.raises(Unavailable, match=r"nowhere/python: no such file .*\. Name another with --python"):
        await tree_of("python", cache, tmp_path / "nowhere/python")


# --- the cache -------------------------------------------------------------------------------------------


async def test_several_nodes_make_an_image_once_even_after_a_crash(tmp_path: Path) -> None:
    [layer] = (await tree_of("alpine", tmp_path / "first")).layers
    half = tmp_path / "second" / f"{layer.name}.new"
    (half / "etc").mkdir(parents=True)
    trees = await asyncio.gather(*(tree_of("alpine", tmp_path / "second") for _ in range(8)))
    assert len(set(trees)) == 1
    assert sorted(path.name for path in half.parent.iterdir()) == [layer.name, f"{layer.name}.lock"]


async def test_an_image_that_nobody_uses_for_months_is_deleted(tmp_path: Path) -> None:
    [old] = (await tree_of("alpine", tmp_path)).layers
    [used] = (await tree_of("busybox", tmp_path)).layers
    for layer in (old, used):
        os.utime(f"{layer}.lock", (0, 0))
    await tree_of("busybox", tmp_path)
    [new] = (await tree_of("hello-world", tmp_path)).layers
    assert {name for name in os.listdir(tmp_path) if not name.endswith(".lock")} == {used.name, new.name}


async def test_other_users_of_a_container_can_read_its_files(tmp_path: Path) -> None:
    before = os.umask(0o077)
    try:
        [layer] = (await tree_of("alpine", tmp_path)).layers
    finally:
        os.umask(before)
    modes = {name: (layer / name).stat().st_mode & 0o7777 for name in (".", "etc/passwd", "bin/sh", "tmp")}
    assert modes == {".": 0o755, "etc/passwd": 0o644, "bin/sh": 0o755, "tmp": 0o1777}


async def test_a_cache_that_cannot_be_written_is_named(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(Failed, match=r"cannot write to .*/file/alpine-\w+: File exists"):
        await tree_of("alpine", tmp_path / "file")


async def test_a_small_image_does_not_depend_on_the_other_packages_of_the_machine(cache: Path) -> None:
    (layer,) = (await tree_of("alpine", cache)).layers
    assert not (layer / "etc/ld.so.cache").exists()


def test_a_library_from_an_unusual_folder_is_linked_beside_libc(tmp_path, monkeypatch) -> None:
    package, image = tmp_path / "package", tmp_path / "image"
    files = [package / name for name in ("bin/server", "lib/arch/libc.so.6", "opt/lib/libown.so")]
    for file in (*files, image / "usr/bin/other"):
        file.parent.mkdir(parents=True)
        file.write_text(file.name)
    monkeypatch.setattr(programs, "_shared_libraries", lambda _: files[1:])
    programs.copy_program(programs.ProgramLocation(path=files[0], root=package), image)
    assert (image / "lib/arch/libown.so").read_text() == "libown.so"
