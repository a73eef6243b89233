"""Tells the bugs in a failed history apart, so that accepting one of them excuses no other.

A judge stops at the first wrong answer. Here, each detector names one family of wrong answers, and takes them
all out of the history. The judge then looks at what is left.

Each row below shows a module and its job:

separation.py      runs the detectors of a model, and judges again after each
terms.py           defines the names of the bugs, and what a detector gets and returns
written_values.py  finds values that were never written, were refused, or came twice
registers.py       tells stale reads of a register from lost writes
counters.py        does the same for a counter
lists.py           does the same for sets, logs and transactions on lists
queues.py          finds lost, hidden and reordered items
remaining.py       names the judge's findings that no detector explains
"""
