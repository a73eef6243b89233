"""Runs the programs of nodes in containers of a live cluster, where they talk over a real overlay network.

Each row below shows a module and its job:

carrier.py       a sidecar of each program, which relays its messages over the network
launcher.py      starts the containers, and collects the programs' output
container.py     one container, and the Engine API requests to its host
channel.py       the judge's end of the control socket to a carrier
packet_faults.py drops and duplicates real packets between the containers
"""
