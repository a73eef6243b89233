"""Runs a student's answer.sh: against a simulated cluster, or with real programs in the guest kernel.

shell.py has what both share, and simulated.py runs the first. For the second, guest_boot.py gathers what the
guest sees, guest_cluster.py talks to it, and in_guest.py runs in it.

The guest's jail is one boundary around the script, the hosts, etcd and all containers, so no Docker option
has to be refused. Its time is virtual, so a slow machine makes no check time out.
"""
