"""Puts the real machine on the hosts' LAN, so that its connections to a host's ports are ordinary packets.

    a program  --socket--> relay --TCP/IP stack--> faults --> the host's eth0 --NAT--> container or balancer
                                   (gateway's address)                    '--> host_proxy.py --> other servers

The stack is the kernel's wherever real programs run (node/edge/real_machine), and an emulated one elsewhere.
It only opens connections, so nothing on the LAN can reach the real machine through it.

A relay that only slept for a fault's delay would be simpler. But what a delay or a loss does to a transfer
depends on TCP's windows and retransmissions, so only real segments give the figures that a container gets.

    publisher.py    opens the ports, and puts the other parts together
    ports.py        the ports that are open on the real machine, and the port on the LAN that each leads to
    station.py      carries the stack's frames, and has the host translate them
    loopback.py     carries the connections that end on the loopback of real programs with `--network host`
    host_proxy.py   serves the other ports whose servers NAT cannot reach
    handover.py     lets the fast path open connections, and takes them over when the switchboard needs them
"""
