"""The checks that apply to every program of a user, without being asked for."""
