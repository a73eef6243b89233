"""Takes the output of a command as it comes, and keeps all of it without holding it in memory."""

from collections.abc import Iterator

from shoal.node.api.frames import demultiplex_text, encode_frame, pop_complete_frames
from shoal.node.model.output import STDERR, STDOUT, Output
from shoal.node.runtime.console import LOST, Stream
from shoal.system.machine.spool import Quota, Spool

RECENT_BYTES = 4 << 20
"""At least this much of the end of the output is at hand as one text."""
WINDOW_BYTES, OVERLAP_BYTES = 1 << 20, 1 << 16


class CommandOutput:
    """The stdout and the stderr of one command. One thread may fill it while another reads."""

    def __init__(self, quota: Quota) -> None:
        self.stdout, self.stderr = Spool(quota), Spool(quota)
        self._unparsed = bytearray()
        self._recent = bytearray(), bytearray()
        """The last frames of both streams, in the order of their arrival: the older half, and the newer."""
        self.is_short = True
        """Whether ``recent_text`` is the whole output."""

    def receive(self, data: bytes) -> None:
        """Take the next bytes of the multiplexed stream that the Engine API sends."""
        self._unparsed += data
        for stream, payload in pop_complete_frames(self._unparsed):
            if stream == STDERR and payload == LOST.encode():
                self.stdout.loss = "it printed more at once than its host could pass on, so let it print less"
            self.write(stream, payload)  # type: ignore[arg-type]  # the engine's own errors have a third id

    def write(self, stream: Stream, data: bytes) -> None:
        """Take the next bytes of one stream."""
        older, newer = self._recent
        if len(newer) > RECENT_BYTES:
            self.is_short = not older
            self._recent = older, newer = newer, bytearray()
        newer += encode_frame(Output(stream, data))
        (self.stdout if stream == STDOUT else self.stderr).append(data)

    @property
    def loss(self) -> str:
        """Why a part of the output is missing; "" if none is."""
        return self.stdout.loss or self.stderr.loss

    def recent_frames(self) -> bytes:
        """Return the end of the output, multiplexed."""
        return b"".join(self._recent)

    def recent_text(self) -> str:
        """Return the end of the output, with the lines of both streams."""
        return demultiplex_text(self.recent_frames())

    def windows(self) -> Iterator[str]:
        """Yield all output in overlapping runs of whole lines: stdout and then stderr, each from its end."""
        for spool in (self.stdout, self.stderr):
            size = spool.size
            for end in range(size, 0, -WINDOW_BYTES):
                start = max(0, end - WINDOW_BYTES - 2 * OVERLAP_BYTES)
                data = spool.read(start, min(size, end + OVERLAP_BYTES))
                if end + OVERLAP_BYTES < size:
                    data = data[: data.find(b"\n", end - start) + 1 or None]
                if start:
                    data = data[data.find(b"\n", 0, OVERLAP_BYTES) + 1 :]
                yield data.decode(errors="replace")
