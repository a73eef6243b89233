"""The images of a host: their names (images.py), and how they come and go (transfers.py).

Their files lie behind the interfaces of content.py.
"""
