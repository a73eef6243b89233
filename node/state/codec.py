"""Encodes records as JSON for the stores, and decodes them. People can read it with etcdctl."""

import msgspec

from shoal.system.decoding import prepared
from shoal.system.versions.stored_formats import RECORD, UnknownFormat

_CURRENT_VERSION = RECORD.add_version_field(b"{}").removesuffix(b"}") + b","
"""How the records of this version begin."""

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
    decoder = _decoders.get(kind)
    if decoder is None:
        decoder = _decoders[kind] = msgspec.json.Decoder(prepared(kind))
    try:
        if not value.startswith(_CURRENT_VERSION):
            RECORD.check_json_version(value, "the record")
        record = decoder.decode(value)
    except UnknownFormat as error:
        raise UndecodableRecord(str(error)) from None
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise UndecodableRecord(f"not a {kind.__name__}: {error}") from None
    assert isinstance(record, kind)
    return record
