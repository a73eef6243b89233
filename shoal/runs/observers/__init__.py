"""Watches a swarm and the user's system during a run, and records what it sees. checks/ judges that."""
