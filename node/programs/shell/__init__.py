"""A small shell: tokenizer (words.py), parser (grammar.py) and interpreter (shell.py)."""
