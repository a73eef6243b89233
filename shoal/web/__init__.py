"""The live web page. It plays back a journal; the live view is the end of that journal.

    a cluster      --collector.py-+                                  +--> server.py --WebSocket--> page/
    a simulation   --runs.py------+--> recorder.py, walks.py --> journal.py
                                                                     +--> document.py: one file with page/

For the report of a run, shoal/report/run_page.py adds its result.
The page changes a cluster only by running the commands that it displays (actions.py, terminals.py).
"""
