"""Pure functions that turn the record of an experiment into findings, gaps and a row.

Tests may fail under a fault although the application is right. So a failure alone accuses nobody: a finding
also needs evidence in the calls, and mostly a control without the suspected cause. The judge gets only
records, so that a test can build any case directly, without a cluster.
"""
