"""The live page, which shows a cluster or a run in the browser.

The page plays back a journal: a time-ordered log of host states, faults and packets (journal.py). The live
view is the newest end of that log.

collector.py polls a cluster, and shoal/engines/simulator/playback.py a simulation. recorder.py and walks.py
turn their data into journal records, and load_samples.py and durations.py add those of the plots. server.py
streams the records over a WebSocket to the JavaScript in page/. For a report, runs.py keeps them, document.py
embeds them in one HTML file, and shoal/report/run_page.py adds the run's result.

The page changes a cluster only by running the commands that it displays (actions.py, terminals.py).
"""
