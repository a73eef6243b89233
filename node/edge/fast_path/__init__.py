"""The fast path: containers exchange frames through the kernel, unless a switchboard must see them.

Begin with process.py, which has a diagram. pairs.py decides which ports exchange frames directly, and ways.py
which do so with loss or NAT. rules.py and nat.py tell the kernel. client.py is the nodes' side.
"""
