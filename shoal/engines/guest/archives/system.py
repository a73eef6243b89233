"""Packs the guest's base system: Python, Shoal with its dependencies, and tools such as etcd and crun.

These get fixed paths in the guest, so a run does not depend on where they are installed on this machine.
"""

import os
import re
import shutil
import stat
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Callable, Iterable, Mapping
from importlib import metadata
from pathlib import Path

from shoal.cluster.live import etcd_binary
from shoal.docker.compose.program import compose_binary
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.guest.archives.cpio import CachedArchive, CpioWriter, get_or_create_cached_archive
from shoal.engines.guest.kernel.build import CACHE
from shoal.engines.progress import Progress
from shoal.node.builtin_images import programs
from shoal.node.builtin_images.layers import cache_key, delete_unused_cache_entries, file_version
from shoal.node.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.errors import Unavailable
from shoal.system.advice.packages import install_command
from shoal.system.versions import code_digest

PYTHON, SITE = "shoal/python", "shoal/site"
INIT = f"""#!/{PYTHON}/bin/python3 -P
import sys
sys.path.append("/{SITE}")
from shoal.engines.guest.inside.init import main
main()
"""
CONSOLE = os.makedev(10, 240)
"""The device number of /dev/seeded.

This device is the guest's console, so even Python's startup errors reach the Shoal process outside the guest.
"""
UNUSED_LIBRARY = (
    *("test", "tests", "site-packages", "dist-packages", "__pycache__", "config-*", "sitecustomize.py"),
    *("idlelib", "tkinter", "_tkinter*", "turtle*", "ensurepip", "lib2to3", "pydoc_data", "distutils"),
)
UNUSED_PACKAGES = ("matplotlib", "scipy")
"""Plots are drawn outside the guest, and these would double the archive that each guest unpacks."""
UNUSED_DAYS_MAX = 2
"""How many days an unused archive is kept. Each change of Shoal leaves one, and repacking takes seconds."""
ETC = {
    "passwd": "root:x:0:0::/shoal/home:/bin/sh\n",
    "group": "root:x:0:\n",
    "hosts": "127.0.0.1 localhost guest\n",
    "protocols": "ip 0\nicmp 1\ntcp 6\nudp 17\n",
}


def pack_system_archives(progress: Progress) -> dict[str, CachedArchive]:
    """Return the cpio archives that every guest needs: Python, its packages, tools, and Shoal's code.

    The result maps a human-readable label, such as "Shoal's code", to each archive. Raises NodeError.
    """
    tools, packages = _find_tools(), _required_packages()
    versions = [f"{package.name} {package.version}" for package in packages]
    tool_versions = {name: file_version(path) for name, path in tools.items()}
    key = cache_key(sys.version, versions, tool_versions, Path(__file__).read_bytes())
    code_key = cache_key(key, code_digest.code_digest(), metadata.version("shoal"))

    def stage_python_and_tools(root: Path) -> None:
        progress.log("Packing Python and Shoal's packages for the guest, once. That takes about a minute.")
        _copy_python_and_tools(root, tools, packages)

    return {
        "Shoal's Python, packages or tools (etcd, crun, ip, nft)": pack_staged_folder(
            f"runtime-{key}", stage_python_and_tools
        ),
        "Shoal's code": pack_staged_folder(f"shoal-{code_key}", _copy_shoal_package),
    }


def pack_docker_compose_archives(
    project: DeployableComposeProject, *, downloads: bool
) -> dict[str, CachedArchive]:
    """Return the cpio archives that install Docker Compose in the guest. Raises NodeError.

    An archive with docker-init is included if a service of the project may need that program.
    """
    try:
        archives = {
            "Docker Compose": pack_program_archive("docker-compose", compose_binary.compose_executable())
        }
    except compose_binary.ComposeNotFound as error:
        raise Unavailable(str(error)) from None
    services = project.services_in_dependency_order.values()
    has_init = any(service.get("init") for service in services)
    if has_init or "docker.sock" in str([service.get("volumes") for service in services]):
        try:
            init = programs.find_init_program(IMAGES_CACHE, downloads=downloads)
            archives["the program for init"] = pack_program_archive("docker-init", init)
        except Unavailable:
            if has_init:  # a service with its host's socket only might ask for it
                raise
    return archives


def pack_program_archive(name: str, path: Path) -> CachedArchive:
    """Return the cpio archive that installs a program as /shoal/bin/NAME. Raises NodeError."""
    key = cache_key(name, file_version(path))
    return pack_staged_folder(f"program-{key}", lambda root: _copy_programs(root, {name: path}))


def pack_staged_folder(
    name: str, write: Callable[[Path], None], python: Path = Path(sys.executable)
) -> CachedArchive:
    """Return the cached cpio archive called ``name``, building it first if it is missing.

    For a build, ``write`` fills a temporary folder, the interpreter ``python`` compiles the Python files
    there, and the folder is packed.
    """

    def write_archive(output: Callable[[bytes], object]) -> None:
        delete_unused_cache_entries(CACHE, f"{name.partition('-')[0]}-*", UNUSED_DAYS_MAX)
        with tempfile.TemporaryDirectory(dir=CACHE / f"{name}.new") as folder:
            write(root := Path(folder))
            _compile_bytecode(root, python)
            for path in (root, *root.rglob("*")):
                if not path.is_symlink():
                    path.chmod(0o755)  # whatever the umask is
            writer = CpioWriter(output)
            writer.add_file_or_folder(root, "/")
            writer.add_entry_from_memory(
                "/dev/console", stat.S_IFREG
            )  # only another kind of file replaces the kernel's
            writer.add_entry_from_memory("/dev/console", stat.S_IFCHR | 0o600, device=CONSOLE)
            writer.close()

    return get_or_create_cached_archive(CACHE / name, write_archive)


def _compile_bytecode(root: Path, python: Path) -> None:
    """Compile the Python files under ``root``, so that the guest's processes need not do it in each run."""
    options = ("-qq", "--invalidation-mode=unchecked-hash", "-s", str(root), "-p", "/", str(root))
    # Some packages have files that do not compile, and that nobody imports.
    command = [str(python), "-W", "ignore", "-m", "compileall", *options]
    subprocess.run(command, env={"PYTHONHASHSEED": "0"}, cwd=root, check=False)  # noqa: S603 - no shell


def _find_tools() -> dict[str, Path]:
    try:
        tools = {"etcd": etcd_binary.find_binary()}
    except etcd_binary.EtcdFailed as error:
        raise Unavailable(str(error)) from None
    path = os.pathsep.join([*os.get_exec_path(), "/usr/sbin", "/sbin"])
    for name, package in (
        ("crun", "crun"),
        ("ip", "iproute2"),
        ("sh", "dash"),
        ("cp", "coreutils"),
        ("rm", "coreutils"),
        ("nft", ""),
    ):
        if program := shutil.which(name, path=path):  # nft only brings libnftables along, for the fast path
            tools[name] = Path(program)
        elif package:
            raise Unavailable(f"the command {name} is missing: {install_command(package)}")
    return tools


def _required_packages() -> list[metadata.Distribution]:
    """Return the installed distributions that Shoal requires, directly or indirectly, sorted by name."""
    packages: dict[str, metadata.Distribution] = {}
    # In a clone, the shoal.egg-info of an earlier version can come before the installed metadata.
    waiting = [name for shoal in metadata.distributions(name="shoal") for name in _requirements_of(shoal)]
    while waiting:
        try:
            package = metadata.distribution(waiting.pop())
        except metadata.PackageNotFoundError:
            continue  # it is for another system, or another Python
        if package.name not in packages and package.name not in UNUSED_PACKAGES:
            packages[package.name] = package
            waiting += _requirements_of(package)
    return [packages[name] for name in sorted(packages)]


def _requirements_of(package: metadata.Distribution) -> list[str]:
    return [re.split(r"[^\w.-]", line)[0] for line in package.requires or () if "extra ==" not in line]


def _copy_python_and_tools(
    root: Path, tools: Mapping[str, Path], packages: Iterable[metadata.Distribution]
) -> None:
    for name in ("bin", "sbin", "lib", "lib64"):
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    for name in ("sh", "docker-init"):  # nodes do not look for these on PATH
        (root / "usr/bin" / name).symlink_to(f"/shoal/bin/{name}")
    (root / "etc").mkdir()
    for name, text in ETC.items():
        (root / "etc" / name).write_text(text)
    (root / "init").write_text(INIT)
    library = Path(sysconfig.get_path("stdlib"))
    ignored = shutil.ignore_patterns(*UNUSED_LIBRARY)
    shutil.copytree(library, root / PYTHON / sys.platlibdir / library.name, ignore=ignored)
    _copy_file(python := Path(sys.executable).resolve(), root / PYTHON / "bin/python3")
    binaries = [python, *(path for path in library.glob("lib-dynload/*.so") if not ignored("", [path.name]))]
    for package in packages:
        for file in package.files or ():
            is_needed = file.parts[0] != ".." and file.suffix not in (".pyc", ".pth")
            if is_needed and (file.name == "METADATA" or not file.parts[0].endswith(".dist-info")):
                _copy_file(source := Path(str(file.locate())), root / SITE / file)
                if file.suffix == ".so":
                    binaries.append(source)
    _copy_programs(root, tools, binaries)


def _copy_shoal_package(root: Path) -> None:
    ignored = shutil.ignore_patterns(*code_digest.LEFT_OUT, "page", "patch")
    shutil.copytree(code_digest.ROOT, root / SITE / "shoal", ignore=ignored)
    version = metadata.version("shoal")
    (about := root / SITE / f"shoal-{version}.dist-info").mkdir()
    (about / "METADATA").write_text(f"Metadata-Version: 2.1\nName: shoal\nVersion: {version}\n")


def _copy_programs(root: Path, tools: Mapping[str, Path], others: Iterable[Path] = ()) -> None:
    """Copy the programs in ``tools`` to shoal/bin under ``root``, along with their shared libraries.

    For the binaries in ``others``, only the shared libraries are copied.
    """
    for name, path in tools.items():
        _copy_file(path, root / "shoal/bin" / name)
    command = ["ldd", *map(str, (*tools.values(), *others))]  # it fails for a static program, and goes on
    environment = {**os.environ, "LD_PRELOAD": ""}  # ldd would list those libraries, too
    listed = subprocess.run(command, env=environment, capture_output=True, text=True, check=False).stdout  # noqa: S603
    libraries = {
        Path(os.path.normpath(path)) for _, path in programs.LIBRARY.findall(listed) if path[0] == "/"
    }
    usual = next((path.parent for path in sorted(libraries) if path.name.startswith("libc.so")), Path("/lib"))
    for library in sorted(libraries, key=lambda path: (path.parent == usual, path)):  # the system's own wins
        if library.parent == Path(sys.base_prefix, "lib") and sys.base_prefix != "/usr":
            _copy_file(library, root / PYTHON / "lib" / library.name)  # those of pyenv's or conda's Python
        folder = library.parent if library.name.startswith("ld-") else usual
        _copy_file(library, root / "usr" / str(folder).removeprefix("/usr").lstrip("/") / library.name)


def _copy_file(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(source, target)
