"""A host's images: naming and removal (images.py), and pull, push, load and save (transfers.py).

Their files are accessed through the interfaces in content.py.
"""
