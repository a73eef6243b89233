"""Compiles the programs of programs/."""

import os
import shutil
import subprocess
from pathlib import Path

from tests.support.compilers import go_program
from tests.support.session import need_command

PROGRAMS = Path(__file__).with_name("programs")


def compile_programs(folder):
    go = {**os.environ, "CGO_ENABLED": "0", "GOTOOLCHAIN": "local"}
    for command in (
        [go_program(), "build", "-o", "store", PROGRAMS / "store.go"],
        [go_program(), "build", "-o", "in-go", PROGRAMS / "probe.go"],
        [need_command("gcc", "gcc"), "-static", "-pthread", "-o", "in-c", PROGRAMS / "probe.c"],
        ["gcc", "-static", "-o", "scatter", PROGRAMS / "scatter.c"],
        [need_command("rustc", "rustc"), "-Cstrip=symbols", "-o", "in-rust", PROGRAMS / "probe.rs"],
        [need_command("javac", "default-jdk-headless"), "-d", ".", PROGRAMS / "Probe.java"],
    ):
        subprocess.run(command, cwd=folder, env=go, check=True)
    shutil.copy(PROGRAMS / "probe.js", folder)
