"""The shim: runs an ordinary Python program on virtual time, by patching the modules that reach the OS.

    the user's program
      socket.py  selectors  asyncio  threading  http.client  aiohttp ...     unmodified
    this package: replaces _socket, select, _thread, time, os.urandom ...
      |  one message each way: "I wait until 7.5 s" / "it is 7.2 s, here are your events"
    the simulation (shoal/engines/simulator/kernel)

It runs in the user's own Python, 3.9 or newer, with the user's own packages. So it needs nothing but the
standard library, and imports nothing of Shoal but shoal/system/linux. Virtual time stands still while a
program runs, until all its threads wait.

The modules at this level start a program: start.py runs fork_server.py, which installs the patches
(patching.py) and forks a child that becomes the program (interpreter.py). The patches are in these packages,
each of which imports only from those below it:

    libraries/     SQLite, mmap, dbm, multiprocessing, and the modules that are refused
    network/       sockets, name resolution, TLS
    files/         timestamps, locks, writes and syncs of real files
    process/       PID, exit, signals, random numbers, the debugger
    virtual_fds/   virtual descriptors, pipes, standard streams, select, poll, epoll
    clocks/        time, datetime, CPU time
    threads/       the seeded scheduler, and locks
    link/          the messages to and from the simulation
    support/       import hooks, patches of C types, argument checks

Their __init__.py files must import nothing, because the order of imports matters (patching.py).
"""
