"""Runs the programs of nodes. launcher.py defines the interface, and these implement it:

real_time.py    any program, in real time
turns.py        JavaScript and Go, on virtual time
python.py       Python, on virtual time
go.py           builds Go programs for turns.py
"""
