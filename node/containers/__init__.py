"""The containers of a node: created, started, supervised, stopped and removed.

    containers.py        the commands: docker create, start, stop, kill, rm ...
    supervisor.py        starts one container, waits for its exit, restarts it
    sandbox_builder.py   builds the container's sandbox: networks, ports, links, files

Begin with containers.py.
"""
