"""Counts the judge's verdicts and mistakes: `python -m tests.tools.known_truth.causal 1000`."""

import sys
from collections import Counter

from shoal.judge import judge
from tests.tools.known_truth.causal.search import draw_history, is_causally_consistent
from tests.tools.known_truth.causal.stores import RIGHT, WRONG, play

HISTORIES_PER_SEED = 100


def main(seeds: int) -> int:
    mistakes = 0
    for behaviour in (*RIGHT, *WRONG):
        words = Counter[str]()
        for seed in range(seeds):
            result, is_wrong = play(behaviour, seed)
            words[result.verdict.word] += 1
            if bool(result.verdict.findings) != is_wrong or (is_wrong and behaviour in RIGHT):
                mistakes += 1
                print(f"MISTAKE: {behaviour}, seed {seed}: {result.sentence}")
        print(f"{behaviour}: {dict(words)}", flush=True)
    kinds = Counter[str]()
    for seed in range(HISTORIES_PER_SEED * seeds):
        history = draw_history(seed)
        findings = judge("causal", history).verdict.findings
        kinds[findings[0].kind if findings else "consistent"] += 1
        if bool(findings) == is_causally_consistent(history):
            mistakes += 1
            print(f"MISTAKE: history {seed}")
    print(f"small histories: {dict(kinds)}\n{mistakes} mistakes")
    return int(mistakes > 0)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1])))
