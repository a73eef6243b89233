"""Forwards frames inside one node and into its tunnels. Start reading at switchboard.py."""
