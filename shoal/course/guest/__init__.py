"""The guest kernel in which a submission is graded with real programs, for a script and a Dockerfile alike.

Outside, images.py and packages.py fetch what the lab allows, boot.py gathers all that the guest sees, and
channel.py talks to it. Inside, inside.py starts the hosts, package_index.py serves pip, and gaps.py records
what the submission has asked for in vain.

The guest's jail is one boundary around the answer, the hosts, etcd and all containers, so no Docker option
has to be refused. Its time is virtual, so a slow machine makes no check time out.
"""
