"""Creates Linux namespaces for the keeper, the fast path and the jails, and wraps the system calls for that.

The shim loads this package into a user's own Python, 3.9 or newer, under another name. So it imports only the
standard library, and its own modules by relative imports.
"""
