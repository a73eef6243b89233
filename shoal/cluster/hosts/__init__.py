"""The one interface through which commands operate a host, on this machine or on another (host.py).

    command --> Host.power, .logs, .output, .disks --.
                                                      +-- TLS --> server.py --> the same classes, there
    docker ---> NODE/docker.sock --> gateway.py -----'                      '-> the node's Engine API

On this machine, a command uses the classes and the node's socket directly. The server is not a part of the
node, because it must answer while the node is dead or frozen.
"""
