"""A simulated world that the real docker command talks to: `shoal up --simulated`.

    docker --unix socket--> engine_sockets.py --inputs--> simulation.py --> World, on virtual time
    shoal  --unix socket--> grpc_services.py ---'  '--> recording.py: replaying the inputs restores the world

Start reading at simulation.py. driver.py advances its time, and supervisor.py is the process around it all.
"""
