"""Makes certificates with chosen dates."""

from datetime import UTC, datetime

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding


def certificate(begins, ends):
    """A self-signed certificate in PEM, valid between two Unix times."""
    key, name = Ed25519PrivateKey.generate(), x509.Name.from_rfc4514_string("CN=store")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1)
    builder = builder.not_valid_before(datetime.fromtimestamp(begins, UTC))
    return (
        builder.not_valid_after(datetime.fromtimestamp(ends, UTC)).sign(key, None).public_bytes(Encoding.PEM)
    )
