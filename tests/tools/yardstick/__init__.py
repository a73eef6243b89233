"""Measures which published bugs of real libraries `shoal try` finds."""
