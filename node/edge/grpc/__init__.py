"""The gRPC server of a node, its services, and their clients (proto/)."""
