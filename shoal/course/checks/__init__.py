"""Plays a lab's checks on a student's work, and chooses the feedback.

cluster_checks.py checks a cluster that the student has set up, and program_checks.py her program.
"""
