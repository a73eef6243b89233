"""COPY and ADD, from the build context, other stages and images, heredocs, and URLs."""

import contextlib
import posixpath
import re
from collections.abc import Sequence

from ..errors import NotFound
from ..images.content import FilesToCopyIntoImage, Permissions
from ..model.image import ImageBaseAndLayers
from .dockerfile import Instruction, InstructionError, UnsupportedInstruction
from .settings import absolute_path
from .step import BuildStepInputs, PreparedBuildStep, parse_file_mode
from .words import expand_variables_and_quotes

_URL = re.compile(r"https?://[^/?#]*([^?#]*).*")
_LETTERS = re.compile("[ugoa]*([-+=][rwxXst]*)+")
_GIT = re.compile(r"git@.*|(git|ssh)://.*|https?://[^#]*\.git(#.*)?")


def source_and_destination_paths(instruction: Instruction) -> Sequence[str]:
    """Return the source paths of a COPY or ADD, followed by its destination. Raises InstructionError."""
    paths = instruction.exec_form or instruction.argument_words
    if len(paths) < 2:
        raise InstructionError(
            f"expected a source and a destination after {instruction.verb}", instruction.rest
        )
    return paths


async def prepare_copy(step: BuildStepInputs) -> PreparedBuildStep:
    """Find the source files of a COPY or ADD instruction, without copying them yet.

    Return the step's inputs for the cache key, and a function that builds its layer. Raises NodeError.
    """
    *sources, last = source_and_destination_paths(step.instruction)
    written = step.value_of(last)
    destination = absolute_path(written, step.image.container_defaults)
    selections = [await _collect_source_files(step, source, destination) for source in sources]
    is_folder = posixpath.basename(written) in ("", ".", "..") or step.boolean_flag("parents")
    if is_folder or sum(selection.matches for selection in selections) != 1:
        destination += "/"
    owner, mode = step.flag_value("chown"), _parse_permissions(step.flag_value("chmod"))
    return PreparedBuildStep(
        ([selection.digest for selection in selections], destination, owner, mode),
        lambda: step.files.copy_into_layer(
            step.image.root_filesystem_sources, selections, destination, owner, mode
        ),
    )


def _parse_permissions(text: str) -> Permissions:
    if all(_LETTERS.fullmatch(clause) for clause in text.split(",")):
        return text
    return parse_file_mode(text) if text else None


async def _collect_source_files(step: BuildStepInputs, word: str, destination: str) -> FilesToCopyIntoImage:
    files, adds = step.files, step.instruction.verb == "ADD"
    for heredoc in step.instruction.heredocs:
        if heredoc.marker == word:
            text = (
                expand_variables_and_quotes(heredoc.text, step.arg_and_env_variables, has_quotes=False)
                if heredoc.expands
                else heredoc.text
            )
            return await files.collect_matching_files(
                files.write(heredoc.name, text.encode(), 0o644), "*", extracts=False
            )
    path = step.value_of(word)
    if _GIT.fullmatch(path):
        raise UnsupportedInstruction("a Git repository as a source is not supported: use RUN git clone", word)
    if url := _URL.fullmatch(path):
        if not adds:
            raise InstructionError("expected a path: only ADD takes a URL", word)
        folder, digest = await files.download(path, posixpath.basename(url[1]) or "index", step.log)
        if step.flag_value("checksum") not in ("", digest):
            raise InstructionError(f"{path} has the checksum {digest}", "--checksum")
        return await files.collect_matching_files(folder, "*", extracts=False)
    if step.flag_value("checksum"):
        raise InstructionError("expected a URL as the source of ADD --checksum", word)
    origin = step.flag_value("from")
    if await _has_same_base(step, origin) and path.strip("/") == destination.strip("/"):
        # As in `COPY --from=builder /usr/local /usr/local`: the machine's files are there already.
        with contextlib.suppress(InstructionError):  # the path is one of them
            return await select_files(step, origin, path, of_machine=False)
    return await select_files(step, origin, path, extracts=adds)


async def _has_same_base(step: BuildStepInputs, origin: str) -> bool:
    """Return whether the stage or image ``origin`` is based on the same built-in image as this stage."""
    source, base = await step.source(origin), step.image.root_filesystem_sources.base
    return bool(base) and isinstance(source, ImageBaseAndLayers) and source.base == base


async def select_files(
    step: BuildStepInputs, origin: str, path: str, *, extracts: bool = False, of_machine: bool = True
) -> FilesToCopyIntoImage:
    """Find the files that match ``path`` in the build stage or image named ``origin``.

    An empty ``origin`` means the build context. Raises NodeError, for example if the path is not found.
    """
    source = await step.source(origin)
    try:
        return await step.files.collect_matching_files(
            source,
            path,
            extracts=extracts,
            parents=step.boolean_flag("parents"),
            excludes=step.flag_values("exclude"),
            of_machine=of_machine,
        )
    except NotFound:
        where = origin or "the build context, or .dockerignore excludes it"
        raise InstructionError(f'"{path}" is not found in {where}', path) from None
