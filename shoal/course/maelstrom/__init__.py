"""Tests programs that speak Maelstrom's protocol: each node is a process that reads and writes lines of JSON.

Clients send requests to the nodes over an emulated network, which also injects faults. The nodes can call
Maelstrom's built-in services (lin-kv, seq-kv, lww-kv and lin-tso). Finally, the clients' history is judged.

The same clients, services and network run on virtual time and in real time: they take a clock and a random
generator. Maelstrom is by Kyle Kingsbury (https://github.com/jepsen-io/maelstrom). This is a new program for
the same protocol.
"""
