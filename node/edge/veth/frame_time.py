"""Holds the kernel's timestamp of the frame being forwarded: the time at which a container sent it."""

import time
from dataclasses import dataclass

AGE_S_MAX = 1.0
"""An older timestamp is ignored: the machine's clock may have been set since.

It must outlast a stall, as when a capture begins. Else the frames that waited would hit a link all at once.
"""


@dataclass(slots=True)
class FrameTimestamp:
    """Holds the kernel's timestamp of the frame that the switchboard is currently forwarding.

    It is the Unix time at which a real container sent the frame, or 0 if the frame has another source.
    """

    timestamp: float = 0.0

    def sent_at(self, now: float) -> float:
        """Return the time at which a container sent the frame being forwarded, on the monotonic clock.

        Falls back to ``now`` if the frame's timestamp is missing or too old.
        """
        age_s = time.time() - self.timestamp
        return time.monotonic() - age_s if 0 <= age_s <= AGE_S_MAX else now


CURRENT_FRAME = FrameTimestamp()
"""The timestamp of the frame being forwarded. A node forwards one frame at a time, without awaiting."""
