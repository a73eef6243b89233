"""Gives the captured frames of encrypted overlays the form that a client has asked for."""

from msgspec.structs import replace

from ..datapath.encryption import FrameWithEspPacket
from ..model.capture import CaptureFilter, CapturePoint, EspKey


def convert_to_esp_or_plaintext(
    wanted: CaptureFilter, points: dict[CapturePoint, int], where: list[int], frames: list[bytes]
) -> tuple[EspKey, ...]:
    """Convert frames captured on encrypted overlay networks to the form that the client asked for.

    Each such frame is marked as encrypted. It is replaced by its ESP packet if ``wanted.sealed`` is set, and
    by its plaintext otherwise. The arguments are modified in place. Return the keys that decrypt the ESP
    packets, but only if ``wanted.with_keys`` is set.
    """
    plain, keys = tuple(points), dict[EspKey, None]()
    sealed: dict[int, int] = {}
    for index, frame in enumerate(frames):
        if not isinstance(frame, FrameWithEspPacket):
            continue
        point = plain[where[index]]
        frames[index] = frame.packet if wanted.sealed and point.outer is not None else bytes(frame)
        if (outer := point.outer) is None:
            continue
        if where[index] not in sealed:
            point = replace(point, outer=replace(outer, is_sealed=True), is_esp=wanted.sealed)
            sealed[where[index]] = points.setdefault(point, len(points))
        where[index] = sealed[where[index]]
        if wanted.sealed and wanted.with_keys and (used := frame.association) is not None:
            keys[EspKey(source=outer.source, destination=outer.destination, spi=used.spi, key=used.key)] = (
                None
            )
    return tuple(keys)
