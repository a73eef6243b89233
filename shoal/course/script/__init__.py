"""Runs a student's answer.sh: against a simulated cluster, or with real programs in the guest kernel.

../shell.py has what both share, and simulated.py runs the first. For the second, guest_cluster.py talks to
the guest of ../guest/, and in_guest.py runs in it.
"""
