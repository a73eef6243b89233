"""The network namespaces of real containers, their name server, and network mode host."""
