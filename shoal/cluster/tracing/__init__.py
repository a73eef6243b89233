"""Follows what a command causes in the control plane of a cluster, for `shoal trace -- COMMAND` and the page.

    hosts --> collector.py --> story.py --> entries.py --> lines.py
    record    fetches all      keeps what   one for each   few enough
    steps     their steps      she caused   message        to read

The hosts record steps and their causes (node/model/steps.py). Nothing here decides by the time of a step
that it belongs to a command.
"""
