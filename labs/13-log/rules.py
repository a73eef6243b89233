"""Rules beside the workload's judge, which allows gaps and late messages, as Kafka does."""

from shoal.judge import Outcome


def answered(history, function):
    return [request for request in history if request.function == function and request.outcome is Outcome.OK]


def no_holes(history):
    for poll in answered(history, "poll"):
        for key, pairs in poll.result.items():
            offsets, hole = {pair[0] for pair in pairs}, poll.argument[key]
            while hole in offsets:
                hole += 1
            said = f"at {poll.end:.2f} s, {poll.server} shows offset {max(offsets, default=0)} of key {key}"
            assert all(offset < hole for offset in offsets), (f"{said}, but not offset {hole}", poll)


def shows_all(history):
    """In the final reads, each node is polled from offset 0 until it has nothing more."""
    shown = set()
    for poll in answered(history, "poll"):
        if poll.phase != "final":
            continue
        shown |= {(poll.server, key, pair[0]) for key, pairs in poll.result.items() for pair in pairs}
        if any(poll.result.values()):
            continue
        for send in answered(history, "send"):
            said = (
                f"{send.server} confirmed offset {send.result} of key {send.key} at {send.end:.2f} s, "
                f"but the polls of {poll.server} end without it at {poll.end:.2f} s"
            )
            assert (poll.server, send.key, send.result) in shown, (said, send, poll)


def commits_stay(history):
    """The workload calls list_committed_offsets "assign"."""
    commits = answered(history, "commit")
    for listing in answered(history, "assign"):
        for key in listing.argument:
            listed = listing.result.get(key, -1)
            for commit in commits:
                if commit.end < listing.begin and commit.argument.get(key, -1) > listed:
                    said = (
                        f"{commit.server} committed offset {commit.argument[key]} of key {key} at "
                        f"{commit.end:.2f} s, but {listing.server} lists {listing.result} "
                        f"at {listing.end:.2f} s"
                    )
                    raise AssertionError((said, commit, listing))


def keeps_first(history):
    """A poll may end early, so a script cannot name its whole answer."""
    first = answered(history, "send")[:1]
    for poll in answered(history, "poll"):
        key, messages = first[0].argument["key"], poll.result.get("msgs")
        pairs = messages.get(key) if isinstance(messages, dict) else None
        pairs = pairs if isinstance(pairs, list) else []
        said = f"at {poll.end:.2f} s, {poll.server} begins the log of {key} with {pairs[:1]}"
        assert [0, first[0].argument["msg"]] in pairs, (said, first[0], poll)
