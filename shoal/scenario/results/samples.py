"""The requests of a run as its clients saw them, kept in columns so that millions need little memory."""

import itertools
import struct
from abc import ABCMeta
from array import array
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, Literal, NamedTuple, overload

import msgspec

from shoal.scenario.results.time_order import order_by_time

SAMPLES_MAX = 5_000_000
"""How many requests a run records."""
FAILURES_MAX = 10_000
"""How many different failures keep their words. A server can put anything into its status line."""
TOO_VARIED = f"(the requests have failed in over {FAILURES_MAX:,} ways, so these words were not kept)"

type Column = Literal["traffic", "at", "took_s", "wait_s", "ok", "server", "failure"]
_FORMATS: dict[Column, str] = {
    "traffic": "H",
    "at": "d",
    "took_s": "d",
    "wait_s": "d",
    "ok": "?",
    "server": "H",
    "failure": "H",
}
"""The type of each column, as the module struct writes it."""
_PACKERS = [struct.Struct(code).pack for code in _FORMATS.values()]


class Sample(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One request of the background traffic."""

    traffic: int
    """The position in `traffic`, from 0."""
    at: float
    """When the client wanted to send it."""
    took_s: float
    """The time from ``at`` until the client had the answer, or gave up."""
    ok: bool
    said: str = ""
    status: int = 0
    """The HTTP status, if it was an error or not the expected one."""
    cause: str = ""
    """Why it failed, such as "timeout", "HTTP 503" or "exit code 1"."""
    is_unknown: bool = False
    """Whether Shoal could not send it from its container, so that its failure proves nothing."""
    wait_s: float = 0.0
    """The part of ``took_s`` that was Shoal's own delay in sending. A wait for a busy server is not."""
    server: int = 0
    """The position in `to` of the server that was asked last, from 0."""

    @property
    def ended(self) -> float:
        """When the response arrived, or the request failed."""
        return self.at + self.took_s


class Failure(NamedTuple):
    """The fields of a Sample that say why it has failed. Many requests share them."""

    said: str = ""
    status: int = 0
    cause: str = ""
    is_unknown: bool = False


class _SequenceMeta(msgspec.StructMeta, ABCMeta):
    """Lets a Struct be a Sequence."""


class Samples(msgspec.Struct, Sequence[Sample], metaclass=_SequenceMeta, dict=True):
    """A list of samples that needs 31 bytes for each. They are in the order in which they were added.

    ``numpy.asarray(samples.column("took_s"))`` reads a column without a copy.
    """

    columns: dict[Column, bytearray] = msgspec.field(
        default_factory=lambda: {name: bytearray() for name in _FORMATS}
    )
    failures: list[Failure] = msgspec.field(default_factory=lambda: [Failure()])
    """What the numbers in the column "failure" stand for."""

    @classmethod
    def of(cls, samples: Iterable[Sample]) -> Samples:
        """Return these samples in columns."""
        kept = cls()
        for sample in samples:
            kept.append(sample)
        return kept

    def column(self, name: Column) -> memoryview[Any]:
        """Return a view of one field of all samples. Nothing can be added while a view exists."""
        code: Any = _FORMATS[name]
        return memoryview(self.columns[name]).toreadonly().cast(code)

    def append(self, sample: Sample) -> None:
        """Add a sample at the end."""
        failure = self._number_of(Failure(sample.said, sample.status, sample.cause, sample.is_unknown))
        values = sample.traffic, sample.at, sample.took_s, sample.wait_s, sample.ok, sample.server, failure
        for column, pack, value in zip(self.columns.values(), _PACKERS, values, strict=True):
            column.extend(pack(value))

    @cached_property
    def _numbers(self) -> dict[Failure, int]:
        return {failure: number for number, failure in enumerate(self.failures)}

    def _number_of(self, failure: Failure) -> int:
        if (number := self._numbers.get(failure)) is not None:
            return number
        if len(self.failures) > FAILURES_MAX:
            failure = failure._replace(said=TOO_VARIED)
        if failure not in self._numbers:
            self._numbers[failure] = len(self.failures)
            self.failures.append(failure)
        return self._numbers[failure]

    def where(self, is_chosen: Iterable[object]) -> Samples:
        """Return the samples for which ``is_chosen`` has a true value."""
        chosen = bytes(map(bool, is_chosen))
        if all(chosen) and len(chosen) == len(self):
            return self
        return self._with_columns(lambda column: itertools.compress(column, chosen))

    def of_traffic(self, *numbers: int) -> Samples:
        """Return the samples of these entries of `traffic`. If there are no others, nothing is copied."""
        return self.where(number in numbers for number in self.column("traffic"))

    def failed(self) -> Samples:
        """Return the samples that have failed."""
        return self.where(not ok for ok in self.column("ok"))

    def in_order(self) -> Samples:
        """Return the samples sorted by ``at``."""
        order = order_by_time(self.column("at"))
        return self._with_columns(lambda column: map(column.__getitem__, order))

    def _with_columns(self, change: Callable[[memoryview[Any]], Iterable[Any]]) -> Samples:
        columns = {
            name: bytearray(array(code.replace("?", "B"), change(self.column(name))))
            for name, code in _FORMATS.items()
        }
        return Samples(columns, [*self.failures])

    def __len__(self) -> int:
        return len(self.columns["ok"])

    def __iter__(self) -> Iterator[Sample]:
        return map(self._sample, zip(*map(self.column, _FORMATS), strict=True))

    def __reversed__(self) -> Iterator[Sample]:
        return map(self._sample, zip(*(self.column(name)[::-1] for name in _FORMATS), strict=True))

    @overload
    def __getitem__(self, index: int) -> Sample: ...
    @overload
    def __getitem__(self, index: slice) -> Samples: ...
    def __getitem__(self, index: int | slice) -> Sample | Samples:
        if isinstance(index, slice):
            columns = {name: bytearray(self.column(name)[index]) for name in _FORMATS}
            return Samples(columns, [*self.failures])
        return self._sample(tuple(self.column(name)[index] for name in _FORMATS))

    def __repr__(self) -> str:
        return f"<{len(self):,} samples>"

    def _sample(self, row: tuple[Any, ...]) -> Sample:
        traffic, at, took_s, wait_s, ok, server, failure = row
        said, status, cause, is_unknown = self.failures[failure]
        return Sample(
            traffic=traffic,
            at=at,
            took_s=took_s,
            ok=ok,
            said=said,
            status=status,
            cause=cause,
            is_unknown=is_unknown,
            wait_s=wait_s,
            server=server,
        )
