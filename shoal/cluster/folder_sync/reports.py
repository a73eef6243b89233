"""Recognizes the reports that test runners and coverage tools write."""

import posixpath
import re

from shoal.cluster.folder_sync.tree import Tree

_SUFFIXES = (".xml", ".trx", ".tap", ".info", ".lcov", ".out", ".txt")
_SIGNS = re.compile(
    rb"\A(\xef\xbb\xbf)?(\s|<!--([^-]|-[^-])*-->|<(\?|!DOCTYPE)[^>]*>)*"
    rb"<(testsuites?|coverage|TestRun|test-run|assemblies)[\s>]"
    rb"|\A(TAP version|TN:|mode: (set|count|atomic)\n)"
)
"""Matches a report of tests or coverage. Only the root counts, since phpunit.xml has such elements too."""
_SIGN_BYTES = 1024


def is_test_report(tree: Tree, path: str) -> bool:
    """Return whether a file has the name and the beginning of such a report."""
    if posixpath.splitext(path)[1] not in _SUFFIXES:
        return False
    return _SIGNS.search(tree.beginning_of(path, _SIGN_BYTES)) is not None
