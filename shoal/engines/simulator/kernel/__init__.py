"""Acts as the operating system for users' Python programs in a simulation: sockets, time, signals, files.

Each program is a real process, in which the shim (shoal/engines/simulator/shim) turns system calls into
messages such as "wait until 7.5 s". One coroutine for each program (call_server.py) executes these calls in
the program's simulated container, and replies with the virtual time and any new events.

Virtual time stands still while a program computes.
"""
