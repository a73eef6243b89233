"""Internet access for containers (gateway.py), and a notice to the user where there is none (notices.py).

container -- bridge -- host, which masquerades -- LAN -- faults -- gateway -- real sockets
"""
