"""The samples of the plots do not depend on when the nodes are polled, and omit what was not measured."""

from shoal.node.model.flows import FlowCounts, FlowTotal, FlowTotals
from shoal.web.journal import SAMPLES_MAX, ClusterEventJournal
from shoal.web.load_samples import LoadRecorder, Sampling


class Polls:
    """Each node sends 1000 bytes a second from a to b."""

    def __init__(self, sampling: Sampling) -> None:
        self.journal = ClusterEventJournal()
        self.recorder = LoadRecorder(self.journal, sampling)

    def poll(self, node: str, at: float, since: float = 0.0) -> None:
        self.journal.advance_time(at)
        total = FlowTotal("pair", "a", "b", round(1000 * (at - since)), 0)
        self.recorder.record_counts(node, FlowCounts(switchboard=FlowTotals(since=since, totals=(total,))))

    @property
    def bytes_by_second(self) -> dict[float, float]:
        samples = (record.value for record in self.journal.records_for_initial_page_load)
        return {sample["from"]: sample["flows"][0][1] for sample in samples}


def test_a_steady_flow_is_level_however_the_polls_fall() -> None:
    polls = Polls(Sampling(1.0))
    for node, at in (("x", 0.5), ("y", 0.5), ("x", 1.2), ("x", 2.9), ("y", 3.3), ("x", 4.1), ("y", 4.6)):
        polls.poll(node, at)
    assert polls.bytes_by_second == {1: 2000, 2: 2000, 3: 2000}


def test_a_time_in_which_a_node_was_not_counted_has_no_sample() -> None:
    polls = Polls(Sampling(1.0, timeout_s=3.0))
    for second in range(12):
        polls.poll("x", second, since=0.0 if second < 3 else 2.5)
        if second < 6:
            polls.poll("y", second)
    assert polls.bytes_by_second == {0: 2000, 1: 2000, 4: 2000, 10: 1000}


def test_a_day_of_virtual_time_makes_few_samples() -> None:
    polls = Polls(Sampling(1.0))
    polls.poll("x", 0)
    polls.poll("x", 86_400)
    assert len(polls.bytes_by_second) == SAMPLES_MAX
    assert set(polls.bytes_by_second.values()) == {1000}
