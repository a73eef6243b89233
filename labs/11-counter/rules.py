"""A rule beside the workload's judge, which lets each node choose the unanswered additions that it counts."""

from shoal.judge import Outcome


def same_sum(history):
    reads = [read for read in history if read.phase == "final" and read.outcome is Outcome.OK]
    for read in reads[1:]:
        first = reads[0]
        said = f"at {read.end:.2f} s, {first.server} shows {first.result}, but {read.server} {read.result}"
        assert read.result == first.result, (said, first, read)
