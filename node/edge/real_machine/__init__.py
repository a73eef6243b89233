"""Gives the real machine the kernel's own TCP and UDP on the hosts' LAN (node/real_machine).

stack.py has the keeper make a network namespace and start the relay (keeper/relay.py) in it. forwarders.py
gives them the sockets that listen on the real machine. tap.py and client_calls.py report its clients' calls.
loopback_ports.py and loopback_gate.py let the relay reach real programs with `--network host` directly.
"""
