"""A key-value store for shared state: text keys, byte values, revisions, leases and watches."""
