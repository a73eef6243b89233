"""Writes the keys of a capture's ESP packets as rows of Wireshark's table esp_sa."""

import os
import stat
from collections.abc import Iterable

from shoal.cluster.record import ClusterError
from shoal.node.model.capture import EspKey

REMEMBERED_MAX = 65_536
"""How many written keys are remembered to avoid duplicates. Beyond that, rows may repeat."""


def format_esp_sa_row(esp_key: EspKey) -> str:
    """Format an IPsec key as a row of esp_sa, Wireshark's table of keys for decrypting ESP packets.

    Wireshark expects the AES-GCM salt to be appended to the key (RFC 4106). Shoal uses the SPI as the salt.
    """
    cipher = "AES-GCM with 8 octet ICV [RFC4106]"
    secret = f"0x{(esp_key.key + esp_key.spi).hex()}"
    fields = "IPv4", esp_key.source, esp_key.destination, f"0x{esp_key.spi.hex()}", cipher, secret, "NULL", ""
    return ",".join(f'"{field}"' for field in fields) + "\n"


class EspKeyFileWriter:
    """Appends ESP decryption keys for Wireshark to a file that only its owner can read.

    Raises ClusterError.
    """

    def __init__(self, path: str) -> None:
        self._path = path
        self._written: set[EspKey] = set()
        self._count = 0
        try:
            self._descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        except OSError as error:
            raise self._write_error(error) from None
        status = os.fstat(self._descriptor)
        if stat.S_ISREG(status.st_mode) and (status.st_mode & 0o077 or status.st_uid != os.geteuid()):
            self.close()
            raise ClusterError(
                f"others could read the keys in {path}: name a new file, or chmod 600 your own"
            )

    def append_new_keys(self, keys: Iterable[EspKey]) -> None:
        """Append the ESP keys that have not been written to the file yet."""
        for esp_key in keys:
            if esp_key in self._written:
                continue
            if len(self._written) >= REMEMBERED_MAX:
                self._written.clear()
            self._written.add(esp_key)
            self._count += 1
            try:
                os.write(self._descriptor, format_esp_sa_row(esp_key).encode())
            except OSError as error:
                raise self._write_error(error) from None

    def describe_written_keys(self) -> str:
        """Return a message that tells the user how many keys were written to the file."""
        if not self._count:
            return (
                f"No keys were added to {self._path}: the capture has no ESP packet that a host could open."
            )
        noun = "key" if self._count == 1 else "keys"
        return f"{self._count} ESP {noun} added to {self._path}"

    def close(self) -> None:
        """Close the file."""
        os.close(self._descriptor)

    def _write_error(self, error: OSError) -> ClusterError:
        return ClusterError(f"cannot write {self._path}: {error.strerror}")
