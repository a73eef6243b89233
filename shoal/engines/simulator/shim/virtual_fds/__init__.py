"""Emulates the file descriptors of sockets, pipes and standard streams, with select, poll and epoll."""
