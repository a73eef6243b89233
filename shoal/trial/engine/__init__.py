"""The Docker engine that the user's tests see: it leads to the project that Shoal has started.

All Docker clients speak the Engine API, so server.py answers there. The project's containers, networks and
volumes appear under the names that Compose expects (handles.py, resources.py). Creating, starting, stopping
and removing them changes only what the tests see, so that no experiment is undone. All other containers are
real, belong to the tests, and end with the run of the tests.
"""
