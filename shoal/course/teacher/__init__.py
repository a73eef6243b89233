"""What only a teacher runs: classroom.py grades a class, and verify.py tests a lab.

formats.py and pages.py write the grades, and autograder.py packs a lab for Gradescope.
"""
