"""The way out of the simulation (gateway.py), and a sentence where there is none (notices.py).

container -- bridge -- host, which masquerades -- LAN -- faults -- gateway -- sockets of the user
"""
