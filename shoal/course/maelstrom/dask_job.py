"""Plays the seeds of a Maelstrom test on Dask workers, which find or build the program themselves."""

import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path

from shoal.course.maelstrom.play import play
from shoal.course.maelstrom.programs.choose import SUFFIXES, ProgramInvocation, choose
from shoal.course.maelstrom.programs.compiled.languages import COMPILERS
from shoal.course.maelstrom.result import Result
from shoal.course.maelstrom.settings import Settings
from shoal.engines.search.pools.worker_files import digests_of_folder, require_same_files


@dataclass(frozen=True, slots=True)
class DaskJob:
    """What a worker needs to play any seed of one search."""

    settings: Settings = field(compare=False)
    words: tuple[str, ...]
    """The value of --bin and the program's arguments, with the program's file as an absolute path."""
    source: Path
    digests: Mapping[str, str] = field(compare=False)
    id: uuid.UUID = field(default_factory=uuid.uuid4)

    @classmethod
    def create(cls, settings: Settings, words: Sequence[str], program: ProgramInvocation) -> DaskJob:
        """Return the job for the program that ``words`` have chosen on this machine."""
        first, *arguments = words
        is_compiled = Path(first).suffix in COMPILERS
        source = Path(first if is_compiled else program.command[0]).absolute()
        if not is_compiled and len(program.command) == len(arguments):  # as in `--bin python3 mine.py`
            words = (program.interpreter if Path(first).is_file() else first, *program.command)
        else:
            words = (str(source), *arguments)
        return cls(settings, words, source, digests_of_folder(str(source.parent), _code_endings(source)))

    def play_seed(self, seed: int) -> Result:
        """Play a seed on a worker. Raises Unsupported unless it has the user's code, and StartError."""
        return play(self.settings, _program_of(self), seed)


def _code_endings(source: Path) -> tuple[str, ...]:
    """Return which files are compared. A program's folder often holds logs too, which change meanwhile."""
    return (source.name, *SUFFIXES, *COMPILERS)


@lru_cache(maxsize=4)
def _program_of(job: DaskJob) -> ProgramInvocation:
    """Check and build the program, once for each search and worker."""
    require_same_files(str(job.source.parent), job.digests, _code_endings(job.source))
    return choose(job.words[0], job.words[1:], trusts=job.settings.jail is None)
