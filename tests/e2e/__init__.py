"""Tests of live clusters. As a package, they can end their shared cluster before other tests begin."""
