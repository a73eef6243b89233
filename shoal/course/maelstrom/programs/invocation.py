"""Defines ProgramInvocation, which holds the language, interpreter and command line of a node's program."""

from dataclasses import dataclass
from pathlib import Path
from typing import Literal

Language = Literal["python", "javascript", "go", "java", "rust", ""]


@dataclass(frozen=True, slots=True)
class ProgramInvocation:
    """How to run a program: its language, interpreter and command line."""

    language: Language
    """The program's language, or "" if the program can run only in real time."""
    interpreter: str
    """The path of python, node or java; "" if the program needs none, as in Go."""
    command: tuple[str, ...]
    """The program's file and its arguments."""
    options: tuple[str, ...] = ()
    """The interpreter's options."""
    needed: tuple[Path, ...] = ()
    """What a jail must mount for the interpreter."""
    why_real: str = ""
    """Why a program in one of the languages cannot run on virtual time, as a sentence."""
    is_node_js: bool = False
    """Whether the interpreter is Node.js, also for a program in real time."""

    @property
    def interpreter_command(self) -> tuple[str, ...]:
        """The part of the command line before the program's file: the interpreter and its options."""
        return (self.interpreter, *self.options) if self.interpreter else ()

    @property
    def real_time_command(self) -> tuple[str, ...]:
        """The command line that runs the program as an ordinary process, with its interpreter."""
        return (*self.interpreter_command, *self.command)
