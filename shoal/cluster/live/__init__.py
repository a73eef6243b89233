"""The processes of a live cluster: supervisor.py starts and watches etcd, the broker and the nodes."""
