"""The fast path: containers without faults or observers exchange frames through the kernel.

Begin with process.py, which has a diagram. pairs.py decides which ports exchange frames directly. client.py
is the nodes' side.
"""
