"""One judge for each model. Workloads, rules, scripts, Maelstrom and `shoal judge` all call table.judge.

table.py         the models, and the way from a history to its verdict
terms.py         what a judge takes beside the history, and what it returns
objects.py       registers, counters, sets, queues and locks
streams.py       logs, and queues in any order
databases.py     transactions; serial_order.py searches for their order
eventual.py      sets and counters that need to be right only in the final reads
missing.py       which confirmed writes a final read lacks, and whether it shows a marker
final_reads.py   lost and doubled writes
replicas.py      replicas that differ
"""
