"""The fast path: containers without faults or observers exchange frames through the kernel.

Begin with process.py, which has a picture. pairs.py decides who may talk to whom. The nodes' side is
in node/edge/fast_path/client.py.
"""
