"""Grades a submission whose answer is a Dockerfile, in the guest of ../guest/.

grading.py is the entry. grader.py boots the guest, has the images built, and takes a snapshot. The
teacher's tests, and each try of every other condition, start from that snapshot, so each replays alone.

In the guest, in_guest.py builds and plays, and teacher_command.py runs the teacher's command. reporters/ run
inside her Python, and verdicts_of_tests.py judges what they report. work_folder.py lays out their files,
and engine_proxy.py keeps those of the lab out of the student's images. repeated_tests.py runs the tests
again: with guarded_copies.py if they have read a submitted program, and with slow_starts.py.
"""
