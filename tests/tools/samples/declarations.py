"""Reads the samples that a page declares, and writes them again with the output of a run. It does no I/O."""

import hashlib
import re
import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

BLOCK = re.compile(
    r"^(?:<!-- sample\n(?P<declaration>(?:(?!-->).*\n)*)-->\n+)?"
    r"(?P<indent> *)```(?P<language>.*)\n(?P<body>(?:.*\n)*?)(?P=indent)```$",
    re.MULTILINE,
)
COMMAND = re.compile(r"^\$ ((?:.*\\\n)*.*)\n", re.MULTILINE)
KEYS = ("before", "file", "keep", "exit", "images", "session", "digest")
GAP = "..."


class SampleError(Exception):
    """A sample is declared wrongly, or its run does not go as declared."""


@dataclass(frozen=True)
class Script:
    """All that determines a run. Samples with equal scripts share one run."""

    commands: tuple[str, ...]
    before: tuple[str, ...] = ()
    files: tuple[tuple[str, str], ...] = ()
    images: tuple[str, ...] = ()
    exit_code: int = 0


@dataclass(frozen=True)
class Sample:
    """A declaration with its block. ``source`` is the text of both in the page."""

    source: str
    settings: tuple[tuple[str, str], ...]
    script: Script
    body: str
    own: slice
    """Which of the script's commands the block shows. The others belong to other samples of its session."""

    @property
    def session(self) -> str:
        return dict(self.settings).get("session", "")

    @property
    def is_intact(self) -> bool:
        return self.source == self._with_body(self.body)

    def renewed(self, outputs: Sequence[str]) -> str:
        """Return the new source, given what each command has printed."""
        printed = [[line.rstrip() for line in output.splitlines()] for output in outputs[self.own]]
        patterns = [value for key, value in self.settings if key == "keep"]
        is_kept = iter(_choose([line for lines in printed for line in lines], patterns))
        shown = []
        for command, lines in zip(self.script.commands[self.own], printed, strict=True):
            shown.append(f"$ {command}")
            for line in lines:
                if not next(is_kept):
                    if shown[-1] != GAP:
                        shown.append(GAP)
                elif line.startswith(("$ ", "```")):
                    raise SampleError(f'leave out the line "{line}", which would not be read as output')
                else:
                    shown.append(line)
        return self._with_body("\n".join(shown) + "\n")

    def _with_body(self, body: str) -> str:
        declaration = "".join(f"{key}: {value}\n" for key, value in self.settings if key != "digest")
        checksum = digest("".join([declaration, body, *dict(self.script.files).values()]).encode())
        return f"<!-- sample\n{declaration}digest: {checksum}\n-->\n```console\n{body}```"


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:12]


def samples(page: str) -> list[Sample]:
    """Return the samples in the text of a page. Raises SampleError."""
    found = [_sample(block, page) for block in BLOCK.finditer(page) if block["declaration"] is not None]
    return [_in_session(sample, found) if sample.session else sample for sample in found]


def _in_session(sample: Sample, found: Sequence[Sample]) -> Sample:
    """Give a sample the script of its whole session."""
    commands: list[str] = []
    own = sample.own
    for other in found:
        if other is sample:
            own = slice(len(commands), len(commands) + len(sample.script.commands))
        if other.session == sample.session:
            commands += other.script.commands
    return replace(sample, script=Script(tuple(commands)), own=own)


def problems(page: str) -> Iterator[str]:
    """Describe each block of a page that may show output which no run has printed. Raises SampleError."""
    for block in BLOCK.finditer(page):
        line = page.count("\n", 0, block.start()) + 1
        if block["declaration"] is not None:
            if not _sample(block, page).is_intact:
                yield f"line {line}: the sample is new or was edited; run python -m tests.tools.samples stale"
        elif not block["language"]:
            yield f"line {line}: name the language of this block, or declare it as a sample"
        elif block["language"] == "console" and COMMAND.sub("", textwrap.dedent(block["body"])).strip():
            yield f"line {line}: this block shows output, so declare it as a sample"


def _sample(block: re.Match[str], page: str) -> Sample:
    settings = []
    values: dict[str, list[str]] = {key: [] for key in KEYS}
    for line in block["declaration"].splitlines():
        key, _, value = line.partition(": ")
        if key not in KEYS or not value or (key == "exit" and (values[key] or not value.isdecimal())):
            raise SampleError(f'a sample cannot have the line "{line}"; see tests/tools/samples/README.md')
        if key == "keep":
            _parse_keep(value)  # refuses a mistake before the run
        settings.append((key, value))
        values[key].append(value)
    script = Script(
        commands=tuple(COMMAND.findall(block["body"])),
        before=tuple(values["before"]),
        files=tuple(_file(value, page) for value in values["file"]),
        images=tuple(" ".join(values["images"]).split()),
        exit_code=int(values["exit"][0]) if values["exit"] else 0,
    )
    if not script.commands:
        raise SampleError('a sample needs a line that begins with "$ "')
    if values["session"] and script != Script(script.commands):
        raise SampleError('a sample of a session can only have "keep": its reader types every command')
    return Sample(block[0], tuple(settings), script, block["body"], slice(None))


def _file(setting: str, page: str) -> tuple[str, str]:
    name, _, words = setting.partition(" ")
    for block in BLOCK.finditer(page):
        if block["language"] != "console" and words in block["body"]:
            return name, block["body"]
    raise SampleError(f'no block has the words "{words}", for the file {name}')


def _parse_keep(value: str) -> tuple[str, int]:
    """Return the pattern, and how many lines after its match to show."""
    counted = re.fullmatch(r"(.*) \+(\d+)", value)
    pattern, following = (counted[1], int(counted[2])) if counted else (value, 0)
    try:
        re.compile(pattern)
    except re.error as error:
        raise SampleError(f'"{pattern}" is no regular expression: {error}') from None
    return pattern, following


def _choose(lines: Sequence[str], patterns: Sequence[str]) -> list[bool]:
    """Return for each line whether the patterns of `keep` select it."""
    kept: set[int] = set()
    end = 0
    for pattern, following in map(_parse_keep, patterns):
        first = next((index for index in range(end, len(lines)) if re.search(pattern, lines[index])), None)
        if first is None:
            raise SampleError(f'no further line matches "{pattern}" in:\n' + "\n".join(lines))
        end = first + following + 1
        kept.update(range(first, end))
    return [index in kept or not patterns for index in range(len(lines))]
