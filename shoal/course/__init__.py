"""Implements `shoal lab` and `shoal grade`, which hand out and grade the student labs in labs/.

Begin with lab.py, which defines a lab. loading/ reads a lab.yaml, submissions.py reads a student's files, and
grading.py grades them. script/ runs a shell script, and image/ a Dockerfile. checks/ checks the cluster that
results, or a student's program. teacher/ grades a whole class.
"""
