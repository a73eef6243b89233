"""The live page. It plays a journal, and live is the end of that journal.

    a cluster      --collector.py-+                                  +--> server.py --WebSocket--> page/
    a simulation   --simulated.py-+--> recorder.py, walks.py --> journal.py
                                                                     +--> document.py: one file with page/

What the page does to a cluster, it does with the commands that it shows (actions.py, terminals.py).
"""
