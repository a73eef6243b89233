"""Hashes the files, images and settings of a guest run, so that a replay can tell which have changed.

For a run on this machine, the cache has the full list of these inputs, so every change can be named.

For another user's run, only the replay id is known. That id holds two checksums, as a Reed-Solomon code does:
the sum of all content hashes, and the sum of each content hash times the hash of the input's name. If exactly
one input is new or has changed, the change of the second sum divided by the change of the first sum is the
hash of that input's name.
"""

import hashlib
from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec

from shoal.engines.guest.kernel.build import CACHE
from shoal.node.builtin_images.layers import build_folder_once
from shoal.scenario.results.guest_run import INPUTS, ReplayId
from shoal.system.decoding import prepared

PRIME = 2**32 - 5
NAMED_MAX = 10
LIST = "inputs.msgpack"


class RunInputHash(msgspec.Struct, frozen=True, array_like=True):
    """The name and the content hash of one file, image or setting on which a guest run depends."""

    group: str
    """One of INPUTS."""
    key: str
    """Identifies the input, in the same way for all users."""
    digest: str
    label: str = ""
    """The name of the input in messages; "" to use the key."""

    def __str__(self) -> str:
        return self.label or self.key


def sha256_of_values(*parts: object) -> str:
    """Return the hexadecimal SHA-256 of the arguments, encoded with MessagePack."""
    return hashlib.sha256(msgspec.msgpack.encode(parts)).hexdigest()


def hashes_by_input_group(inputs: Sequence[RunInputHash]) -> dict[str, str]:
    """Return one combined hash for each group of a run's inputs, such as "kernel", "images" or "project"."""
    return {
        group: sha256_of_values([(entry.key, entry.digest) for entry in inputs if entry.group == group])
        for group in INPUTS
    }


def input_checksums(inputs: Iterable[RunInputHash]) -> tuple[int, int]:
    """Return two checksums over the inputs, from which a single changed input can be identified later."""
    plain = weighted = 0
    for entry in inputs:
        content = _hash_modulo_prime(entry.key, entry.digest)
        plain += content
        weighted += content * _hash_modulo_prime(entry.key)
    return plain % PRIME, weighted % PRIME


def save_run_input_hashes(inputs: Sequence[RunInputHash]) -> None:
    """Save the hashes of a run's files, images and settings in the cache. Raises NodeError.

    A later replay compares against them, to tell the user what has changed.
    """

    def write_input_hashes(folder: Path) -> None:
        (folder / LIST).write_bytes(msgspec.msgpack.encode(inputs))

    build_folder_once(_cache_folder(input_checksums(inputs)), write_input_hashes)


def inputs_changed_since_run(inputs: Sequence[RunInputHash], wanted: ReplayId) -> list[str]:
    """Return the names of the files, images and settings that have changed since the run ``wanted``.

    The list is empty if nothing has changed, or if the changes cannot be identified.
    """
    if wanted.locator == input_checksums(inputs):
        return []
    try:
        before = msgspec.msgpack.decode(
            (_cache_folder(wanted.locator) / LIST).read_bytes(), type=prepared(list[RunInputHash])
        )
    except FileNotFoundError, msgspec.DecodeError:  # it was played elsewhere, or by another release
        plain, weighted = (
            now - then for now, then in zip(input_checksums(inputs), wanted.locator, strict=True)
        )
        return [
            str(entry) for entry in inputs if (plain * _hash_modulo_prime(entry.key) - weighted) % PRIME == 0
        ]
    earlier = {entry.key: entry for entry in before}
    named = []
    for entry in inputs:
        if entry.key not in earlier:
            named.append(f"{entry} (new)")
        elif earlier.pop(entry.key).digest != entry.digest:
            named.append(str(entry))
    named += [f"{entry} (gone)" for entry in earlier.values()]
    if len(named) > NAMED_MAX:
        return [*named[:NAMED_MAX], f"{len(named) - NAMED_MAX} more"]
    return named


def _hash_modulo_prime(*parts: str) -> int:
    return int(sha256_of_values(*parts), 16) % PRIME


def _cache_folder(sums: tuple[int, int]) -> Path:
    return CACHE / "inputs" / f"{sums[0]:08x}{sums[1]:08x}"
