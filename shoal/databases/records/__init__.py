"""One module for each database, which is named like its `system` and defines RECORD.

Reading any scenario imports them all. So a record imports no driver, and a library only with `lazy import`.
"""
