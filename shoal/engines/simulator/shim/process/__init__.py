"""Replaces the services of a whole process: its PID, exit, signals, random numbers and debugger."""
