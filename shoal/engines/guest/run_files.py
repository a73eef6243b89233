"""Carries the files of a run's result out of the guest, piece by piece."""

from collections.abc import Callable, Iterable, Iterator

from shoal.engines.guest.messages import Data, FileFollows, Message, Reply
from shoal.scenario.results.run_files import RunFile
from shoal.system.machine.spool import Quota, Spool


def messages_for(files: Iterable[RunFile]) -> Iterator[Message]:
    """Yield the messages with which a guest sends files."""
    for file in files:
        yield FileFollows(file.kind, file.name, file.what, file.note, file.content.loss)
        yield from map(Data, file.content.pieces())
        yield Data(b"")


def receive_file(first: FileFollows, receive: Callable[[], Reply], quota: Quota) -> RunFile:
    """Read the content of a file that a guest has announced, and return the file."""
    content = Spool(quota)
    while isinstance(message := receive(), Data) and message.piece:
        content.append(message.piece)
    content.loss = content.loss or first.loss
    return RunFile(first.kind, first.name, first.what, content, first.note)
