"""The plugins, which become part of the user's tests as the package `shoal_try`.

So they import nothing from Shoal, and must work in Python 3.6.
"""
