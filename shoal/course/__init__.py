"""Implements `shoal lab` and `shoal grade`, which hand out and grade the student labs in labs/.

Begin with lab.py, which defines a lab. load.py reads a lab.yaml, submissions.py reads a student's files, and
grading.py grades them. A shell script is run by script/ and checked by cluster_checks.py; a program
is checked by program_checks.py, and a Dockerfile by image/. classroom.py grades a whole class;
formats.py and pages.py write the grades.
"""
