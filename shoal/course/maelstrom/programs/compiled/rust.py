"""Builds Rust programs so that they can run on virtual time.

shim.rs overrides the C library's functions for time, stdin, stdout, file renames and random numbers at link
time. This works only for single-threaded programs. A binary that uses threads, subprocesses or its own event
loop runs in real time instead.
"""

import shutil
import struct
from pathlib import Path

from shoal.course.maelstrom.programs.compiled.builder import (
    CompilerRunner,
    command_output,
    find_command,
    parse_first_version,
)
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.jails import ENVIRONMENT
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.system.advice.packages import install_command

SHIM = Path(__file__).with_name("shim.rs")
VERSION_MIN = (1, 63)
"""The oldest supported rustc, which Debian 12 ships."""
OPTIONS = (
    "--edition=2021",
    "--cap-lints=allow",
    "-Copt-level=1",
    "-Coverflow-checks=on",
    "-Ccodegen-units=1",
)
REAL_TIME_ONLY = {
    "threads": ("pthread_create",),
    "other processes": ("fork", "posix_spawnp", "execvp"),
    "its own event loop": ("epoll_wait", "epoll_pwait", "select", "ppoll", "socket", "timerfd_create"),
}
"""What a program uses if it imports these functions. The linker drops the imports of unused code."""
SECTION, SYMBOL, DYNAMIC_SYMBOLS = struct.Struct("<4xI16xQQI20x"), struct.Struct("<I20x"), 11
"""The type, offset, size and link fields of Elf64_Shdr; the name field of Elf64_Sym; and SHT_DYNSYM."""


def find_toolchain() -> tuple[Path, str]:
    """Return the sysroot and the version of rustc. Raises StartError."""
    if (rustc := find_command("rustc")) is None:
        raise StartError(f"Rust source needs rustc, which is not installed: {install_command('rustc')}")
    version = command_output(rustc, "--version").strip()
    if parse_first_version(version) < VERSION_MIN:
        raise StartError(
            f"Rust source needs rustc 1.63 or newer, and this is {version}: see https://rustup.rs"
        )
    if shutil.which("cc", path=ENVIRONMENT["PATH"]) is None:
        raise StartError(f"rustc needs the linker cc, which is not installed: {install_command('gcc')}")
    return Path(command_output(rustc, "--print", "sysroot").strip()), version


def build(builder: CompilerRunner, place: Path) -> ProgramInvocation:
    """Compile a Rust program into the folder ``place``, and return how to run it. Raises StartError.

    The program can use only the standard library.
    """
    root, program, work = find_toolchain()[0], builder.program, builder.seen_work
    rustc, needed = [str(root / "bin/rustc"), *OPTIONS], [] if root.is_relative_to("/usr") else [root]
    shim = builder.add_file(SHIM.name, SHIM.read_text())
    builder.run([*rustc, "--crate-type=lib", "--emit=obj", "-o", f"{work}/shim.o", shim], needed, is_own=True)
    rustc += ["--crate-name=main", "-Cstrip=symbols", "-o", f"{work}/built", f"./{program.name}"]
    builder.run([*rustc, f"-Clink-arg={work}/shim.o"], needed)
    binary = (builder.work / "built").read_bytes()
    imported = set(_dynamic_symbols(binary))
    real_only = next((what for what, names in REAL_TIME_ONLY.items() if imported.intersection(names)), "")
    why_real = real_only and f"It uses {real_only}, for which Rust has no virtual time."
    return ProgramInvocation(
        "" if real_only else "rust",
        "",
        (builder.copy_binary("built", place / program.stem),),
        why_real=why_real,
    )


def _dynamic_symbols(binary: bytes) -> list[str]:
    """Return the names of the dynamic symbols of a little-endian 64-bit binary (elf(5))."""
    (table,), (count,) = struct.unpack_from("<Q", binary, 0x28), struct.unpack_from("<H", binary, 0x3C)
    sections = list(SECTION.iter_unpack(binary[table : table + count * SECTION.size]))
    names = []
    for kind, begin, size, link in sections:
        if kind == DYNAMIC_SYMBOLS:
            for (name,) in SYMBOL.iter_unpack(binary[begin : begin + size]):
                at = sections[link][1] + name
                names.append(binary[at : binary.index(0, at)].decode(errors="replace"))
    return names
