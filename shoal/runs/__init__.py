"""Plays steps on a testbed. Timelines, scripts and labs choose the steps, and run.py executes them.

faults/ injects the faults, workload/ runs the clients, and observers/ watches. They record what happens, and
checks/ decides the verdict from their records. Begin with run.py; timeline.py plays a scenario file.
"""
