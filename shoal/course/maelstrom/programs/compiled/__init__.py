"""Builds Go, Java and Rust programs from source, each with a shim that speaks the protocol of ../turns.py.

Each row below shows a module and its job:

languages.py    chooses the compiler
builder.py      runs a compiler, in a jail or as the user
go.py           patches Go's runtime, and adds shim.go to it
java.py         redirects the calls of class files (class_files.py) to Shim.java
rust.py         links shim.rs in front of the C library
"""
