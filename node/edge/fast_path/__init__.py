"""The fabric of a cluster: it lets undisturbed containers exchange frames through the kernel.

Begin with process.py, which has a picture. pairs.py decides who may talk to whom. Nodes speak to the fabric
in node/edge/fast_path/client.py.
"""
