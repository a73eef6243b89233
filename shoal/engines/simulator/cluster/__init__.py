"""A simulated world that the real docker command talks to: `shoal up --simulated`.

The docker command connects to the unix sockets of engine_sockets.py, and `shoal` to those of
grpc_services.py. Their requests become inputs to the simulation. recording.py logs the inputs, so that a
replay can restore the same state.

Start reading at simulation.py. pacing.py advances its time, and supervisor.py is the process around it all.
"""
