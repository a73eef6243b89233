"""The modules that run inside the teacher's tests, and tell the grader how each test has ended.

reporter.py and for_pytest.py report. While the submission's programs are guarded copies, stand_in.py takes
the place of a module, remote.py calls its objects, and worker.py runs it in the namespaces of confinement.py.

They are copied into the tests' Python as the package shoal_reporters, so they import nothing of Shoal.
"""
