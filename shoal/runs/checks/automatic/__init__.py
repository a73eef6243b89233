"""The checks that every program of a user gets: it does not crash, it comes back, and its traffic works.

Only observer.py and probes.py wait or send requests. They record Facts (facts.py) about the programs
(programs.py), and about what has disturbed them (disturbances.py). excuses.py decides which trouble a
disturbance explains. The checks are pure functions of the facts: crashes.py, comeback.py, works_again.py and
watch_rules.py. No decision depends on the words of a message. docs/reference/experiments/verdicts.md states
the rule.
"""
