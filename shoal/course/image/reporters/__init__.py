"""The modules that run inside the teacher's tests, and tell the grader how each test has ended.

They are copied into the tests' Python as the package shoal_reporters, so they import nothing of Shoal.
"""
