"""Runs the programs of nodes. launcher.py defines the interface, and these implement it:

real_time.py    any program, in real time
turns.py        JavaScript, Go, Java and Rust, on virtual time
python.py       Python, on virtual time
compiled/       builds Go, Java and Rust programs for turns.py
"""
