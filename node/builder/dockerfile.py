"""Parses a Dockerfile into instructions, keeping source positions for error messages."""

import difflib
import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from ..errors import InvalidParameter

INSTRUCTIONS_MAX = 1_000
INSTRUCTION_CHARACTERS_MAX = 65_535
FLAGS = {
    "FROM": ("platform",),
    "RUN": ("mount", "network"),
    "COPY": ("from", "chown", "chmod", "link", "parents", "exclude"),
    "ADD": ("chown", "chmod", "link", "checksum", "exclude"),
    "HEALTHCHECK": ("interval", "timeout", "start-period", "start-interval", "retries"),
}
FLAGS_NOT_OFFERED = {"RUN": ("security", "device"), "ADD": ("keep-git-dir", "unpack")}
"""Flags that only BuildKit supports. They are errors only in a stage that is actually built."""
_SWITCHES = ("link", "parents", "keep-git-dir", "unpack")
VERBS = (
    *FLAGS, "ARG", "CMD", "ENTRYPOINT", "ENV", "EXPOSE", "LABEL", "MAINTAINER", "ONBUILD", "SHELL",
    "STOPSIGNAL", "USER", "VOLUME", "WORKDIR",
)  # fmt: skip

_DIRECTIVE = re.compile(r"#\s*(syntax|escape|check)\s*=\s*(\S+)\s*", re.IGNORECASE)
_SYNTAX = re.compile(r"(docker\.io/)?docker/dockerfile(-upstream)?([:@].*)?")
_HEREDOC = re.compile(r"""\d*<<(-?)\s*(["']?)([\w.-]+)\2""")
_ARITHMETIC = re.compile(r"\(\((?:[^()]|\([^()]*\))*+\)\)")
"""Matches shell arithmetic such as $(( 1 << 2 )), where << is a shift and not a heredoc."""


class DockerfileError(InvalidParameter):
    """An error at a position of a Dockerfile. ``reason`` is the message without the position."""

    is_limitation = False
    """Whether the Dockerfile may be right, and needs BuildKit or a registry that this host lacks."""

    def __init__(self, line: int, column: int, reason: str) -> None:
        super().__init__(f"Dockerfile line {line}, column {column}: {reason}")
        self.reason = reason


class UnsupportedSyntax(DockerfileError):
    """Raised for a `# syntax` directive that names a frontend which only BuildKit can run."""

    is_limitation = True


class InstructionError(InvalidParameter):
    """Raised for an invalid Dockerfile instruction.

    ``near`` is the offending text, from which the line and column of the error are determined.
    """

    def __init__(self, reason: str, near: str = "") -> None:
        super().__init__(reason)
        self.near = near


class UnsupportedInstruction(InstructionError):
    """Raised for an instruction that may be right, and needs BuildKit or a registry that this host lacks."""


@dataclass(frozen=True, slots=True)
class Heredoc:
    """A here-document: the lines between <<NAME and NAME."""

    marker: str
    """The marker as written in the instruction, such as <<-"END"."""
    name: str
    text: str
    expands: bool


@dataclass(frozen=True, slots=True)
class Instruction:
    """One parsed Dockerfile instruction, which may span several continuation lines."""

    lines: tuple[tuple[int, str], ...]
    """The line number and text of each source line."""
    verb: str
    flags: tuple[tuple[str, str], ...] = ()
    rest: str = ""
    heredocs: tuple[Heredoc, ...] = ()
    escape: str = "\\"

    @property
    def as_line(self) -> str:
        """The whole instruction in one line."""
        return "".join(text for _, text in self.lines).strip()

    @property
    def argument_words(self) -> list[str]:
        """The instruction's arguments, split into words. Flags are excluded, and quotes are kept."""
        return [found[0] for found in _split_words(self.rest, self.escape)]

    @property
    def exec_form(self) -> tuple[str, ...] | None:
        """The instruction's arguments if they are written as a JSON array (exec form), otherwise None."""
        try:
            value = json.loads(self.rest)
            return tuple(item.encode().decode() for item in value) if isinstance(value, list) else None
        except ValueError, RecursionError:
            return None
        except AttributeError:
            raise InstructionError("expected only double-quoted strings in this list", "[") from None

    def add_position_to_error(self, error: InstructionError) -> DockerfileError:
        """Convert an error in this instruction to a DockerfileError that gives the line and column."""
        positioned = DockerfileError(*self._position_of(error.near), str(error))
        positioned.is_limitation = isinstance(error, UnsupportedInstruction)
        return positioned

    def _position_of(self, text: str) -> tuple[int, int]:
        """Return the line and column of ``text``, or else those of the instruction."""
        if text:
            for pattern in (rf"(?<!\w){re.escape(text)}", re.escape(text)):
                for number, line in self.lines:
                    if match := re.search(pattern, line):
                        return number, match.start() + 1
        number, line = self.lines[0]
        return number, len(line) - len(line.lstrip()) + 1


def parse(text: str) -> list[Instruction]:
    """Parse a Dockerfile. Raises DockerfileError.

    >>> parse("copy --from=build /a /b")[0].flags
    (('from', 'build'),)
    """
    lines = text.removeprefix("\ufeff").replace("\r\n", "\n").split("\n")
    escape, numbered = _parse_escape_directive(lines), enumerate(lines, start=1)
    instructions: list[Instruction] = []
    while joined := _read_instruction_lines(numbered, escape):
        instruction = Instruction(joined, "", escape=escape)
        try:
            if len(instructions) == INSTRUCTIONS_MAX or len(instruction.as_line) > INSTRUCTION_CHARACTERS_MAX:
                raise InstructionError(
                    f"expected at most {INSTRUCTIONS_MAX} instructions "
                    f"of {INSTRUCTION_CHARACTERS_MAX} characters"
                )
            instruction = _split_verb_and_flags(instruction)
            instructions.append(replace(instruction, heredocs=tuple(_read_heredocs(instruction, numbered))))
        except InstructionError as error:
            raise instruction.add_position_to_error(error) from None
    return instructions


def _parse_escape_directive(lines: Sequence[str]) -> str:
    """Return a Dockerfile's escape character, which an `# escape=` directive at the top can change.

    The `# syntax=` directive is validated too.
    """
    escape = "\\"
    for number, line in enumerate(lines, start=1):
        if (found := _DIRECTIVE.fullmatch(line)) is None:
            break
        name, value, where = found[1].lower(), found[2], Instruction(((number, line),), "")
        if name == "syntax" and not _SYNTAX.fullmatch(value):
            reason = f"the syntax {value} is not supported: expected docker/dockerfile"
            raise UnsupportedSyntax(number, found.start(2) + 1, reason)
        if name == "escape" and value not in ("\\", "`"):
            raise where.add_position_to_error(
                InstructionError("expected \\ or ` as the escape character", value)
            )
        escape = value if name == "escape" else escape
    return escape


def _read_instruction_lines(numbered: Iterator[tuple[int, str]], escape: str) -> tuple[tuple[int, str], ...]:
    """Consume the lines of one instruction, skipping comments and empty lines."""
    taken = []
    for number, line in numbered:
        if line.strip() in ("", escape) or line.lstrip().startswith("#"):
            continue
        goes_on = line.rstrip().endswith(escape) and not line.rstrip().endswith(2 * escape)
        taken.append((number, line.rstrip()[:-1] if goes_on else line))
        if not goes_on:
            break
    return tuple(taken)


def _split_words(text: str, escape: str) -> Iterator[re.Match[str]]:
    mark = re.escape(escape)
    return re.finditer(rf"""(?:\d*<<-?\s+)?(?:{mark}.|"(?:{mark}.|[^"])*+"?|'[^']*+'?|\S)++""", text)


def _split_verb_and_flags(instruction: Instruction) -> Instruction:
    text = instruction.as_line
    first, *others = _split_words(text, instruction.escape)
    if (verb := first[0].upper()) not in VERBS:
        similar = difflib.get_close_matches(verb, VERBS, n=1) or sorted(VERBS)
        raise InstructionError(f"unknown instruction: {first[0][:80]}; expected {', '.join(similar)}")
    flags: list[tuple[str, str]] = []
    for word in others:
        if not word[0].startswith("--"):
            return replace(instruction, verb=verb, flags=tuple(flags), rest=text[word.start() :])
        name, _, value = word[0][2:].partition("=")
        if name not in (*FLAGS.get(verb, ()), *FLAGS_NOT_OFFERED.get(verb, ())):
            raise InstructionError(
                f"unknown flag: --{name}; expected {_describe_supported_flags(verb)}", f"--{name}"
            )
        if not value and name not in _SWITCHES:
            raise InstructionError(f"expected a value, as in --{name}=VALUE", f"--{name}")
        flags.append((name, value))
    raise InstructionError(f"{verb} requires at least one argument")


def _describe_supported_flags(verb: str) -> str:
    return ", ".join(f"--{flag}" for flag in FLAGS.get(verb, ())) or "no flag"


def check_flags_supported(instruction: Instruction) -> None:
    """Raise InstructionError if an instruction has a flag that only BuildKit implements."""
    verb = instruction.verb
    for name, _ in instruction.flags:
        if name in FLAGS_NOT_OFFERED.get(verb, ()):
            raise UnsupportedInstruction(
                f"{verb} --{name} is not supported: expected {_describe_supported_flags(verb)}", f"--{name}"
            )


def parse_boolean_option(name: str, text: str) -> bool:
    """Parse the value of a boolean option, as Go's strconv.ParseBool does. Raises InstructionError."""
    if text.lower() not in ("1", "t", "true", "0", "f", "false"):
        raise InstructionError(f'expected true or false for {name}, not "{text}"', name)
    return text.lower() in ("1", "t", "true")


def _read_heredocs(instruction: Instruction, numbered: Iterator[tuple[int, str]]) -> Iterator[Heredoc]:
    if instruction.verb not in ("RUN", "COPY", "ADD", "ONBUILD") or instruction.exec_form is not None:
        return
    words = _split_words(_ARITHMETIC.sub("0", instruction.rest), instruction.escape)
    for found in filter(None, (_HEREDOC.fullmatch(word[0]) for word in words)):
        strips_tabs, quote, name = found.groups()
        body = []
        for _, line in numbered:
            if (text := line.lstrip("\t") if strips_tabs else line) == name:
                break
            body.append(f"{text}\n")
        else:
            raise InstructionError(f"expected a line {name} that ends this heredoc", found[0])
        yield Heredoc(found[0], name, "".join(body), expands=not quote)


def arguments_with_heredocs(instruction: Instruction) -> str:
    """Return an instruction's arguments followed by its heredocs, as a shell script."""
    return "\n".join([instruction.rest, *(heredoc.text + heredoc.name for heredoc in instruction.heredocs)])
