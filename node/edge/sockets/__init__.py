"""The UDP, TCP and unix sockets of a node: the underlay, published ports, and the internet."""
