"""Encodes records as JSON for the stores, and decodes them. People can read it with etcdctl."""

from functools import lru_cache

import msgspec

from shoal.system.decoding import prepared
from shoal.system.versions.stored_formats import RECORD, UnknownFormat

REMEMBERED_MAX = 65_536
"""Size of the cache of decoded values. A watch often repeats what a listing returned, and in a simulation
every node gets the same bytes."""

_encoder = msgspec.json.Encoder()
_decoders: dict[type, msgspec.json.Decoder[object]] = {}


class UndecodableRecord(ValueError):
    """A stored value is not a valid record of the type that its key implies."""


def encode(record: object) -> bytes:
    """Encode a record as compact JSON, with the version of its format."""
    document = _encoder.encode(record)
    return RECORD.add_version_field(document) if document.startswith(b"{") else document


def decode[Record](value: bytes, kind: type[Record]) -> Record:
    """Decode a stored value as a record of type ``kind``. Raises UndecodableRecord."""
    record = _decode_cached(value, kind)  # type: ignore[arg-type] # mypy does not see that classes are hashable
    assert isinstance(record, kind)
    return record


@lru_cache(REMEMBERED_MAX)
def _decode_cached(value: bytes, kind: type) -> object:
    """Decode stored JSON as a record of type ``kind``. Records are immutable, so results can be cached."""
    decoder = _decoders.get(kind)
    if decoder is None:
        decoder = _decoders[kind] = msgspec.json.Decoder(prepared(kind))
    try:
        return decoder.decode(RECORD.check_json_version(value, "the record"))
    except UnknownFormat as error:
        raise UndecodableRecord(str(error)) from None
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise UndecodableRecord(f"not a {kind.__name__}: {error}") from None
