"""Builds Java programs so that they can run on virtual time.

The program's calls for time, random numbers and file renames are redirected to Shim.java, which also replaces
System.in and System.out. This works only for single-threaded programs. A program that uses threads, sockets
or another API in REAL_TIME_ONLY is left unchanged, and runs in real time.
"""

import re
import zipfile
from pathlib import Path

from shoal.course.maelstrom.programs.compiled.builder import (
    BuildError,
    CompilerRunner,
    command_output,
    find_command,
    parse_first_version,
)
from shoal.course.maelstrom.programs.compiled.class_files import ClassFile, Member
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.system.advice.packages import install_command

SHIM = Path(__file__).with_name("Shim.java")
SHIM_CLASS = "shoal/Shim"
VERSION_MIN = (17,)
INTERNALS = "java.base/jdk.internal.misc"
SMALL_JVM = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xms8m", "-Xmx256m")
"""Options for a JVM that starts fast, has few threads, and fits the memory limit of a lab."""
INTERPRETED = ("quiet", *(f"exclude,java.util.ImmutableCollections${kind}*::*" for kind in ("Set", "Map")))
"""The shim seeds the order of Set.of and Map.of. Code that is compiled before that would keep the old one."""
OPTIONS = (*SMALL_JVM, "-Xlog:disable", "-XX:+DisplayVMOutputToStderr", "-Dfile.encoding=UTF-8", "-jar")
JAVAC = ("-proc:none", "-encoding", "UTF-8", "-nowarn", "-XDstringConcat=inline")
"""The options of javac. Inline string concatenation avoids the cost of invokedynamic at each start."""
PACKAGE = re.compile(rb"(?m)^\s*package\s+[\w.]+\s*;")

REDIRECTED = re.compile(
    r"java/lang/System\.(nanoTime|currentTimeMillis)\(.*"
    r"|java/lang/Thread\.sleep\(JI?\)V"
    r"|java/lang/(Strict)?Math\.random\(.*"
    r"|java/util/UUID\.randomUUID\(.*"
    r"|java/util/Collections\.shuffle\(Ljava/util/List;\)V"
    r"|java/time/(Instant|LocalTime|LocalDateTime)\.now\(\).*"
    r"|java/time/Clock\.systemUTC\(.*"
    r"|java/nio/file/Files\.move\(.*"
)
"""Static methods that Shim.java has too. For `now`, its name there ends with that of the class."""
CONSTRUCTED = re.compile(r"java/(util/(Random|SplittableRandom|Date)|security/SecureRandom)\.<init>\(\)V")
"""Constructors for which Shim.java has a factory, such as newRandom."""
REAL_TIME_ONLY = re.compile(
    r"java/lang/Thread\.(?!currentThread|getName|interrupt|isInterrupted|getStackTrace|onSpinWait|yield).*"
    r"|java/util/(Timer|Calendar|GregorianCalendar)\..*"
    r"|java/util/concurrent/(\w*Executor\w*|ForkJoin\w+|SubmissionPublisher|DelayQueue|locks/LockSupport)\..*"
    r"|java/util/concurrent/TimeUnit\.(sleep|timed).*"
    r"|[^.]+\.\w+\([^)]*Ljava/util/concurrent/TimeUnit;.*(?<!\)J)"
    r"|java/util/concurrent/[^.]+\.(\w+Async|delayedExecutor|awaitNanos|awaitUntil)\(.*"
    r"|[^.]+\.(wait\(JI?\)V|parallelStream\(.*)|java/[^.]+\.parallel.*"
    r"|java/lang/(Process\w*\.|Runtime\.exec).*"
    r"|java/io/FileDescriptor\.(in|out)L.*|java/lang/System\.(console|inheritedChannel).*"
    r"|java/net/\w*Socket\..*|java/nio/channels/(Selector|Asynchronous\w+)\..*"
    r"|java/time/[^.]+\.(now\((Ljava/time/ZoneId;)?\)|system\w*\(.*\)Ljava/time/(Clock|InstantSource);).*"
    r"|java/security/SecureRandom\.getInstance.*|java/util/random/\w+\.(of|getDefault)\(.*"
)
"""Matches the members that start a thread, wait in real time, or bypass the shim's clock or rng."""


def find_toolchain() -> tuple[Path, str]:
    """Return the folder and the version of the JDK. Raises StartError."""
    remedy = install_command("default-jdk-headless")
    if (javac := find_command("javac")) is None:
        raise StartError(f"Java source needs a JDK, 17 or newer, which is not installed: {remedy}")
    home = Path(javac).resolve().parents[1]
    release = home / "release"
    if not release.is_file():
        raise StartError(f"{javac} is not in a JDK: put the folder bin of a JDK first on your PATH")
    found = re.search(r'JAVA_VERSION="(.*)"', release.read_text(errors="replace"))
    version = found[1] if found else command_output(javac, "-version").strip()
    if parse_first_version(version) < VERSION_MIN:
        raise StartError(
            f"Java source needs a JDK, 17 or newer, and {home} has {version}: install a newer one"
        )
    return home, version


def build(builder: CompilerRunner, place: Path) -> ProgramInvocation:
    """Compile a Java program into a jar in ``place``, and return how to run it. Raises StartError.

    The jar includes the classes from the program's folder that the main class uses.
    """
    home, program = find_toolchain()[0], builder.program
    # A JDK from conda or a distribution has links to libraries beside it.
    needed = tuple(
        sorted(
            {home, *(library.resolve().parent for library in home.glob("lib/*.so") if library.is_symlink())}
        )
    )
    needed = tuple(path for path in needed if not path.is_relative_to("/usr"))
    sources = [program]
    if PACKAGE.search(program.read_bytes()):  # the source path finds only the folders of packages
        sources = sorted(file for file in program.parent.glob("[!.]*.java") if file.is_file())
    command = [str(home / "bin/javac"), *(f"-J{option}" for option in SMALL_JVM), *JAVAC]
    command += ["--add-exports", f"{INTERNALS}=ALL-UNNAMED", "-classpath", ".", "-Xprefer:source"]
    command += ["-d", f"{builder.seen_work}/classes", builder.add_file(SHIM.name, SHIM.read_text())]
    builder.run([*command, *(f"./{source.name}" for source in sources)], needed)
    folder = builder.work / "classes"
    classes = {str(file.relative_to(folder)): file.read_bytes() for file in sorted(folder.rglob("*.class"))}
    main = min((name for name in classes if Path(name).stem == program.stem), key=len, default="")
    if not main:
        raise BuildError(f"{program.name} has no class {program.stem}")
    main = main.removesuffix(".class").replace("/", ".")
    real_only = ""
    try:
        classes = _redirect_classes_to_shim(classes)
    except _NeedsRealTime as feature:
        real_only = str(feature)
    jar = place / f"{program.stem}.jar"
    with zipfile.ZipFile(jar, "w") as archive:
        first = main if real_only else SHIM_CLASS.replace("/", ".")
        archive.writestr("META-INF/MANIFEST.MF", f"Main-Class: {first}\nAdd-Exports: {INTERNALS}\n")
        for name, content in classes.items():
            archive.writestr(name, content)
    jar.chmod(0o644)
    why_real = real_only and f"It uses {real_only}, which has no virtual time."
    options = (
        f"-Dshoal.main={main}",
        *(f"-XX:CompileCommand={directive}" for directive in INTERPRETED),
        *OPTIONS,
    )
    return ProgramInvocation(
        "" if real_only else "java", str(home / "bin/java"), (str(jar),), options, needed, why_real
    )


class _NeedsRealTime(Exception):
    """Raised when a Java program uses a feature that cannot run on virtual time. The message names it."""


def _redirect_classes_to_shim(classes: dict[str, bytes]) -> dict[str, bytes]:
    """Return copies of the class files with their calls redirected to the shim. Raises _NeedsRealTime."""
    changed = dict(classes)
    for name, content in classes.items():
        if name.startswith((f"{SHIM_CLASS}.", f"{SHIM_CLASS}$")):
            continue
        file = ClassFile(content)
        try:
            for index, member in file.referenced_fields_and_methods():
                if not _redirect_member_to_shim(file, index, member):
                    raise _NeedsRealTime(_describe_member(member))
        except OverflowError:
            raise _NeedsRealTime(f"a class as large as {name}") from None
        changed[name] = file.to_bytes()
    return changed


def _describe_member(member: Member) -> str:
    """Describe, for the user, a method or field that keeps the program from running on virtual time."""
    owner = member.owner.replace("/", ".")
    if CONSTRUCTED.fullmatch(f"{member.owner}.{member.name}{member.descriptor}"):
        return f"{owner}::new or a subclass in place of `new {owner.rpartition('.')[2]}()`"
    return f"{owner}.{member.name}".removesuffix(".<init>")


def _redirect_member_to_shim(file: ClassFile, index: int, member: Member) -> bool:
    """Redirect a class's calls of ``member`` to Shim.java, if the shim has a replacement for it.

    Return False if the use of this method or field keeps the program from running on virtual time.
    """
    whole, short = f"{member.owner}.{member.name}{member.descriptor}", member.owner.rpartition("/")[2]
    if REDIRECTED.fullmatch(whole):
        name = f"now{short}" if member.name == "now" else member.name
        file.redirect_static_calls(index, Member(SHIM_CLASS, name, member.descriptor))
        return True
    if CONSTRUCTED.fullmatch(whole):
        return file.redirect_constructor_calls(
            index, Member(SHIM_CLASS, f"new{short}", f"()L{member.owner};")
        )
    return not REAL_TIME_ONLY.fullmatch(whole)
