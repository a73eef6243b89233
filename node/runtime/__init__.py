"""The container runtime interface, and what its implementations share.

Start with runtime.py, which defines Runtime and Task, modelled on OCI runtimes. There are two independent
implementations: node/programs (small programs on simulated stacks) and node/edge/oci (real programs). Both
use the other modules: the built-in images, users, signals, and the console that buffers the output.
"""
