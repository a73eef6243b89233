"""The program's connection to the simulator, with its local copy of the time, socket and disk state."""
