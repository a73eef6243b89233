"""Shows recorded requests as attempts, without an object for each of millions."""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import overload

from shoal.runs.checks.automatic.works_again import Attempt
from shoal.scenario.results.samples import Sample, Samples


def attempt_of_request(sample: Sample) -> Attempt:
    """Return a request as the checks see it."""
    return Attempt(sample.at, sample.ended, sample.ok, sample.said, sample.status, sample.is_unknown)


@dataclass(frozen=True)
class RequestAttempts(Sequence[Attempt]):
    """The recorded requests of an entry of `traffic`, and the extra attempts after them."""

    recorded: Samples
    extra: tuple[Attempt, ...] = ()

    def followed_by(self, attempt: Attempt) -> RequestAttempts:
        """Return these attempts and one more."""
        return RequestAttempts(self.recorded, (*self.extra, attempt))

    def __len__(self) -> int:
        return len(self.recorded) + len(self.extra)

    def __iter__(self) -> Iterator[Attempt]:
        return itertools.chain(map(attempt_of_request, self.recorded), self.extra)

    def __reversed__(self) -> Iterator[Attempt]:
        return itertools.chain(reversed(self.extra), map(attempt_of_request, reversed(self.recorded)))

    @overload
    def __getitem__(self, index: int) -> Attempt: ...
    @overload
    def __getitem__(self, index: slice) -> list[Attempt]: ...
    def __getitem__(self, index: int | slice) -> Attempt | list[Attempt]:
        if isinstance(index, slice):
            return [self[position] for position in range(len(self))[index]]
        position, count = range(len(self))[index], len(self.recorded)
        return (
            attempt_of_request(self.recorded[position]) if position < count else self.extra[position - count]
        )
