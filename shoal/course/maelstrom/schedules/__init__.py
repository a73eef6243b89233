"""Plans the adversary's systematic search, which plays a short script again and again with other faults.

schedule.py    names the faults of one run by the actions that they hit
frontier.py    chooses the next schedule from the actions of the runs so far

Programs are processes whose state cannot be copied, so each schedule starts new nodes. On virtual time, a run
repeats exactly up to its first new fault. An action's number therefore identifies it in the next run, too.
"""
