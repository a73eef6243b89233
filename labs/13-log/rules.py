"""The rule of the run "adversary". The workload's own judge allows gaps between offsets, as Kafka does."""

from shoal.judge import Outcome


def no_holes(history):
    for one in history:
        for key, pairs in one.result.items() if one.function == "poll" and one.outcome is Outcome.OK else ():
            offsets = {pair[0] for pair in pairs}
            hole = next(at for at in range(one.argument[key], 1 << 60) if at not in offsets)
            said = f"at {one.end:.2f} s, {one.server} shows offset {max(offsets, default=0)} of key {key}"
            assert all(at < hole for at in offsets), (f"{said}, but not offset {hole}", one)
