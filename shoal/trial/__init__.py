"""`shoal try`: finds out what breaks a Compose project, with the project's own tests.

Commands use entry.py. runner.py measures a baseline, has plan/ choose the experiments, and hands them to
copies of the project (stage/). One of the procedures/ acts on a copy, and fills a record (records.py). The
pure functions of judge/ turn that record into findings. Procedures and judges read the log of calls through
evidence/. Only live/ knows a real cluster, so everything else also runs in the simulator.
"""
