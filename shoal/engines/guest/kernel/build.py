"""Patches and builds the guest kernel, or finds it in the cache."""

import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from shoal.engines.guest.kernel.source import OTHERS, KernelSource, read_kernel_source_version
from shoal.engines.progress import Progress
from shoal.node.builtin_images.layers import build_folder_once
from shoal.node.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.errors import Failed, Unavailable
from shoal.system.advice.packages import install_command
from shoal.system.machine.architecture import why_no_guest_kernel

CACHE = IMAGES_CACHE.with_name("guest")
PATCH = Path(__file__).parents[1] / "patch"
TOOLS = {"gcc": "gcc", "make": "make", "flex": "flex", "bison": "bison", "bc": "bc", "xz": "xz-utils"}
"""The package of each program that the build needs."""
OBJECTS = 850
"""About how many files are compiled."""
QUARTERS = range(OBJECTS // 4, OBJECTS * 7 // 8, OBJECTS // 4)
FREE_BYTES = 2_500_000_000
FAST_FROM = 6, 16
"""From this version on, user-mode Linux can intercept system calls with seccomp instead of ptrace."""
STUB, STUB_PLACE = "arch/um/kernel/skas/stub_exe.c", "PR_SET_PDEATHSIG"
TRAP_CPUID = "\tstub_syscall2(__NR_arch_prctl, 0x1012 /* ARCH_SET_CPUID */, 0);\n"
REPEATABLE = {"TIMESTAMP": "@0", "USER": "shoal", "HOST": "shoal", "VERSION": "1"}


@dataclass(frozen=True, slots=True)
class CachedKernel:
    """A compiled guest kernel, identified by its folder in the cache."""

    folder: Path

    @property
    def executable_path(self) -> Path:
        return self.folder / "linux"

    @property
    def version(self) -> str:
        return (self.folder / "version").read_text()

    @property
    def has_fast_mode(self) -> bool:
        return tuple(map(int, self.version.split("."))) >= FAST_FROM


def kernel_cache_entry(source: KernelSource) -> CachedKernel:
    """Return the cache entry for the kernel that is built from ``source`` with Shoal's current patch.

    This does not build the kernel, so the entry's folder may not exist yet.
    """
    parts = [
        source.cache_key_part.encode(),
        *(file.read_bytes() for file in sorted(PATCH.iterdir()) if file.is_file()),
    ]
    return CachedKernel(CACHE / f"kernel-{hashlib.sha256(b''.join(parts)).hexdigest()[:12]}")


def check_kernel_can_be_built() -> None:
    """Raise Unavailable if tools for building the kernel are missing. The error says how to get them."""
    missing = [package for tool, package in TOOLS.items() if shutil.which(tool) is None]
    if not Path("/usr/include/stdio.h").exists():
        missing.append("libc6-dev")
    if missing:
        raise Unavailable(f"building the guest kernel needs more tools: {install_command(*missing)}")


def temporary_file_in_cache() -> IO[bytes]:
    """Open a file without a name in the cache, which has more room than /tmp. Raises Failed."""
    try:
        CACHE.mkdir(mode=0o700, parents=True, exist_ok=True)
        return tempfile.TemporaryFile(dir=CACHE)
    except OSError as error:
        raise Failed(f"cannot write to {CACHE}: {error.strerror}. XDG_CACHE_HOME moves the cache") from None


def find_or_build_kernel(
    progress: Progress, *, downloads: bool, source: KernelSource | None = None
) -> CachedKernel:
    """Return the kernel; build it if the cache lacks it. Raises NodeError."""
    if reason := why_no_guest_kernel():
        raise Unavailable(reason)
    source = source or KernelSource.from_environment()
    entry = kernel_cache_entry(source)

    def build(folder: Path) -> None:
        check_kernel_can_be_built()
        if shutil.disk_usage(folder).free < FREE_BYTES:
            raise Unavailable(f"building the guest kernel needs {FREE_BYTES / 1e9} GB in {CACHE}: free some")
        progress.log(
            f"Real programs run on virtual time in a guest kernel. Shoal builds it now, from {source}.\n"
            "That happens once, needs no root, and takes 15 to 20 CPU minutes on a slow machine.\n"
            f"The kernel is kept in {CACHE}."
        )
        (work := folder / "work").mkdir()
        try:
            tree = source.unpack(work, progress, downloads=downloads)
            _apply_patch(tree)
            _compile_kernel(tree, progress)
        finally:
            progress.status("")
        shutil.copy(tree / "linux", folder)
        (folder / "version").write_text(".".join(map(str, read_kernel_source_version(tree))))
        shutil.rmtree(work)
        progress.log("The guest kernel is built.")

    def announce_wait() -> None:
        progress.log("Another process is building the guest kernel, which takes minutes. Waiting for it.")

    build_folder_once(entry.folder, build, announce_wait)
    return entry


def _apply_patch(tree: Path) -> None:
    """Copy Shoal's C files into a Linux source tree, and add them to the kernel's build.

    For each function __wrap_F in those files, the linker option --wrap redirects the calls of F to it.
    """
    shutil.copytree(PATCH, tree / "arch/um/kernel/seeded")
    shutil.copy(PATCH / "vdso.c", tree / "arch/x86/um/vdso/um_vdso.c")
    code = "".join(file.read_text() for file in sorted(PATCH.glob("*.c")))
    wraps = " ".join(f"-Wl,--wrap,{name}" for name in re.findall(r"^\w+ __wrap_(\w+)", code, re.MULTILINE))
    for name, line in (
        ("kernel/Makefile", "obj-y += seeded/"),
        ("Makefile", f"CFLAGS_vmlinux += -pthread {wraps}"),
    ):
        with (tree / "arch/um" / name).open("a") as file:
            file.write(f"\n{line}\n")
    if (stub := tree / STUB).exists():
        text, count = re.subn(
            f".*{STUB_PLACE}.*\n", lambda line: line[0] + TRAP_CPUID, stub.read_text(), count=1
        )
        if not count:
            raise Failed(f"the patch does not fit {STUB} of this source: {OTHERS}")
        stub.write_text(text)


def _compile_kernel(tree: Path, progress: Progress) -> None:
    names = re.sub("#.*", "", (PATCH / "options").read_text()).split()
    wanted = [f"CONFIG_{name}=y" for name in names]
    (tree / "wanted.config").write_text("\n".join([*wanted, ""]))
    _run_make(tree, progress, "KCONFIG_ALLCONFIG=wanted.config", "allnoconfig")
    if missing := sorted({*wanted} - {*(tree / ".config").read_text().splitlines()}):
        raise Failed(f"this source does not take {', '.join(missing)}: {OTHERS}")
    _run_make(tree, progress, f"--jobs={len(os.sched_getaffinity(0))}", "linux")


def _run_make(tree: Path, progress: Progress, *arguments: str) -> None:
    variables = {f"KBUILD_BUILD_{name}": value for name, value in REPEATABLE.items()}
    variables |= {
        "PATH": os.environ.get("PATH", os.defpath),
        "ARCH": "um",
        "LC_ALL": "C",
        "TMPDIR": str(tree),
    }
    lines, compiled = [], 0
    with subprocess.Popen(  # noqa: S603 - no shell
        ["make", *arguments],  # noqa: S607 - the user's own
        cwd=tree,
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        errors="replace",
    ) as make:
        for line in make.stdout or ():
            lines.append(line)
            if line.startswith("  CC ") and (compiled := compiled + 1) in QUARTERS:
                progress.log(f"{compiled / OBJECTS:.0%} of the kernel are compiled")  # a file shows no bar
            progress.show_bar("Building the guest kernel", min(0.99, compiled / OBJECTS))
    if make.returncode:
        (log := CACHE / "failed-build.log").write_text("".join(lines))
        first = next(
            (line for line in lines if re.search("error|undefined", line, re.IGNORECASE)), "".join(lines[-1:])
        )
        raise Failed(f"the guest kernel did not build ({first.strip()}; all is in {log}): {OTHERS}")
