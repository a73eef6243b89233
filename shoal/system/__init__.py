"""What Shoal needs from the system below it: Linux, the machine, masking, versions of formats and advice."""
