"""A trace of many hosts stays readable."""

from itertools import permutations

from shoal.cluster.tracing.entries import Entry
from shoal.cluster.tracing.lines import tell
from shoal.cluster.tracing.story import Story

HOSTS = [f"node-{number}" for number in range(1, 7)]


def test_the_checks_of_silent_hosts_take_two_lines_for_each_host():
    entries = []
    for number, (source, target, suspect) in enumerate(permutations(HOSTS, 3)):
        answer = "no answer" if target == "node-6" else f"does not reach {suspect} either"
        fields = {"suspects": suspect, "answer": answer}
        call = {"kind": "call", "text": "gRPC CheckSuspects", "fields": fields}
        entries.append(Entry(id=number, at_s=number / 10, source=source, target=target, **call))
    lines = [line for line in tell(Story(""), entries).lines if line.sources == ["node-1"]]
    assert [(line.targets, line.text) for line in lines] == [
        (HOSTS[1:5], "gRPC CheckSuspects (who still answers?): answered (16 times in 1.5 s)"),
        (["node-6"], "gRPC CheckSuspects (who still answers?): no answer (4 times in 0.3 s)"),
    ]


def test_a_note_names_several_hosts():
    story = Story("")
    story.behind = dict.fromkeys(HOSTS[4:], "it does not reach etcd")
    assert tell(story, []).notes[0].endswith(": each does not reach etcd.")
