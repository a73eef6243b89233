"""Judges a history by the model (data type) that the system implements, such as a register or a set.

Workloads, rules, scripts, Maelstrom and `shoal judge` all call the function ``judge`` in table.py.

Each row below shows a module and its job:

table.py         lists the models, and turns a history into a verdict
terms.py         defines the options and the result types
objects.py       judges registers, counters, sets, queues and locks
streams.py       judges logs and unordered queues
databases.py     judges transactions; serial_order.py searches for their order
eventual.py      judges eventually consistent sets and counters
causal.py        judges causally consistent registers
missing.py       finds the confirmed writes that a final read lacks
final_reads.py   reports lost and duplicated writes
replicas.py      finds replicas that have diverged
"""
