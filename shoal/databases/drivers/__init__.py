"""The session of each system. A module is imported only when a workload needs its driver."""
