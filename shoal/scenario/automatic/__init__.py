"""The crash and recovery checks that Shoal applies by default to every program under test."""
