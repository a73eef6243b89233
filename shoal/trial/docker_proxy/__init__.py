"""The Docker engine that the user's tests see: it leads to the project that Shoal has started.

All Docker clients speak the Engine API, so server.py answers there. The project's containers, networks and
volumes appear under the names that Compose expects (handles.py, resources.py). `up` finds them running, and
changes.py decides when a stop or a removal reaches them. All other containers belong to the tests, and end
with the run of the tests.
"""
