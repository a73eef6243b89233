"""A simulated world that the real docker command talks to: `shoal up --simulated`.

    docker --unix socket--> engines.py --inputs--> simulation.py --> World, on virtual time
    shoal  --unix socket--> controls.py ---'  '--> recording.py: the same inputs give the same world again

Begin with simulation.py. driver.py lets its time pass, and supervisor.py is the process around it all.
"""
