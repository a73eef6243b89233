"""The Session of each database, and their common parts. A driver is imported only when a run needs it."""
