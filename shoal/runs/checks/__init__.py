"""The checks that together decide the verdict of a run.

table.py lists those that run at the end. Expectations (expectations.py) and invariants (invariants/) are
checked during the run. parties.py decides which findings may be due to Shoal or the machine.
"""
